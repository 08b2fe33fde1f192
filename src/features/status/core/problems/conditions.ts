import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import {
  CONDITIONS,
  causesAmong,
  conditionsOf,
  isUnder,
} from "../../../../model/state/conditions.ts";
import { CLONE_NOTED_EVERY_MS, type ProbedCondition } from "../../../../model/state/host-faults.ts";
import type { Node } from "../../../../model/state/rows.ts";
import { isTerminal } from "../../../../model/state/task-state.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { waitReason } from "../../../../model/state/wait-reasons.ts";
import { spaceProblem } from "./disk-space.ts";

/**
 * What `swarmd status` says about the *conditions* of a host: faults such as a hanging disk or Engine,
 * which the node finds with its own probes (docs/design/conditions.md).
 */

const ENGINE_LOST = waitReason("engineLost", {});
/** A clone is reported until it has not been seen for this long, so one missed sighting does not end it. */
const CLONE_SHOWN_MS = 2.5 * CLONE_NOTED_EVERY_MS;

interface ConditionTexts {
  readonly text: string;
  readonly advice: string;
  /** The command to run on the host. */
  readonly command: string;
}

const TEXTS: Readonly<Record<ProbedCondition, (host: string) => ConditionTexts>> = {
  disk: host => ({
    text: `The disk of ${host} takes no writes`,
    advice: "If it does not recover, restart the server at your provider",
    command: "dmesg",
  }),
  memory: host => ({
    text: `Host ${host} is out of memory`,
    advice: "Give its services memory limits and reservations, or give the server more memory",
    command: "docker stats --no-stream",
  }),
  engine: host => ({
    text: `Docker Engine on ${host} hangs`,
    advice: "A restart of the Engine also restarts its containers, unless it has live-restore",
    command: "systemctl restart docker",
  }),
  containerd: host => ({
    text: `containerd on ${host} does not answer`,
    advice: "A restart of containerd stops no container",
    command: "systemctl restart containerd",
  }),
  proxy: host => ({
    text: `The reverse proxy on ${host} does not work`,
    advice: "swarmd keeps trying to start it",
    command: "journalctl -u swarmd -n 50",
  }),
  overlay: host => ({
    text: `Overlay networks have a fault on ${host}`,
    advice: "The daemon's log has the details",
    command: "journalctl -u swarmd -n 50",
  }),
};

/** One problem for each root cause among the node's conditions. `networkProblems` covers "network". */
export function conditionProblems(view: StateView, node: Node): readonly Problem[] {
  return causesAmong(conditionsOf(node)).flatMap(name => {
    if (name === "network") return [];
    if (name === "disk-space") return spaceProblem(view, node);
    if (name === "engine-stopped") {
      // On a drained host, somebody may have stopped the Engine on purpose.
      const mayBeIntended = node.spec.Availability === "drain" && !hasStuckTasks(view, node);
      return mayBeIntended ? [] : engineProblem(view, node);
    }
    return probeProblem(view, node.id, name, node.description?.failedProbes?.[name] ?? "");
  });
}

function hasStuckTasks(view: StateView, { id }: Node): boolean {
  return view
    .tasksOfNode(id)
    .some(({ status }) => status.err === ENGINE_LOST && !isTerminal(status.state));
}

export function probeProblem(
  view: StateView,
  id: string,
  name: ProbedCondition,
  reason: string,
): Problem {
  const host = nodeHostname(view, id);
  const { text, advice, command } = TEXTS[name](host);
  // Whether this condition keeps new tasks away from the host, and that effect is in force now.
  const isAvoided = CONDITIONS[name].effects.includes("avoid") && isUnder(view, id, "avoid");
  const effect = isAvoided ? "New tasks go to other hosts, unless they need this one. " : "";
  return {
    key: `condition/${id}/${name}`,
    kind: "condition",
    level: "urgent",
    text,
    detail: `${reason}. ${effect}${advice}`,
    command: `swarmd host ssh ${host} ${command}`,
    link: `#/hosts/${id}`,
    owner: "",
  };
}

function engineProblem(view: StateView, { id }: Node): Problem {
  const name = nodeHostname(view, id);
  return {
    key: `engine/${id}`,
    kind: "host",
    level: "urgent",
    text: `Docker Engine on ${name} does not answer`,
    detail: "the host starts no tasks, and those with data on it wait",
    command: `swarmd host ssh ${name} systemctl status docker`,
    link: `#/hosts/${id}`,
    owner: "",
  };
}

/** Reports a second server that uses a node's identity, such as one that was made from its disk image. */
export function cloneProblems(view: StateView, nowMs: number): readonly Problem[] {
  return [...view.table("nodes").all()].flatMap(({ id, clone, status }) => {
    if (clone === undefined || Math.abs(nowMs - clone.seenAtMs) > CLONE_SHOWN_MS) return [];
    const name = nodeHostname(view, id);
    return {
      key: `clone/${id}`,
      kind: "clone",
      level: "warning",
      text: `The server at ${clone.ip} is a clone of ${name}`,
      detail:
        `the cluster refuses it, because ${name} is the server at ${status.addr}. Turn the clone off, or ` +
        "make it leave: it keeps its volumes, and can join as a new host",
      command: `ssh root@${clone.ip} swarmd leave --force`,
      link: `#/hosts/${id}`,
      owner: "",
    };
  });
}
