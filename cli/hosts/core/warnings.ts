import { isPrivate, untriedAddress } from "./addresses.ts";
import type { SeenHost } from "./facts.ts";
import type { ClusterPlan } from "./plan.ts";

/** What the user should know before agreeing to a plan. None of it keeps a host out. */

/** The hosts that join at a public address. Without one in the plan, the daemon chooses that of its route. */
export function publicJoiners({ hosts }: ClusterPlan, seen: readonly SeenHost[]): string[] {
  return seen.flatMap(({ host, facts }) => {
    const step = hosts.find(one => one.host === host)?.membership;
    if (step?.kind !== "join") return [];
    return isPrivate(step.address || untriedAddress(facts, null)) ? [] : host;
  });
}

export function snapWarnings(seen: readonly SeenHost[]): string[] {
  return seen
    .filter(({ facts }) => facts.engine.isSnap)
    .map(
      ({ host }) =>
        `Warning: Docker on ${host} is a snap: it gets no overlay networks or published ports.\n` +
        "  Save its volumes, run `snap remove docker` there, and repeat this command to install docker.io.\n",
    );
}
