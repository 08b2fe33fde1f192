import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import type { PoolItem, PoolUse } from "../../../../model/state/pool-use.ts";
import type { Node } from "../../../../model/state/rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { bytes } from "../../../../model/text/amounts.ts";
import { isHome, recordOn } from "../../../../model/volumes/homes.ts";
import { currentStandbys } from "../../../../model/volumes/standby-view.ts";

const SHOWN_MAX = 3;

/** The pools that lack room, and the volumes that cannot leave one. */
export function poolProblems(view: StateView): readonly Problem[] {
  const stuck = currentStandbys(view).flatMap(
    ({ id, names: [name = ""], homeId, exitObstacle }) => {
      if (!exitObstacle) return [];
      return {
        key: `pool-exit/${id}`,
        kind: "standby",
        level: "warning",
        text: `${name} no longer needs the pool of ${nodeHostname(view, homeId)}, but cannot leave it`,
        detail:
          `${exitObstacle}. Its data must fit on that disk twice for a moment. ` +
          "A move to another host also takes it out",
        command: "swarmd volume ls --all",
        link: "#/storage",
        owner: name,
      } as const;
    },
  );
  const short = [...view.table("nodes").all()].flatMap(node => {
    const pool = node.description?.pool;
    if (!pool || node.status.state !== "ready") return [];
    return poolProblem(view, node, pool) ?? [];
  });
  return [...short, ...stuck];
}

/** Reports a pool that is short of room, with the largest things in it. */
function poolProblem(view: StateView, { id }: Node, pool: PoolUse): Problem | null {
  const host = nodeHostname(view, id);
  // The volumes whose copies found no room here. Skip copies that have gone to another node since.
  const stopped = pool.stopped.flatMap(standbyId => {
    const row = view.table("standbys").get(standbyId);
    return row?.nodeIds.includes(id) ? row.names.slice(0, 1) : [];
  });
  if (pool.shortage === undefined && stopped.length === 0) return null;
  const state = {
    full: "is full",
    "was-full": "was full within the last minute",
    low: "is almost full, and takes no copies",
    stopped: `has no room for the copy of ${stopped.join(", ")}`,
  }[pool.shortage ?? "stopped"];
  // Leave out a home's own snapshots, which share their blocks with its volumes.
  const items = pool.largest
    .filter(({ name, isCopy }) => !isCopy || view.table("standbys").get(name)?.homeId !== id)
    .slice(0, SHOWN_MAX);
  const content = items.map(item => `${titleOf(view, item)} (${bytes(item.bytes)})`).join(", ");
  const old = items.find(({ name, isCopy }) => {
    const record = isCopy ? undefined : recordOn(view, id, name);
    return record !== undefined && !isHome(record);
  });
  // An old copy is the best thing to delete, so name one.
  const ofOld = old ? `. ${host}/${old.name} is an old copy` : "";
  const ofCopies = stopped.length > 0 ? ", but copies must leave free space on the disk" : "";
  return {
    key: `pool/${id}`,
    kind: "disk",
    level: pool.shortage === "full" ? "urgent" : "warning",
    text: `The pool of ${host} ${state}`,
    detail:
      `${pool.file} has a size of ${bytes(pool.sizeBytes)}, ` +
      `and room for ${bytes(pool.roomBytes)} more${ofCopies}` +
      `${content && `; the largest: ${content}`}${ofOld}. Delete files in the volumes or elsewhere ` +
      "on that disk, or enlarge it: the pool follows by itself",
    command: "swarmd volume ls --all",
    link: `#/hosts/${id}`,
    owner: "",
  };
}

/** An item is a volume, or the snapshots of a standby. In that case, `name` is the standby's id. */
function titleOf(view: StateView, { name, isCopy }: PoolItem): string {
  if (!isCopy) return name;
  const [volume] = view.table("standbys").get(name)?.names ?? [];
  return volume === undefined ? `the snapshots rounds-${name}` : `the copy of ${volume}`;
}
