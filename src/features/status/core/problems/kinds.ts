import { MS_PER_MINUTE, MS_PER_S } from "../../../../base/units.ts";
import { servicesOfStack } from "../../../../control/core/lookup.ts";
import { verdictOf } from "../../../../control/core/services/verdict.ts";
import type { Problem, ProblemKind } from "../../../../model/answers/problem.ts";
import { conditionsOf } from "../../../../model/state/conditions.ts";
import type { ToldProblem } from "../../../../model/state/receiver-rows.ts";
import { isUnproven, releasesOf } from "../../../../model/state/releases.ts";
import { isWanted } from "../../../../model/state/task-state.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { isUpdating } from "../../../../orchestrator/core/update.ts";
import type { TrafficBySite } from "../../../edge/core/site-traffic.ts";
import type { ProblemFacts } from "./problems.ts";
import { mayStillFail } from "./sites.ts";

/**
 * The rules of notifications for each kind of problem. A problem is sent after it has been *listed*, as by
 * `swarmd status`, for a while. Its end is sent when it is no longer listed, unless it may only be hidden.
 * For example, a full disk is not listed while its host is down, but that must not be sent as "Resolved".
 */

interface Observation extends Pick<ProblemFacts, "managers" | "nowMs"> {
  readonly view: StateView;
  readonly listed: readonly Problem[];
  readonly traffic: TrafficBySite;
}

/**
 * A problem's key, split at its slashes. The first part is the *topic*, such as `disk`, and the second is
 * usually the id of a node or a service. One kind of problem can have several topics.
 */
type KeyParts = readonly string[];

interface KindRules {
  /** A problem is sent after it has lasted this long. */
  readonly sendAfterMs: number;
  /**
   * Whether a problem may still exist although it is not listed: a greater one hides it, or the attempt to
   * fix it has no result yet. False if its subject was removed.
   */
  readonly mayLast: (now: Observation, key: KeyParts) => boolean;
}

/** The usual delay of a notification, which is longer than the restart of a daemon. */
const USUAL_DELAY_MS = 20 * MS_PER_S;

/** The `mayLast` of problems that are always listed while they last. */
const endsWhenUnlisted = (): boolean => false;

