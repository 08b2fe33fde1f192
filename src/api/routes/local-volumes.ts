import { SwarmError } from "../../base/errors.ts";
import { type Fields, fieldsOf } from "../../model/api/untrusted.ts";
import type { Exchange } from "../exchange.ts";
import type { ApiRoute } from "../route.ts";

/**
 * The Engine knows only the volumes of its host. For a volume of another host, `docker run -v` would
 * back up an empty directory, and `docker volume rm -f` would remove nothing. Both would succeed.
 */

/**
 * Returns the name of the host on which the cluster knows this volume, if the local Engine lacks it.
 * Otherwise, and on a worker, returns null.
 */
async function otherHostOf(exchange: Exchange, name: string): Promise<string | null> {
  const { deps, signal } = exchange;
  const { nodeId } = deps.lifecycle.state();
  const host = await exchange.controlOrNull()?.call("volume.otherHost", { name, nodeId }, signal);
  if (!host) return null;
  const local = await deps.engine.request("GET", `/volumes/${encodeURIComponent(name)}`, {
    signal,
  });
  return local.status === 404 ? host : null;
}

/** The sources of a container's mounts. Invalid mounts are skipped, because the Engine reports them. */
function mountSources({ Binds, Mounts }: Fields): readonly string[] {
  const binds = [Binds]
    .flat()
    .filter(bind => typeof bind === "string")
    .map(bind => bind.split(":")[0]);
  const mounts = [Mounts].flat().map(mount => fieldsOf(mount)["Source"]);
  return [...binds, ...mounts].filter(source => typeof source === "string");
}

/** Refuses a new container that mounts a volume of another host, because it would get an empty one. */
export async function refuseEmptyVolumes(exchange: Exchange, hostConfig: Fields): Promise<void> {
  for (const name of mountSources(hostConfig)) {
    const host = await otherHostOf(exchange, name);
    if (host === null) continue;
    throw new SwarmError(
      "failed_precondition",
      `volume ${name} is on ${host}, so this container would get an empty one. ` +
        `Run docker on ${host}, or use swarmd compose run -v. ` +
        `For an empty volume on this host, first run docker volume create ${name}`,
    );
  }
}

async function remove(exchange: Exchange): Promise<void> {
  const name = exchange.param("ref");
  const host = await otherHostOf(exchange, name);
  if (host !== null) {
    throw new SwarmError(
      "failed_precondition",
      `volume ${name} is on ${host}. To delete its data: swarmd volume rm ${host}/${name}`,
    );
  }
  const pass = (): Promise<void> => exchange.passToEngine();
  await (exchange.deps.worker()?.volumeHold.without(name, pass, exchange.signal) ?? pass());
}

export const LOCAL_VOLUME_ROUTES = [
  { method: "DELETE", pattern: "/volumes/{ref}", access: "admin", handler: remove },
] as const satisfies readonly ApiRoute[];
