import { listed } from "../../../../base/text.ts";
import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { BackupView } from "../../../../model/answers/bucket-views.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { hasCondition } from "../../../../model/state/conditions.ts";
import { NFTABLES_EFFECTS, nftablesText } from "../../../../model/state/engine-firewall.ts";
import { isRebooting } from "../../../../model/state/reboot.ts";
import type { Node } from "../../../../model/state/rows.ts";
import { lacksOnlyDaemon } from "../../../../model/state/serving.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { plural } from "../../../../model/text/amounts.ts";
import { homesOf } from "../../../../model/volumes/homes.ts";
import { withRestore } from "../../../backups/core/problems.ts";
import { conditionProblems, probeProblem } from "./conditions.ts";
import { versionProblem } from "./versions.ts";

/** The problems of hosts and managers: absences, the quorum and reboots. */

export interface ManagerHealth {
  readonly nodeId: string;
  readonly leader: boolean;
  readonly voter: boolean;
  readonly reachable: boolean;
  /** Whether the manager's disk is full. Only that manager itself knows this. */
  readonly isReadOnly?: boolean;
  /** Whether the manager's disk hangs or is mounted read-only. Only that manager itself knows this. */
  readonly isUnwritable?: boolean;
}

/** A cluster needs so many managers to survive the loss of one. */
const SAFE_MANAGERS = 3;

const UNLOCK_ADVICE = "after a restart, a manager is locked until you run swarmd unlock on it";

/** The problems of all hosts. `ofServices` tells which services lack tasks because a host is down. */
export function hostProblems(
  view: StateView,
  {
    managers,
    backups,
  }: { readonly managers: readonly ManagerHealth[]; readonly backups: readonly BackupView[] },
  ofServices: readonly Problem[],
): readonly Problem[] {
  const voters = managers.filter(({ voter }) => voter);
  const away = new Set(voters.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId));
  // Whether the reachable voters are exactly a majority.
  const isAtLimit = voters.length - away.size === Math.floor(voters.length / 2) + 1;
  const affected = ofServices.filter(({ cause }) => cause === "down").map(({ owner }) => owner);
  const problems = [quorumProblem(view, managers), fewManagers(view, voters.length)];
  for (const node of view.table("nodes").all()) {
    // A host can be absent in two ways: its manager is unreachable in Raft (`isAway`), or its node has no
    // session with the leader (not `isReady`).
    const isAway = away.has(node.id);
    const isReady = node.status.state === "ready";
    const conditions = isReady ? conditionProblems(view, node) : [];
    // A node that reaches the leader only through another manager is not reported as absent. `linkProblems`
    // reports its broken link instead.
    const isRelayed = node.status.detour !== undefined;
    if (isReady && (!isAway || isRelayed)) {
      const reboot = unfinishedReboot(view, node) ?? neededReboot(view, node);
      problems.push(firewallNote(view, node), ...conditions, reboot, versionProblem(view, node));
      continue;
    }
    // The node or its manager is absent. It gets one problem, which names the most likely cause.
    const effects = [
      !isReady && mayBeLocked(view, node) ? UNLOCK_ADVICE : "",
      isAway && isAtLimit ? "the cluster cannot lose another manager" : "",
      affected.length > 0 ? `short of tasks: ${listed(affected)}` : "",
    ];
    // If the node is ready but its manager is unreachable, a full or failed disk is the likely cause.
    const disk = conditions.find(
      ({ kind, level }) => level === "urgent" && (kind === "disk" || hasCondition(node, "disk")),
    );
    if (disk !== undefined) {
      const detail = [disk.detail, "its manager is unreachable", ...effects.filter(Boolean)];
      problems.push({ ...disk, detail: detail.join("; ") });
      continue;
    }
    // The node is down, but its host is on.
    if (lacksOnlyDaemon(node)) {
      problems.push(missingDaemon(view, node, effects));
      continue;
    }
    // The whole host may be lost, so advise restoring the volumes that live on it.
    const isOwn = (volume: string): boolean =>
      homesOf(view, volume).some(({ nodeId }) => nodeId === node.id);
    const name = nodeHostname(view, node.id);
    // The suggested command names the node by its id if a volume has the same name as the host.
    const ref = view.volumesNamed(name).length > 0 ? node.id : name;
    problems.push(withRestore(view, absenceProblem(view, node, effects), backups, isOwn, ref));
  }
  return problems.filter(problem => problem !== null);
}

/**
 * Whether the node is a manager with autolock on. A locked manager cannot read its own key, so it
 * cannot report that it is locked.
 */
function mayBeLocked(view: StateView, node: Node | undefined): boolean {
  const [cluster] = view.table("cluster").unordered();
  return node?.certRole === "manager" && cluster?.spec.EncryptionConfig.AutoLockManagers === true;
}

function missingDaemon(view: StateView, node: Node, effects: readonly string[]): Problem {
  const state = "its host answers, so its containers may still run, but nothing restarts them";
  const ssh = `swarmd host ssh ${nodeHostname(view, node.id)}`;
  const [advice, command] = mayBeLocked(view, node)
    ? ["start swarmd there if it has stopped", `swarmd unlock-key -q | ${ssh} swarmd unlock`]
    : ["start swarmd there", `${ssh} systemctl restart swarmd`];
  return { ...absenceProblem(view, node, [`${state}: ${advice}`, ...effects]), command };
}

