import { SwarmError } from "../../base/errors.ts";
import { BIG_NS_PER_MS, MS_PER_S } from "../../base/units.ts";
import type { ControlClient } from "../../control/operations.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { badRequestAs500 } from "../../model/api/validate-errors.ts";
import { atLeast } from "../../model/api/version.ts";
import type { LogRequest } from "../../model/node/assignment.ts";
import { byOrigin, type LogBatch, type LogMessage, type LogOrigin } from "../../model/node/logs.ts";
import { readService } from "../../model/service/read-service.ts";
import { matcher, plainText } from "../../model/text/search.ts";
import { resized } from "../../rpc/log-lines.ts";
import { logTimeWriter } from "../dto/log-time.ts";
import { toHttpError } from "../errors.ts";
import type { Exchange } from "../exchange.ts";
import { boolParam } from "../http/query.ts";
import { writeChunk } from "../http/stream.ts";
import type { ApiRoute } from "../route.ts";

/** Numbers of the streams in Docker's format for several streams (pkg/stdcopy). */
const STREAM_ID = { stdout: 1, stderr: 2, systemError: 3 } as const;
const FRAME_HEADER_BYTES = 8;
const LENGTH_OFFSET = 4;
const EMPTY_DETAILS = Buffer.from(" ");
const MULTIPLEXED_TYPE = "application/vnd.docker.multiplexed-stream";
const RAW_TYPE = "application/vnd.docker.raw-stream";

/** The tasks whose logs are read: those of a service, or a single task. */
interface Selector {
  readonly serviceIds: readonly string[];
  readonly taskIds: readonly string[];
  /** The service of all lines. */
  readonly serviceId: string;
  /** The output of a terminal is one stream without frames. */
  readonly tty: boolean;
}

function isTty(spec: ServiceSpec | null): boolean {
  return spec !== null && readService(spec).container.TTY === true;
}

async function ofService(
  control: ControlClient,
  ref: string,
  signal: AbortSignal,
): Promise<Selector> {
  const service = await control.call("service.get", { ref }, signal);
  const { id: serviceId, spec } = service;
  return { serviceIds: [serviceId], taskIds: [], serviceId, tty: isTty(spec) };
}

async function ofTask(control: ControlClient, ref: string, signal: AbortSignal): Promise<Selector> {
  const { task, spec } = await control.call("task.get", { ref }, signal);
  const { id, serviceId } = task;
  return { serviceIds: [], taskIds: [id], serviceId, tty: isTty(spec) };
}

function readOptions(query: URLSearchParams): LogRequest["options"] {
  const stdout = boolParam(query, "stdout");
  const stderr = boolParam(query, "stderr");
  if (!stdout && !stderr) {
    const text = "Bad parameters: you must choose at least one stream";
    throw new SwarmError("invalid_argument", text, { http: 500 });
  }
  return {
    stdout,
    stderr,
    follow: boolParam(query, "follow"),
    tail: readTail(query.get("tail") ?? ""),
    sinceMs: readSince(query.get("since") ?? ""),
  };
}

/** The number of last lines to show; -1 for all. */
function readTail(text: string): number {
  if (text === "" || text === "all") return -1;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  if (/^-\d{1,9}$/.test(text)) throw badRequestAs500("negative tail values not supported");
  throw badRequestAs500('tail value must be a positive integer or "all"');
}

/** Reads seconds since 1970 with an optional fraction. Returns milliseconds, or 0 if no time is given. */
function readSince(text: string): number {
  if (text === "" || text === "0") return 0;
  if (/^\d{1,12}(?:\.\d{1,9})?$/.test(text)) return Math.floor(Number(text) * MS_PER_S);
  throw badRequestAs500(
    `could not parse since timestamp: strconv.ParseInt: parsing ${JSON.stringify(text)}: invalid syntax`,
  );
}

function logsOf(
  select: (control: ControlClient, ref: string, signal: AbortSignal) => Promise<Selector>,
): (exchange: Exchange) => Promise<void> {
  return async exchange => {
    const options = readOptions(exchange.query);
    const control = exchange.control();
    const selector = await select(control, exchange.param("ref"), exchange.signal);
    await send(exchange, control, selector, options);
  };
}

