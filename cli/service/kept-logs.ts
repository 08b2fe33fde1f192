import type { OwnResult } from "../../cli/own-request.ts";
import { BIG_NS_PER_MS, BIG_NS_PER_S, MS_PER_S } from "../../src/base/units.ts";
import type { KeptLine } from "../../src/model/node/kept-logs.ts";
import { type ApiClient, ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { shortId } from "../format/human.ts";
import { visibleCell } from "../format/visible.ts";
import { sinceSeconds } from "../since.ts";
import { byteString, LogOutput } from "./log-output.ts";
import {
  findSource,
  type LogFlags,
  noSource,
  printSource,
  type Source,
  tailQuery,
} from "./logs.ts";

type LogOnNode = OwnResult<"GET /swarmd/v1/kept-logs/{service}">[number];

/** `swarmd logs`: first what nodes have kept of removed tasks, then the logs of present ones. */
export async function printAllLogs(
  context: CliContext,
  ref: string,
  flags: LogFlags,
): Promise<void> {
  if (flags.follow === true && flags.until !== undefined) {
    throw new CliError("--until cannot be used with --follow");
  }
  const source = await findSource(context.client(), ref);
  if (source !== null) return printWithKept(context, source, flags);
  const logs = await keptLogsOf(context.client(), ref);
  if (logs.length === 0) throw noSource(ref);
  await printKept(context, logs, flags);
}

/** Sends its requests at once, and prints after `turn`. */
export async function printWithKept(
  context: CliContext,
  source: Source,
  flags: LogFlags,
  turn?: Promise<void>,
): Promise<void> {
  // With --tail, users want the latest lines, and not some of each task that there ever was.
  const service = tailQuery(flags.tail) === "all" ? source.service : undefined;
  const printRemoved = async (): Promise<void> => {
    const logs = service === undefined ? [] : await keptLogsOf(context.client(), service);
    await turn;
    await printKept(context, logs, flags);
  };
  const removed = printRemoved();
  const [, present] = await Promise.allSettled([
    removed,
    printSource(context, source, flags, removed),
  ]);
  if (present.status === "rejected") throw present.reason;
}

export function keptLogsOf(client: ApiClient, service: string): Promise<readonly LogOnNode[]> {
  return client.own("GET /swarmd/v1/kept-logs/{service}", { params: { service } });
}

async function printKept(
  context: CliContext,
  logs: readonly LogOnNode[],
  flags: LogFlags,
): Promise<void> {
  const sinceMs = Number(sinceSeconds(context, flags.since) ?? 0) * MS_PER_S;
  const untilMs = Number(sinceSeconds(context, flags.until, "until") ?? Infinity) * MS_PER_S;
  const isInSpan = ([timestampNs]: KeptLine): boolean => {
    const atMs = Number(BigInt(timestampNs) / BIG_NS_PER_MS);
    return atMs >= sinceMs && atMs <= untilMs;
  };
  const output = new LogOutput(context, flags);
  for (const log of logs) {
    if (log.untilMs < sinceMs || log.fromMs > untilMs) continue;
    if (context.signal.aborted) return;
    const lines = (await linesOf(context, log)).filter(isInSpan);
    const skipped = flags.tail === "all" ? 0 : Math.max(0, lines.length - Number(flags.tail));
    const label = flags.raw === true ? "" : `${visibleCell(nameOf(log, flags))}    | `;
    for (const [timestampNs, stream, text] of lines.slice(skipped)) {
      const stamp = flags.timestamps === true ? `${logTime(timestampNs)} ` : "";
      output.add(byteString(Buffer.from(stamp + label + text)), stream === "stderr");
    }
    await output.flush();
  }
}

/** With nine decimals, as the API writes the times of other lines. */
function logTime(timestampNs: string): string {
  const ns = BigInt(timestampNs);
  const fraction = String(ns % BIG_NS_PER_S).padStart(9, "0");
  return new Date(Number(ns / BIG_NS_PER_MS)).toISOString().replace(/\d+Z$/, `${fraction}Z`);
}

function nameOf({ service, slot, taskId, nodeId, hostname }: LogOnNode, flags: LogFlags): string {
  const id = flags.trunc ? shortId(taskId) : taskId;
  if (!flags.resolve) return `${id}@${nodeId}`;
  return `${service}.${slot || nodeId}${flags.taskIds ? `.${id}` : ""}@${hostname}`;
}

/** A log may have expired since it was listed, or its node may have gone. The others are still printed. */
export async function linesOf(context: CliContext, log: LogOnNode): Promise<readonly KeptLine[]> {
  const { service, nodeId, taskId } = log;
  const route = "GET /swarmd/v1/kept-logs/{service}/{nodeId}/{taskId}";
  let bytes = Buffer.alloc(0);
  try {
    while (bytes.length < log.bytes) {
      const input = { params: { service, nodeId, taskId }, query: { offset: bytes.length } };
      const { data } = await context.client().own(route, input);
      if (data === "") break;
      bytes = Buffer.concat([bytes, Buffer.from(data, "base64")]);
    }
    const lines = bytes.toString("utf8").split("\n").slice(0, -1);
    return lines.map(line => JSON.parse(line) as KeptLine);
  } catch (error) {
    if (!(error instanceof ApiError || error instanceof SyntaxError)) throw error;
    context.warn(`cannot read the log of task ${shortId(taskId)}: ${error.message}`);
    return [];
  }
}
