import type { Exchange } from "../../../api/exchange.ts";
import { boolParam } from "../../../api/http/query.ts";
import { type ApiRoute, operationRoutesOf, ownRoute } from "../../../api/route.ts";
import { BOOL, STRING, struct } from "../../../model/api/shape.ts";
import { pipeBulk } from "../../../rpc/tunnel/stream.ts";
import type { VolumeOperations } from "../operations.ts";
import { endOf, openTunnel, sendArchive } from "./archive-streams.ts";

/** The data of a volume as a tar archive. It passes between the client and the node through this manager. */

async function exportVolume(exchange: Exchange): Promise<void> {
  const [node, name, id] = [
    exchange.param("node"),
    exchange.param("name"),
    exchange.deps.ids.newId(),
  ];
  const { nodeId } = await exchange
    .of<VolumeOperations>()
    .run("volume.prepareExport", { node, name });
  const stream = await openTunnel(exchange, nodeId, { action: "export", id, name });
  await sendArchive(exchange, { node, name, id }, stream);
}

const operationRoute = operationRoutesOf<VolumeOperations>();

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
      const { nodeId } = await exchange.of<VolumeOperations>().run("volume.prepareImport", job);
      const stream = await openTunnel(exchange, nodeId, {
        action: "import",
        id,
        name,
        stageId: id,
      });
      // The node closes the connection when it has the whole archive, or has refused it.
      const closed = new Promise(resolve => stream.once("end", resolve).once("close", resolve));
      const unpipe = pipeBulk(exchange.request, stream.resume());
      await closed;
      // Discard the rest of the body, so that a client that is still sending can get the error.
      unpipe();
      exchange.request.resume();
      stream.destroy();
      await endOf(exchange, job);
      return exchange.of<VolumeOperations>().run("volume.finishImport", job);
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
      const report = await exchange.of<VolumeOperations>().run("volume.copyDirectory", {
        ...params,
        id,
        path,
        isLast,
        follows,
      });
      if (isLast && report.state === "done")
        await exchange
          .of<VolumeOperations>()
          .run("volume.finishImport", { ...params, id, force: false });
      return report;
    },
  }),
] as const satisfies readonly ApiRoute[];