/** When each kind of problem begins and ends for the receivers of notifications. */
export const PROBLEM_KINDS: Readonly<Record<ProblemKind, KindRules>> = {
  quorum: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  // Gives a new cluster time to add its managers.
  managers: { sendAfterMs: 10 * MS_PER_MINUTE, mayLast: endsWhenUnlisted },
  host: {
    sendAfterMs: USUAL_DELAY_MS,
    mayLast: (now, [topic, id = ""]) =>
      topic === "engine" &&
      (isAway(now, id) || now.view.table("nodes").get(id)?.description?.isEngineLost === true),
  },
  condition: {
    // Short, because the condition's probe has already failed for a while.
    sendAfterMs: 10 * MS_PER_S,
    mayLast: (now, [, id = "", name]) => {
      const node = now.view.table("nodes").get(id);
      return (
        node !== undefined &&
        (isAway(now, id) || conditionsOf(node).some(condition => condition === name))
      );
    },
  },
  clone: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  // Long, because somebody is probably working on the host.
  "drained-host": {
    sendAfterMs: 15 * MS_PER_MINUTE,
    mayLast: (now, [topic, id = ""]) => topic === "reboot" && isAway(now, id),
  },
  reboot: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  version: { sendAfterMs: USUAL_DELAY_MS, mayLast: (now, [, id = ""]) => isAway(now, id) },
  // Gives the node time to remove unused images.
  disk: { sendAfterMs: 40 * MS_PER_S, mayLast: (now, [, id = ""]) => isAway(now, id) },
  // Waits for a second probe to confirm the fault.
  network: {
    sendAfterMs: MS_PER_MINUTE,
    mayLast: (now, [, id = ""]) =>
      isAway(now, id) ||
      (now.view.table("nodes").get(id)?.linkFaults ?? []).some(({ fromId }) => isAway(now, fromId)),
  },
  tasks: { sendAfterMs: USUAL_DELAY_MS, mayLast: mayMissTasks },
  "crash-loop": { sendAfterMs: USUAL_DELAY_MS, mayLast: mayMissTasks },
  update: {
    sendAfterMs: USUAL_DELAY_MS,
    mayLast: ({ view }, [, id = ""]) => {
      const service = view.table("services").get(id);
      return service !== undefined && isUpdating(service);
    },
  },
  release: { sendAfterMs: USUAL_DELAY_MS, mayLast: hasNoWorkingSuccessor },
  run: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  data: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  standby: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  port: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  firewall: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  socket: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  http2: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  key: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  // Never sent, because the problem of its service or host is, with the cause.
  outage: { sendAfterMs: Number.POSITIVE_INFINITY, mayLast: endsWhenUnlisted },
  // Gives a new site time to get its certificate.
  site: {
    sendAfterMs: 2 * MS_PER_MINUTE,
    mayLast: (now, key) =>
      mayHaveErrors(now, key) || now.view.table("maintenance").get(key[1] ?? "")?.isOn === true,
  },
  // After this delay it is known whether a release has caused the errors.
  errors: { sendAfterMs: 40 * MS_PER_S, mayLast: mayHaveErrors },
  replica: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  expiry: {
    sendAfterMs: USUAL_DELAY_MS,
    mayLast: (now, [, subject]) => {
      const nodes = now.view.table("nodes").unordered();
      return (
        subject === "nodes" &&
        (isListed(now, "expiry/") || nodes.some(node => isAway(now, node.id)))
      );
    },
  },
  // Long, because the next attempt may succeed.
  backup: { sendAfterMs: 5 * MS_PER_MINUTE, mayLast: endsWhenUnlisted },
  fork: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  receiver: { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
  "old-swarm": { sendAfterMs: USUAL_DELAY_MS, mayLast: endsWhenUnlisted },
};

/** Whether a problem that was sent may still exist, although it is not listed. */
export function mayLastUnlisted(
  now: Observation,
  { kind, key }: Pick<ToldProblem, "kind" | "key">,
): boolean {
  // A leader of a later release may have sent a kind that this one does not know.
  const rules: Readonly<Partial<Record<string, KindRules>>> = PROBLEM_KINDS;
  return rules[kind]?.mayLast(now, key.split("/")) ?? false;
}

function isAway({ view, managers }: Observation, nodeId: string): boolean {
  return (
    (view.table("nodes").get(nodeId)?.status.state ?? "ready") !== "ready" ||
    managers.some(manager => manager.nodeId === nodeId && !manager.reachable)
  );
}

function isListed({ listed }: Observation, start: string): boolean {
  return listed.some(({ key }) => key.startsWith(start));
}

/** Whether a site's problem is still listed, if only as a note, or its visitors may still get errors. */
function mayHaveErrors({ view, listed, traffic, nowMs }: Observation, key: KeyParts): boolean {
  const [topic, id = ""] = key;
  if (listed.some(problem => problem.key === key.join("/"))) return true;
  return topic === "errors" && mayStillFail(view, id, traffic, nowMs);
}

/** Whether the service lacks tasks, or has one on a host that is away. */
function mayMissTasks(now: Observation, [, id = ""]: KeyParts): boolean {
  const { view, nowMs } = now;
  const service = view.table("services").get(id);
  return (
    (service !== undefined && verdictOf(view, service, nowMs).missing > 0) ||
    view.tasksOfService(id).some(task => isWanted(task.desiredState) && isAway(now, task.nodeId))
  );
}

/** Whether a failed release has not yet been followed by one that works. */
function hasNoWorkingSuccessor(now: Observation, [, stack = "", number]: KeyParts): boolean {
  const since = releasesOf(now.view, stack).filter(release => release.number >= Number(number));
  // A later release has been deployed. That state does not rule out a `lockout`, in which a site refuses
  // nearly all visitors, so the problem lasts while the stack has one.
  if (since.some(release => release.state === "deployed" && !isUnproven(release)))
    return servicesOfStack(now.view, stack).some(({ lockout }) => lockout);
  return isListed(now, `release/${stack}/`) || since.at(-1)?.state === "deploying";
}