/** The problem that stops writes to the cluster. Null while this manager knows a leader and can write. */
export function quorumProblem(view: StateView, managers: readonly ManagerHealth[]): Problem | null {
  const stuck = managers.find(({ isUnwritable }) => isUnwritable);
  if (stuck !== undefined) {
    // If another manager leads, it reports this manager's disk as a condition.
    if (managers.some(manager => manager.leader && manager !== stuck)) return null;
    const reason = "containers keep running, but this manager can change and replace nothing";
    return probeProblem(view, stuck.nodeId, "disk", reason);
  }
  const full = managers.find(({ isReadOnly }) => isReadOnly);
  if (full !== undefined) return readOnlyProblem(view, full);
  if (managers.some(({ leader }) => leader)) return null;
  const away = managers.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId);
  const names = listed(away.map(id => nodeHostname(view, id)));
  const needsKey = away.some(id => mayBeLocked(view, view.table("nodes").get(id)));
  const advice = needsKey ? ` (${UNLOCK_ADVICE})` : "";
  const reason = away.length > 0 ? `unreachable managers: ${names}${advice}. ` : "";
  const hasArmedStandby = view
    .table("standbys")
    .unordered()
    .some(({ isArmed }) => isArmed);
  const silence = hasArmedStandby ? ". Services with a standby stop answering" : "";
  return {
    key: "quorum",
    kind: "quorum",
    level: "urgent",
    text: "There is no leader",
    detail: `${reason}Containers keep running, but nothing is changed or replaced${silence}`,
    command: "swarmd info",
    link: "#/managers",
    owner: "",
  };
}

function readOnlyProblem(view: StateView, { nodeId, leader }: ManagerHealth): Problem {
  const name = nodeHostname(view, nodeId);
  const effect = leader ? "nothing is changed, replaced or backed up" : "it does not vote";
  return {
    key: `read-only/${nodeId}`,
    kind: "quorum",
    level: "urgent",
    text: `The disk of manager ${name} is full`,
    detail: `containers keep running, but ${effect} until there is space`,
    command: `swarmd host ssh ${name} docker system df`,
    link: `#/hosts/${nodeId}`,
    owner: "",
  };
}

function fewManagers(view: StateView, managers: number): Problem | null {
  const nodes = view.table("nodes");
  if (managers >= SAFE_MANAGERS || nodes.size <= 1) return null;
  const workers = [...nodes.all()]
    .filter(({ spec, status }) => spec.Role === "worker" && status.state === "ready")
    // Does not suggest a drained host, which may be about to leave.
    .filter(({ spec }) => spec.Availability !== "drain")
    .slice(0, SAFE_MANAGERS - managers)
    .map(({ id }) => nodeHostname(view, id));
  const canPromote = managers + workers.length === SAFE_MANAGERS;
  return {
    key: "managers",
    kind: "managers",
    // One manager is the best choice for two hosts.
    level: managers === 1 && nodes.size < SAFE_MANAGERS ? "note" : "warning",
    text: "The cluster cannot lose a manager",
    detail: `it has ${plural(managers, "manager")}, and needs ${SAFE_MANAGERS}`,
    command: canPromote ? `swarmd node promote ${workers.join(" ")}` : "swarmd up USER@HOST",
    link: "#/managers",
    owner: "",
  };
}

function absenceProblem(
  view: StateView,
  { id, spec, status, description }: Node,
  effects: readonly string[],
): Problem {
  const name = nodeHostname(view, id);
  const isDrained = spec.Availability === "drain";
  const { disk, memory } = description?.failedProbes ?? {};
  const lastReport = disk || memory ? `its last report: ${disk || memory}` : "";
  const state = status.state === "ready" ? "unreachable" : status.state;
  return {
    key: `host/${id}`,
    kind: isDrained ? "drained-host" : "host",
    level: isDrained ? "warning" : "urgent",
    text: `Host ${name} is ${state === "unknown" ? "not connected" : state}`,
    detail: [status.message, lastReport, ...effects].filter(text => text !== "").join("; "),
    command: `swarmd node ps ${name}`,
    link: `#/hosts/${id}`,
    owner: "",
  };
}

/**
 * Warns about an unfinished `swarmd host reboot`. If that command was interrupted, the node stays
 * drained.
 */
function unfinishedReboot(view: StateView, node: Node): Problem | null {
  if (!isRebooting(node)) return null;
  const name = nodeHostname(view, node.id);
  return {
    key: `reboot/${node.id}`,
    kind: "drained-host",
    level: "warning",
    text: `The reboot of ${name} is not complete`,
    detail: "the host starts no tasks. If the command no longer runs, repeat it",
    command: `swarmd host reboot ${name}`,
    link: `#/hosts/${node.id}`,
    owner: "",
  };
}

function neededReboot(view: StateView, { id, description }: Node): Problem | null {
  if (description?.needsReboot !== true) return null;
  const name = nodeHostname(view, id);
  return {
    key: `needs-reboot/${id}`,
    kind: "reboot",
    level: "note",
    text: `Host ${name} needs a reboot`,
    detail: "an installed update, such as a new kernel, is not in use yet",
    command: "swarmd host reboot --all --if-needed",
    link: `#/hosts/${id}`,
    owner: "",
  };
}

function firewallNote(view: StateView, { id, description }: Node): Problem | null {
  if (description?.usesNftables !== true) return null;
  const name = nodeHostname(view, id);
  return {
    key: `firewall/${id}`,
    kind: "firewall",
    level: "note",
    text: nftablesText(name),
    detail: NFTABLES_EFFECTS,
    command: `swarmd host ssh ${name} docker info`,
    link: `#/hosts/${id}`,
    owner: "",
  };
}
