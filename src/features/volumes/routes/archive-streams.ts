import type { Duplex } from "node:stream";
import { finished } from "node:stream/promises";
import type { Exchange } from "../../../api/exchange.ts";
import { managerOf } from "../../../api/node-state.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { EXPORT_HEADER } from "../../../model/api/answer-notes.ts";
import type { JobReport, StreamJob } from "../../../model/node/volume-work.ts";
import { pipeBulk } from "../../../rpc/tunnel/stream.ts";
import type { VolumeOperations } from "../operations.ts";

/** Helpers for routes that stream a tar archive between the client and a job on a node. */

interface JobRef {
  readonly node: string;
  readonly name: string;
  readonly id: string;
}

export async function openTunnel(
  { deps, signal }: Exchange,
  nodeId: string,
  job: StreamJob,
): Promise<Duplex> {
  const stream = await managerOf(deps).tunnels.open(nodeId, { kind: "volume", job }, signal);
  if (signal.aborted) stream.destroy();
  signal.addEventListener("abort", () => stream.destroy(), { once: true });
  return stream;
}

/** Waits for the end of the job, and throws its error. */
export async function endOf(exchange: Exchange, job: JobRef): Promise<JobReport> {
  for (;;) {
    const report = await exchange.of<VolumeOperations>().run("volume.job", job);
    if (report.state === "done") return report;
    if (report.state === "running") continue;
    throw new SwarmError("failed_precondition", report.error || "the node's daemon has restarted");
  }
}

/** Streams the archive to the client. On failure the last HTTP chunk is omitted, so every client notices. */
export async function sendArchive(exchange: Exchange, job: JobRef, stream: Duplex): Promise<void> {
  const { response, deps } = exchange;
  response.writeHead(200, { "Content-Type": "application/x-tar", [EXPORT_HEADER]: job.id });
  response.flushHeaders();
  let bytes = 0;
  stream.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  pipeBulk(stream, response, { end: false });
  try {
    await finished(stream, { writable: false });
    if ((await endOf(exchange, job)).bytes !== bytes) throw new Error("the connection was lost");
    response.end();
  } catch (error) {
    deps.logger.info("an export has failed", { volume: job.name, error: errorMessage(error) });
    response.destroy();
  } finally {
    stream.destroy();
  }
}
