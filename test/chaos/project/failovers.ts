import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import { LEASE_MS } from "../../../src/model/volumes/standbys.ts";
import { trueTime } from "./clock.ts";
import type { World } from "./world.ts";

/** The leader notes the time of a round just after the home has. */
const SLACK_MS = 1_000;

/**
 * Adds a new failover of the database to the history. For the rule `data` it is a restore that may lose
 * only what the home has acknowledged within its lease, unless a user has promoted the standby.
 */
export async function noteFailover(world: World): Promise<void> {
  if (!world.hasStandby) return;
  const volumes = await world.get<VolumeView[]>("/swarmd/v1/volumes");
  const [failover] = volumes.flatMap(({ standby }) => standby?.failover ?? []);
  if (failover === undefined || world.failovers.has(failover.atMs)) return;
  world.failovers.add(failover.atMs);
  const [toMs, nowMs] = [trueTime(world.jumps, failover.dataAtMs), Date.now()];
  const endMs = world.promotedAtMs > toMs ? nowMs : toMs + LEASE_MS + SLACK_MS;
  world.restores.push({ stores: ["postgres"], toMs, startMs: toMs, endMs });
  world.say(`the database has failed over with data that is ${(nowMs - toMs) / 1_000} s old`);
  // `status` says that the home has changed, as a command would.
  const told = {
    line: "swarmd status",
    code: 0,
    output: "",
    seen: {},
    startMs: toMs,
    endMs: nowMs,
  };
  world.commands.push({ ...told, action: "move", effect: { "home of postgres": null } });
}
