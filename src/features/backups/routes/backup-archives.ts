import type { Exchange } from "../../../api/exchange.ts";
import { countParam } from "../../../api/http/query.ts";
import type { ApiRoute } from "../../../api/route.ts";
import { SwarmError } from "../../../base/errors.ts";
import { BACKUP_TIME_HEADER } from "../../../model/api/answer-notes.ts";
import { endOf, openTunnel, sendArchive } from "../../volumes/routes/archive-streams.ts";
import type { BackupOperations } from "../operations.ts";

async function exportBackup(exchange: Exchange): Promise<void> {
  const name = exchange.param("name");
  const id = exchange.deps.ids.newId();
  const atMs = countParam(0)(exchange.query, "at") || null;
  const paths = exchange.query.getAll("path");
  const backup = await exchange
    .of<BackupOperations>()
    .run("volume.prepareBackupExport", { name, atMs, paths });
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
  // Start the response only after the download, so that a failure can still be reported as an error.
  const hasData = await new Promise<boolean>(resolve => {
    stream.once("readable", () => resolve(stream.readableLength > 0));
    stream.once("close", () => resolve(false)).on("error", () => resolve(false));
  });
  if (hasData) return sendArchive(exchange, job, stream);
  stream.destroy();
  // This throws the job's own error, if it has one.
  await endOf(exchange, job);
  throw new SwarmError("failed_precondition", "the connection to the node was lost");
}

export const BACKUP_ARCHIVE_ROUTES = [
  {
    method: "GET",
    pattern: "/swarmd/v1/bucket/volumes/{name}/archive",
    access: "operations",
    isLogged: true,
    handler: exportBackup,
    help:
      "Returns the newest backup of a volume as a tar archive, or the last one until `?at=` in epoch " +
      "milliseconds. Each `?path=` names a file or directory in it; without any, the archive has " +
      "all. The header `Swarmd-Backup-Time` has the backup's time.",
  },
] as const satisfies readonly ApiRoute[];
