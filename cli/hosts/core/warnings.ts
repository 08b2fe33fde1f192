import { MB } from "../../../src/base/units.ts";
import { NFTABLES_EFFECTS, nftablesText } from "../../../src/model/state/engine-firewall.ts";
import { isPrivate } from "../../../src/model/text/private-ip.ts";
import { untriedAddress } from "./addresses.ts";
import { isMember, type SeenHost } from "./facts.ts";
import type { ClusterPlan } from "./plan.ts";

/** What the user should know before agreeing to a plan. None of it keeps a host out. */

/** The hosts that join at a public address. Without one in the plan, the daemon chooses that of its route. */
export function publicJoiners({ hosts }: ClusterPlan, seen: readonly SeenHost[]): string[] {
  return seen.flatMap(({ host, facts }) => {
    const step = hosts.find(plan => plan.host === host)?.membership;
    if (step?.kind !== "join") return [];
    return isPrivate(step.address || untriedAddress(facts, null)) ? [] : host;
  });
}

export function hostWarnings(seen: readonly SeenHost[]): string[] {
  return [
    ...systemWarnings(seen),
    ...memoryWarnings(seen),
    ...snapWarnings(seen),
    ...nftablesWarnings(seen),
  ];
}

/** As in "Tested systems" of docs/reference/compat.md. */
const TESTED = { system: /^Debian GNU\/Linux (?:12|13) /, machine: "x86_64" };

/** Members were named when they joined. */
function systemWarnings(seen: readonly SeenHost[]): string[] {
  const untested = seen
    .filter(({ facts }) => !isMember(facts))
    .filter(({ facts }) => !TESTED.system.test(facts.system) || facts.machine !== TESTED.machine);
  return [...Map.groupBy(untested, ({ facts }) => `${facts.system} on ${facts.machine}`)].map(
    ([system, hosts]) =>
      `Warning: swarmd was not tested with ${system} (${hosts.map(({ host }) => host).join(", ")}).\n` +
      "  docs/reference/compat.md says what was tested, and what is known of other systems.\n",
  );
}

/** A server that is sold with 1 GB reports less, because its kernel keeps a part. */
const LEAST_MEMORY_BYTES = 900 * MB;

function memoryWarnings(seen: readonly SeenHost[]): string[] {
  return seen
    .filter(({ facts }) => !isMember(facts))
    .filter(({ facts }) => facts.memoryBytes > 0 && facts.memoryBytes < LEAST_MEMORY_BYTES)
    .map(
      ({ host, facts }) =>
        `Warning: ${host} has only ${Math.floor(facts.memoryBytes / MB)} MB of memory.\n` +
        "  The kernel may kill containers during a release or a backup. Use a server with 1 GB or more.\n",
    );
}

function nftablesWarnings(seen: readonly SeenHost[]): string[] {
  return seen
    .filter(({ facts }) => facts.engine.usesNftables)
    .map(({ host }) => `Warning: ${nftablesText(host)}.\n  ${NFTABLES_EFFECTS}.\n`);
}

function snapWarnings(seen: readonly SeenHost[]): string[] {
  return seen
    .filter(({ facts }) => facts.engine.isSnap)
    .map(
      ({ host }) =>
        `Warning: Docker on ${host} is a snap: it gets no overlay networks or published ports.\n` +
        "  Save its volumes, run `snap remove docker` there, and repeat this command to install docker.io.\n",
    );
}
