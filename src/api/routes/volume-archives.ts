import type { Duplex } from "node:stream";
import { finished } from "node:stream/promises";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { BACKUP_TIME_HEADER, EXPORT_HEADER } from "../../model/api/answer-notes.ts";
import { BOOL, STRING, struct } from "../../model/api/shape.ts";
import type { JobReport, StreamJob } from "../../model/node/volume-work.ts";
import type { Exchange } from "../exchange.ts";
import { boolParam, countParam } from "../http/query.ts";
import { managerOf } from "../node-state.ts";
import { type ApiRoute, operationRoute, ownRoute } from "../route.ts";

/** The data of a volume as a tar archive. It passes between the client and the node through this manager. */

interface JobRef {
  readonly node: string;
  readonly name: string;
  readonly id: string;
}

async function openTunnel(
  { deps, signal }: Exchange,
  nodeId: string,
  job: StreamJob,
): Promise<Duplex> {
  const stream = await managerOf(deps).tunnels.open(nodeId, { kind: "volume", job }, signal);
  if (signal.aborted) stream.destroy();
  signal.addEventListener("abort", () => stream.destroy(), { once: true });
  return stream;
}

/** Throws the error of the job. */
async function endOf(exchange: Exchange, job: JobRef): Promise<JobReport> {
  for (;;) {
    const report = await exchange.run("volume.job", job);
    if (report.state === "done") return report;
    if (report.state === "running") continue;
    throw new SwarmError("failed_precondition", report.error || "the node's daemon has restarted");
  }
}

/** An archive that is not whole ends without the last chunk of HTTP, so that every client fails. */
async function sendArchive(exchange: Exchange, job: JobRef, stream: Duplex): Promise<void> {
  const { response, deps } = exchange;
  response.writeHead(200, { "Content-Type": "application/x-tar", [EXPORT_HEADER]: job.id });
  response.flushHeaders();
  let bytes = 0;
  stream.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  stream.pipe(response, { end: false });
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

async function exportVolume(exchange: Exchange): Promise<void> {
  const [node, name, id] = [
    exchange.param("node"),
    exchange.param("name"),
    exchange.deps.ids.newId(),
  ];
  const { nodeId } = await exchange.run("volume.prepareExport", { node, name });
  const stream = await openTunnel(exchange, nodeId, { action: "export", id, name });
  await sendArchive(exchange, { node, name, id }, stream);
}

async function exportBackup(exchange: Exchange): Promise<void> {
  const [name, id] = [exchange.param("name"), exchange.deps.ids.newId()];
  const atMs = countParam(0)(exchange.query, "at") || null;
  const paths = exchange.query.getAll("path");
  const backup = await exchange.run("volume.prepareBackupExport", { name, atMs, paths });
  const { nodeId, part } = backup;
  exchange.response.setHeader(BACKUP_TIME_HEADER, backup.atMs);
  const stream = await openTunnel(exchange, nodeId, {
    action: "export-backup",
    id,
    name,
    stageId: id,
    part,
  });
  const job = { node: nodeId, name, id };
  // The response begins after the download, so that it can say why that has failed.
  const hasData = await new Promise<boolean>(resolve => {
    stream.once("readable", () => resolve(stream.readableLength > 0));
    stream.once("close", () => resolve(false)).on("error", () => resolve(false));
  });
  if (hasData) return sendArchive(exchange, job, stream);
  stream.destroy();
  await endOf(exchange, job);
  throw new SwarmError("failed_precondition", "the connection to the node was lost");
}

export const VOLUME_ARCHIVE_ROUTES = [
  {
    method: "GET",
    pattern: "/swarmd/v1/volumes/{node}/{name}/archive",
    access: "operations",
    isLogged: true,
    handler: exportVolume,
    help:
      "Returns the data of a volume as a tar archive. If that fails, or the data changes meanwhile, the " +
      "connection breaks. The header `Swarmd-Export` has the id of the export.",
  },
  {
    method: "GET",
    pattern: "/swarmd/v1/bucket/volumes/{name}/archive",
    access: "operations",
    isLogged: true,
    handler: exportBackup,
    help:
      "The same for the newest backup of a volume, or the last one until `?at=` in epoch milliseconds. " +
      "Each `?path=` names a file or directory in it; without any, the archive has all. The header " +
      "`Swarmd-Backup-Time` has the backup's time.",
  },
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/volumes/{node}/{name}/exports/{id}",
    operation: "volume.job",
    help: "Returns how an export has ended, and why it has failed.",
  }),
  ownRoute({
    method: "PUT",
    pattern: "/swarmd/v1/volumes/{node}/{name}/archive",
    access: "operations",
    query: { force: boolParam },
    help:
      "Unpacks the tar archive in the body, and returns the move that makes it the data of the volume. " +
      "The present data is kept under another name. `?force=true`: also if a node that is down may still " +
      "use the volume, or if this copy may be the newest after a restore of the state.",
    answer: async ({ params, query }, exchange) => {
      const job = { ...params, ...query, id: exchange.deps.ids.newId() };
      const { id, name } = job;
      const { nodeId } = await exchange.run("volume.prepareImport", job);
      const stream = await openTunnel(exchange, nodeId, {
        action: "import",
        id,
        name,
        stageId: id,
      });
      // The node closes the connection when it has the whole archive, or has refused it.
      const closed = new Promise(resolve => stream.once("end", resolve).once("close", resolve));
      exchange.request.pipe(stream.resume());
      await closed;
      exchange.request.unpipe(stream).resume();
      stream.destroy();
      await endOf(exchange, job);
      return exchange.run("volume.finishImport", job);
    },
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/volumes/{node}/{name}/directory",
    access: "operations",
    body: struct("DirectoryCopy", { Id: STRING, Path: STRING, IsLast: BOOL, Follows: BOOL }),
    help:
      "Copies the node's directory or file `Path` for the volume, and returns the `state` of the copy. " +
      "Repeat the request with the same random `Id` while that is `running`. With `IsLast`, nothing may " +
      "write there, and the move `Id` then makes the copy the volume's data. `Follows`: deployments " +
      "update the files that git tracks.",
    answer: async ({ params, body }, exchange) => {
      const {
        Id: id = "",
        Path: path = "",
        IsLast: isLast = false,
        Follows: follows = false,
      } = body;
      const report = await exchange.run("volume.copyDirectory", {
        ...params,
        id,
        path,
        isLast,
        follows,
      });
      if (isLast && report.state === "done")
        await exchange.run("volume.finishImport", { ...params, id, force: false });
      return report;
    },
  }),
] as const satisfies readonly ApiRoute[];