/** Streams the selected tasks' log lines in Docker's format, until they end or the client disconnects. */
async function send(
  exchange: Exchange,
  control: ControlClient,
  selector: Selector,
  options: LogRequest["options"],
): Promise<void> {
  const { response, query, signal, version } = exchange;
  const { serviceIds, taskIds, tty } = selector;
  // Docker ignores `until` for services, and some clients send it all the same. So swarmd's own command line
  // uses another parameter. 0 means no limit.
  const untilMs = readSince(query.get("swarmd-until") ?? "");
  const endNs = BigInt(untilMs + 1) * BIG_NS_PER_MS;
  const isInTime = ({ timestampNs }: LogMessage): boolean => untilMs === 0 || timestampNs < endNs;
  const batches = control.logs({ serviceIds, taskIds, options }, signal);
  const textOf = lineWriter(selector, query);
  const type = tty ? RAW_TYPE : MULTIPLEXED_TYPE;
  // Before API 1.42, the answer has no content type (moby daemon/server/router/swarm).
  response.writeHead(200, atLeast(version, 42) ? { "Content-Type": type } : {});
  response.flushHeaders();
  try {
    for await (const batch of resized(batches)) {
      if (!(await writeChunk(response, textOf(batch.filter(isInTime))))) break;
    }
  } catch (error) {
    // The answer has begun, so the error is sent inside the stream.
    const text = Buffer.from(`Error grabbing logs: ${toHttpError(error).message}\n`);
    const sent = tty ? text : frame(STREAM_ID.systemError, text);
    if (!signal.aborted) await writeChunk(response, sent);
  }
  response.end();
}

/** Returns a function that writes lines into one buffer, each with the prefixes that the query asks for. */
function lineWriter(
  { serviceId, tty }: Selector,
  query: URLSearchParams,
): (lines: LogBatch) => Buffer {
  const timeOf = boolParam(query, "timestamps") ? logTimeWriter() : null;
  const hasDetails = boolParam(query, "details");
  const detailsOf = byOrigin(origin =>
    Buffer.from(hasDetails ? `${detailsText(origin, serviceId)} ` : ""),
  );
  // Details are longer than most lines. With this parameter they are empty if those of the line before apply.
  const omitsRepeats = hasDetails && boolParam(query, "swarmd-brief");
  let previous: Buffer | undefined;
  const sentDetailsOf = (line: LogMessage): Buffer => {
    const details = detailsOf(line);
    if (omitsRepeats && details === previous) return EMPTY_DETAILS;
    previous = details;
    return details;
  };
  const headerBytes = tty ? 0 : FRAME_HEADER_BYTES;
  const timeBytes = timeOf === null ? 0 : `${timeOf(0n)} `.length;
  // The web UI tells how many lines it has searched, so a line that does not match leaves an empty frame.
  const isFound = lineTest(tty ? "" : (query.get("swarmd-search") ?? ""));
  return lines => {
    const parts = lines.map(line => {
      if (!isFound(line)) return { line, details: null, size: 0 };
      const details = sentDetailsOf(line);
      return { line, details, size: timeBytes + details.length + line.data.length };
    });
    const text = Buffer.alloc(parts.reduce((sum, { size }) => sum + headerBytes + size, 0));
    let at = 0;
    for (const { line, details, size } of parts) {
      if (!tty) writeHeader(text, at, STREAM_ID[line.stream], size);
      at += headerBytes;
      if (details === null) continue;
      if (timeOf !== null) text.write(`${timeOf(line.timestampNs)} `, at, "latin1");
      text.set(details, at + timeBytes);
      text.set(line.data, at + timeBytes + details.length);
      at += size;
    }
    return text;
  };
}

function lineTest(search: string): (line: LogMessage) => boolean {
  if (search === "") return () => true;
  const [matches, decoder] = [matcher(search), new TextDecoder()];
  return ({ data }) => matches(plainText(decoder.decode(data)));
}

function frame(streamId: number, data: Buffer): Buffer {
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  writeHeader(header, 0, streamId, data.length);
  return Buffer.concat([header, data]);
}

function writeHeader(target: Buffer, at: number, streamId: number, length: number): void {
  target.writeUInt8(streamId, at);
  target.writeUInt32BE(length, at + LENGTH_OFFSET);
}

/** The origin of the line and the details of its log driver, as `key=value` in order of key. */
function detailsText(origin: LogOrigin, serviceId: string): string {
  const all: Readonly<Record<string, string>> = {
    ...origin.attrs,
    "com.docker.swarm.node.id": origin.nodeId,
    "com.docker.swarm.service.id": serviceId,
    "com.docker.swarm.task.id": origin.taskId,
  };
  return Object.keys(all)
    .sort()
    .map(key => `${encodeURIComponent(key)}=${encodeURIComponent(all[key] ?? "")}`)
    .join(",");
}

export const LOG_ROUTES = [
  {
    method: "GET",
    pattern: "/services/{ref}/logs",
    access: "operations",
    isLogged: true,
    page: "read",
    handler: logsOf(ofService),
  },
  {
    method: "GET",
    pattern: "/tasks/{ref}/logs",
    access: "operations",
    isLogged: true,
    page: "read",
    handler: logsOf(ofTask),
  },
] as const satisfies readonly ApiRoute[];
