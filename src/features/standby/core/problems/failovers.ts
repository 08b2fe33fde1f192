import type { Problem } from "../../../../model/answers/problem.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { timeOfDay } from "../../../../model/text/durations.ts";
import { hostOfVolume } from "../../../../model/volumes/homes.ts";
import { exportCommand, lostWritesOf } from "../../../../model/volumes/lost-writes.ts";
import { titleOf } from "../../../../model/volumes/standby-view.ts";
import { hostOf } from "../../../../model/volumes/standbys.ts";
import { elapsedMs } from "../../../../orchestrator/core/elapsed.ts";
import { nodeOf } from "../../../../orchestrator/core/nodes.ts";
import { REST_AFTER_FAILOVER_MS } from "../arming.ts";

/** Reports each failover until the user has removed the old home's data, even if the standby is gone. */
export function failoverProblems(view: StateView, nowMs: number): readonly Problem[] {
  const all = [...view.table("volumes").all()].flatMap(record => {
    const lost = lostWritesOf(record);
    return lost === undefined ? [] : { record, lost };
  });
  const failovers = Map.groupBy(
    all,
    ({ record, lost }) => `failover/${record.nodeId}/${lost.atMs}`,
  );
  return [...failovers].flatMap(([key, volumes]): Problem | [] => {
    const [first] = volumes;
    if (first === undefined) return [];
    const { record, lost } = first;
    const from = hostOfVolume(view, record);
    const refs = volumes.map(volume => `${from}/${volume.record.name}`);
    // The old home renames its volumes when it returns. `lost.name` is the original name.
    const isSetAside = volumes.every(volume => volume.record.name !== volume.lost.name);
    const isRecent =
      elapsedMs(nowMs, lost.atMs) < REST_AFTER_FAILOVER_MS &&
      nodeOf(view, record.nodeId) !== undefined;
    const title = titleOf({ names: [...new Set(volumes.map(volume => volume.lost.name))] });
    const to = hostOf(view, lost.toId);
    const isLossless = lost.cause === "shutdown";
    const texts = {
      failure: `${title} failed over to ${to} with the data of ${timeOfDay(lost.dataAtMs)}`,
      shutdown: `${title} failed over to ${to} without a loss, because ${from} was shut down`,
      "older disk":
        `${title} may lack writes that its former standby on ${from} has, ` +
        "because the cluster has gone back in time",
    };
    const [data, advice] = isLossless
      ? ["the old data", ""]
      : ["newer data", ": export it to look for lost writes"];
    const next = isLossless
      ? `swarmd volume rm ${refs.join(" ")}`
      : volumes.map(volume => exportCommand(view, volume.record)).join(" && ");
    const kept = isSetAside
      ? `${data} is kept in ${refs.join(", ")}${advice}. It stays until you remove it`
      : `${data} stays on node ${from}`;
    const ifDamaged =
      `${from} had lost the data before. If anything was left or written there since, ` +
      `it stays in ${refs.join(", ")} until you remove it`;
    return {
      key,
      kind: "standby",
      level: isRecent || lost.cause === "older disk" ? "warning" : "note",
      text: texts[lost.cause ?? "failure"],
      detail: lost.wasDamaged ? ifDamaged : kept,
      command: isSetAside && !lost.wasDamaged ? next : "swarmd volume ls --all",
      link: "#/storage",
      owner: lost.name,
    };
  });
}
