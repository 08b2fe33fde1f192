import { OWN_VERSION, PREVIOUS_VERSION } from "../../../src/model/state/versions.ts";
import { type Build, hasBuild, isBefore, isDowngrade } from "./builds.ts";
import type { HostFacts, SeenCluster, SeenHost } from "./facts.ts";
import { type HostFault, hostFault, packageFault } from "./faults.ts";
import type { Fault } from "./plan.ts";

export interface UpgradeWish {
  /** It belongs to the release of this command. */
  readonly build: Build;
  readonly allowsDowngrade: boolean;
}

/** Replaces swarmd on the hosts that are nodes of the cluster, and changes nothing else. */
export interface UpgradePlan {
  /** The hosts whose daemons all stop before any of them gets the build. */
  readonly together: readonly SeenHost[];
  /** The hosts that follow one at a time: workers, managers, and the leader, which so hands over once. */
  readonly inTurn: readonly SeenHost[];
  readonly faults: readonly Fault[];
  /** Why no host may be changed. Null: the plan can be carried out. */
  readonly refusal: string | null;
}

const NO_NODE = {
  cause: "no node of this cluster runs there",
  cure: "start or add it with `swarmd up --upgrade HOST`",
};

/** Whether an earlier run has stopped daemons and has not started them again. */
export function isInterrupted(seen: readonly SeenHost[]): boolean {
  return seen.some(({ facts }) => facts.swarmd.isPaused);
}

/** `cluster` is null after an interrupted run, because no manager may answer then. */
export function planUpgrade(
  seen: readonly SeenHost[],
  cluster: SeenCluster | null,
  wish: UpgradeWish,
): UpgradePlan {
  const faults = seen.flatMap(({ host, facts }) => {
    const fault = upgradeFault(facts, seen, cluster, wish.build);
    return fault === null ? [] : [{ host, ...fault }];
  });
  const usable = seen.filter(({ host }) => !faults.some(fault => fault.host === host));
  const due = usable.filter(
    ({ facts: { swarmd } }) => swarmd.isPaused || !hasBuild(swarmd, wish.build),
  );
  const versions = [cluster?.version ?? "", ...seen.map(({ facts }) => facts.swarmd.version)];
  // Nodes that return late only restart. If they stopped, the leader would replace their tasks.
  const canRoll =
    cluster?.version === OWN_VERSION || !versions.some(other => isBefore(other, PREVIOUS_VERSION));
  const mustStop = ({ facts: { swarmd } }: SeenHost): boolean =>
    cluster === null || (!canRoll && isBefore(swarmd.version, OWN_VERSION));
  const rankOf = ({ facts: { swarmd } }: SeenHost): number => {
    const node = cluster?.nodes.find(({ id }) => id === swarmd.nodeId);
    if (node?.isLeader === true) return 2;
    return node?.role === "manager" ? 1 : 0;
  };
  return {
    together: due.filter(mustStop),
    inTurn: due.filter(host => !mustStop(host)).toSorted((a, b) => rankOf(a) - rankOf(b)),
    faults,
    refusal:
      downgradeRefusal(seen, cluster, wish) ??
      (canRoll || cluster === null ? null : partialRefusal(usable, cluster)),
  };
}

function upgradeFault(
  facts: HostFacts,
  seen: readonly SeenHost[],
  cluster: SeenCluster | null,
  build: Build,
): HostFault | null {
  const { swarmd } = facts;
  if (swarmd.isPaused) return null;
  // The interrupted run may have started this manager, and not have unlocked it.
  if (cluster === null && swarmd.state === "locked") return null;
  return (
    hostFault(facts, seen, cluster, null) ??
    (swarmd.nodeId === "" ? NO_NODE : packageFault(swarmd, build))
  );
}

function downgradeRefusal(
  seen: readonly SeenHost[],
  cluster: SeenCluster | null,
  { build, allowsDowngrade }: UpgradeWish,
): string | null {
  if (cluster !== null && isBefore(build.version, cluster.version)) {
    return (
      `the cluster runs swarmd ${cluster.version}, and ${build.version} may misread its state.\n` +
      `Install swarmd ${cluster.version} on this machine. ` +
      "A downgrade needs a backup of the state: see docs/operate/upgrading.md"
    );
  }
  const newer = seen.find(({ facts }) => isDowngrade(facts.swarmd, build));
  if (newer === undefined || allowsDowngrade) return null;
  return (
    `${newer.host} runs swarmd ${newer.facts.swarmd.version}, so ${build.version} would be a downgrade.\n` +
    "Install that version on this machine, or run `swarmd upgrade --allow-downgrade`"
  );
}

/** An old daemon that kept running would meet the new ones. */
function partialRefusal(usable: readonly SeenHost[], cluster: SeenCluster): string | null {
  const missing = cluster.nodes.filter(
    ({ id, isDown }) => !isDown && !usable.some(({ facts }) => facts.swarmd.nodeId === id),
  );
  if (missing.length === 0) return null;
  return (
    `a rolling upgrade needs swarmd ${PREVIOUS_VERSION}, so all daemons must stop together, ` +
    `also on ${missing.map(({ name }) => name).join(", ")}.\n` +
    "Run `swarmd upgrade` for all hosts, and fix those that it skips. Nothing was changed"
  );
}

/** A row for each host: its address, its system, and what will happen there. */
export function upgradeRows(
  { together, inTurn, faults }: UpgradePlan,
  seen: readonly SeenHost[],
  build: Build,
): string[][] {
  const textOf = (host: SeenHost): string => {
    const { swarmd } = host.facts;
    const verb = isDowngrade(swarmd, build) ? "downgrade" : "upgrade";
    const change = `${verb} swarmd from ${swarmd.version} to ${build.version}`;
    if (swarmd.isPaused) return `install swarmd ${build.version}, start it`;
    if (together.includes(host)) return `stop swarmd, ${change}, start it`;
    if (inTurn.includes(host)) return change;
    return faults.some(fault => fault.host === host.host) ? "skipped" : "nothing to do";
  };
  return seen.map(host => [host.host, host.facts.system, textOf(host)]);
}

/** Follows the rows of a plan that stops daemons together. */
export const WHAT_PAUSES = `
A rolling upgrade needs swarmd ${PREVIOUS_VERSION}, so these daemons stop together. Containers keep running.
Until the daemons have started again:
- Commands wait, no failed task is replaced, and no job or backup starts.
- Services whose standby stays armed stop answering after 30 s.
- Containers may not find each other by name.
With autolock, save the key first (swarmd unlock-key). After a fault, no manager can tell it any more.
`;
