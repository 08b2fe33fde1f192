import { groupBy } from "../../../base/group-by.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";
import { timeOfDay } from "../../../model/text/durations.ts";
import { hostOfVolume } from "../../../model/volumes/homes.ts";
import { exportCommand, lostWritesOf } from "../../../model/volumes/lost-writes.ts";
import { titleOf } from "../../../model/volumes/standby-view.ts";
import { hostOf } from "../../../model/volumes/standbys.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { nodeOf } from "../../../orchestrator/core/nodes.ts";
import { REST_AFTER_FAILOVER_MS } from "../../../standby/core/arming.ts";

/** Each failover is named until the user has removed the old home's data, whatever becomes of the standby. */
export function failoverProblems(view: StateView, nowMs: number): readonly Problem[] {
  const all = [...view.table("volumes").all()].flatMap(record => {
    const lost = lostWritesOf(record);
    return lost === undefined ? [] : { record, lost };
  });
  const failovers = groupBy(all, ({ record, lost }) => `failover/${record.nodeId}/${lost.atMs}`);
  return [...failovers].flatMap(([key, volumes]): Problem | [] => {
    const [first] = volumes;
    if (first === undefined) return [];
    const { record, lost } = first;
    const from = hostOfVolume(view, record);
    const refs = volumes.map(one => `${from}/${one.record.name}`).join(", ");
    const isSetAside = volumes.every(one => one.record.name !== one.lost.name);
    const isRecent =
      elapsedMs(nowMs, lost.atMs) < REST_AFTER_FAILOVER_MS &&
      nodeOf(view, record.nodeId) !== undefined;
    const title = titleOf({ names: [...new Set(volumes.map(one => one.lost.name))] });
    const data = `the data of ${timeOfDay(lost.dataAtMs)}`;
    return {
      key,
      kind: "standby",
      level: isRecent ? "warning" : "note",
      text: `${title} failed over to ${hostOf(view, lost.toId)} with ${data}`,
      detail: isSetAside
        ? `newer data is kept in ${refs}: export it to look for lost writes. It stays until you remove it`
        : `newer data stays on node ${from}`,
      command: isSetAside
        ? volumes.map(one => exportCommand(view, one.record)).join(" && ")
        : "swarmd volume ls --all",
      link: "#/storage",
      owner: lost.name,
    };
  });
}
