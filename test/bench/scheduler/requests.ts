import { largestAccepted, type WorkByPart, workOf } from "../../support/leader-work.ts";
import { KEPT_VOLUMES, longLists, SHARED_AND_OWN_VOLUMES } from "../../support/long-lists.ts";

/** Parts of `workOf` that are not planners. */
const NO_PLAN = /: (request|state|caches|dispatcher|feed|problems|backups|proxy|volume search)$/;
const REPLICAS = [3, 100];

const now = (): number => performance.now();

function longest(work: WorkByPart, isPlan: boolean): { part: string; ms: number } {
  const parts = [...work].filter(([part]) => NO_PLAN.test(part) !== isPlan);
  const [part = "", { longest: ms = 0 } = {}] =
    parts.sort(([, a], [, b]) => b.longest - a.longest)[0] ?? [];
  return { part, ms };
}

/**
 * Prints a line for the longest list of each kind that is accepted (test/unit/model/linear-work.test.ts):
 * its longest plan, and the longest step of another part of the leader. No plan ends early for its time.
 */
export async function reportRequests(print: (line: string) => void): Promise<void> {
  let worst = { name: "", ms: 0 };
  const report = (name: string, work: WorkByPart | string): void => {
    if (typeof work === "string") throw new Error(`${name} is refused: ${work}`);
    const [plan, other] = [longest(work, true), longest(work, false)];
    if (plan.ms > worst.ms) worst = { name, ms: plan.ms };
    print(
      `${name.padEnd(76)} plan ${plan.ms.toFixed(0)} ms (${plan.part}), other ${other.ms.toFixed(0)} ms (${other.part})`,
    );
  };
  for (const list of longLists()) {
    for (const replicas of REPLICAS) {
      const largest = await largestAccepted({ list, replicas, hasTemplates: true }, now).then(
        found =>
          typeof found === "string"
            ? largestAccepted({ list, replicas, hasTemplates: false }, now)
            : found,
      );
      if (typeof largest === "string") print(`${replicas} x ${list.name}: refused`);
      else report(`${replicas} x ${largest.entries} ${list.name}`, largest.work);
    }
  }
  for (const list of [KEPT_VOLUMES, SHARED_AND_OWN_VOLUMES]) {
    const two = { list, entries: 2, hasTemplates: true };
    report(`10000 x 2 ${list.name}`, await workOf({ ...two, replicas: 10_000 }, now));
    const services = await workOf({ ...two, replicas: 1, services: 300 }, now);
    report(`300 services x 2 ${list.name}`, services);
  }
  print(`longest plan: ${worst.ms.toFixed(0)} ms, for ${worst.name}`);
}
