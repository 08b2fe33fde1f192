import type { Task, TaskBlocker, TaskStatus } from "./rows.ts";

/** Why a task does not run yet. `{…}` in a text stands for a value. */
interface WaitReason {
  readonly text: string;
  readonly meaning: string;
  readonly remedy: string;
  /**
   * The wait is a normal step of a start. It is stored as the task's `message` instead of its `err`, in which
   * managers and clients see a problem. Its text must have no values: only `err` is filtered by access.
   */
  readonly isRoutine?: true;
}

/**
 * All reasons, in the order in which a task meets them. docs/design/task-life.md has the same table.
 * Texts of swarm mode stay as they are, because clients compare them.
 */
const WAIT_REASONS = {
  service: {
    text: "waits for {services}",
    meaning: "The service starts after others, which have not reached the condition.",
    remedy: "Check the named service. `:optional` in `swarmd.after` ends the wait if it fails.",
  },
  settle: {
    text: "waits a moment, in case the services change that it starts after",
    meaning: "An update may change those services, too.",
    remedy: "None: the wait ends by itself.",
  },
  noIngress: {
    text: "ingress network is missing",
    meaning: "The service publishes ports, and the network for them was removed.",
    remedy: "`docker network create --ingress`",
  },
  noNetwork: {
    text: "network {network} not found",
    meaning: "The network was removed.",
    remedy: "Create it again, or update the service.",
  },
  noAddress: {
    text: "no free {family} address on network {network}: {count} are in use",
    meaning: "The subnet is full.",
    remedy: "Use a network with a larger subnet.",
  },
  addressInUse: {
    text: "address {address} of network {network} is in use by {owner}",
    meaning: "The service asks for this address by a label.",
    remedy: "Choose another address, or free this one.",
  },
  noPort: {
    text: "no free published port in {range}",
    meaning: "All ports that the cluster can choose from are in use.",
    remedy: "Publish a port of your choice.",
  },
  container: {
    text: "waits for the old task to release its container",
    meaning: "The replica keeps its container, which is still stopping.",
    remedy: "Let the program end at its stop signal, or shorten its grace period.",
    isRoutine: true,
  },
  volumes: {
    text: "waits for an answer about its volumes from {nodes}",
    meaning: "These nodes may have the data of this replica.",
    remedy: "Let them connect, or release the replica: `swarmd service release`.",
  },
  home: {
    text: "waits for node {node} ({state}), because {reason}",
    meaning: "The replica is tied to that node by its data.",
    remedy:
      "Repair the node, move the data (`swarmd volume move`), or give it up: `swarmd service release`.",
  },
  split: {
    text: "waits, because its data is on several nodes ({volumes}): see swarmd volume ls --all",
    meaning: "Several nodes have a kept volume, or the volumes of one task are on different nodes.",
    remedy:
      "Choose a copy (`swarmd volume use`), or bring the volumes together: `swarmd volume move`.",
  },
  oldCopy: {
    text: "waits, because the only suitable node has the old copy {volume}",
    meaning: "The volume was moved, restored elsewhere or removed, and has no home now.",
    remedy: "Go back to the old copy (`swarmd volume use`), or remove it: `swarmd volume rm`.",
  },
  hold: {
    text: "waits, because its data is on hold: {reason}",
    meaning: "A volume may have outdated or partly restored data.",
    remedy: "Choose the data with one of the commands in the message, or let all nodes connect.",
  },
  restore: {
    text: "waits for swarmd volume restore {volume}, because no node has that volume",
    meaning: "The volume is lost, and the bucket has a backup of it.",
    remedy: "Restore it, or start with an empty volume: `swarmd service release`.",
  },
  move: {
    text: "waits until node {node} has {volumes}",
    meaning: "A volume is being moved, chosen, imported or restored.",
    remedy: "None: the wait ends by itself.",
  },
  unavailable: {
    text: "{nodes} not available for new tasks",
    meaning: "The nodes are down, drained or paused, or their Docker Engine does not answer.",
    remedy: "`docker node ls` and `swarmd status` show them.",
  },
  resources: {
    text: "insufficient resources on {nodes}",
    meaning: "The reservations of the service do not fit.",
    remedy: "Reserve less, or add nodes.",
  },
  plugin: {
    text: "missing plugin on {nodes}",
    meaning: "A volume or log driver is not installed.",
    remedy: "Install the plugin on these nodes.",
  },
  constraints: {
    text: "scheduling constraints not satisfied on {nodes}",
    meaning: "The nodes do not match the service's constraints.",
    remedy: "Change the constraints, or the labels of nodes.",
  },
  platform: {
    text: "unsupported platform on {nodes}",
    meaning: "The image is for another architecture or operating system.",
    remedy: "Use an image for the platform of the nodes.",
  },
  hostPort: {
    text: "host-mode port already in use on {nodes}",
    meaning: "Another task publishes the port with mode=host.",
    remedy: "Use fewer replicas, another port, or mode=ingress.",
  },
  maxReplicas: {
    text: "max replicas per node limit exceed",
    meaning: "Each node has as many tasks as `--replicas-max-per-node` allows.",
    remedy: "Raise the limit, or add nodes.",
  },
  engine: {
    text: "Docker Engine too old on {nodes}",
    meaning: "The Engine would ignore an option of the service.",
    remedy: "Upgrade Docker Engine there.",
  },
  version: {
    text: "unsuitable version of swarmd on {nodes}",
    meaning:
      "That release is too far from the cluster's, or would ignore an option of the service.",
    remedy: "Run `swarmd upgrade`.",
  },
  device: {
    text: "missing device on {nodes}",
    meaning: "The hosts lack a device, GPU or runtime that the service names.",
    remedy: "Connect or install it, or name another one.",
  },
  clusterVolume: {
    text: "cannot fulfill requested CSI volume mounts on {nodes}",
    meaning: "swarmd has no cluster volumes.",
    remedy: "Use a volume driver.",
  },
  near: {
    text: "no task of {service} on {nodes}",
    meaning: "The service runs only near that one (`swarmd.near`).",
    remedy: "Check that service, and whether its nodes have room. Or add `:soft`.",
  },
  apart: {
    text: "kept apart from {service} on {nodes}",
    meaning: "One of the two services has the label `swarmd.apart`.",
    remedy: "Use fewer replicas, add nodes, or add `:soft`.",
  },
  node: {
    text: "waits until its node takes new tasks",
    meaning: "The task of a global service is prepared, but its node is paused, down or sick.",
    remedy: "`docker node ls` and `swarmd status` show it.",
    isRoutine: true,
  },
  delay: {
    text: "waits for its restart delay",
    meaning: "The task before it has ended. The delay grows if tasks keep failing.",
    remedy: "See the error of that task.",
    isRoutine: true,
  },
  unprepared: {
    text: "waits until its node has prepared it",
    meaning: "Only then is it known whether the services run that it starts after.",
    remedy: "None: the wait ends by itself.",
    isRoutine: true,
  },
  predecessor: {
    text: "waits for the old task of its replica to stop",
    meaning: "The old container has its grace period, or its node does not answer.",
    remedy: "Let the program end at its stop signal, or check that node.",
    isRoutine: true,
  },
  client: {
    text: "waits for its command to attach",
    meaning: "`swarmd compose run` starts the container when it can show the output.",
    remedy: "None: without its command, the task is removed after an hour.",
    isRoutine: true,
  },
  main: {
    text: "waits for {task} to run",
    meaning: "A companion starts after the task that it accompanies.",
    remedy: "Check that task.",
  },
  previous: {
    text: "waits until {replica} is ready",
    meaning: "The replicas start one after another (`swarmd.start=ordered`).",
    remedy: "Check that replica.",
  },
  writer: {
    text: "waits for the end of {service}, which still uses volume {volume}",
    meaning: "The volume has passed from that service to this one, as by a rename.",
    remedy: "None, unless the update of that service is paused: then fix or remove it.",
  },
  unconfirmed: {
    text: "the managers have not confirmed the task yet",
    meaning:
      "swarmd has just started on the node, whose records may be outdated after a power cut.",
    remedy: "Let the node reach a manager.",
  },
  occupied: {
    text: "the previous task still runs in the container",
    meaning: "The node has not stopped the container that the replica keeps.",
    remedy: "None: the wait ends by itself.",
  },
  dropped: {
    text: "waits for the stop of a task that was given up, and has its volume",
    meaning: "The node was down when that task had to end, and stops it now.",
    remedy: "None: the wait ends by itself.",
    isRoutine: true,
  },
  hook: {
    text: "waits for the end of its hook {hook}",
    meaning:
      "The service is stopped, because it shares a writable mount with its `pre_start` hook.",
    remedy: "None: the wait ends with the hook, also if that fails.",
  },
  hooked: {
    text: "waits for the containers of {service} to stop",
    meaning: "The job is a `pre_start` hook, and shares a writable mount with that service.",
    remedy: "None: the wait ends by itself.",
    isRoutine: true,
  },
  outdated: {
    text: "waits for the update to replace it",
    meaning: "A `pre_start` hook has prepared its files for the new version.",
    remedy: "None: the wait ends with the update, also if that fails.",
    isRoutine: true,
  },
  rival: {
    text: "waits for the stop of container {container}, which writes to volume {volume}",
    meaning: "It is an old container of this service, or a second database server.",
    remedy: "Stop it with the command that `swarmd status` shows.",
  },
  writersUnknown: {
    text: "cannot tell who else writes to its volumes: {error}",
    meaning: "The Docker Engine fails to list, inspect or stop a container.",
    remedy: "`journalctl -u docker` on that node shows why.",
  },
  engineLost: {
    text: "the Docker Engine of this node does not answer",
    meaning: "The node cannot start or watch containers.",
    remedy: "`journalctl -u docker` on that node shows why.",
  },
  unknown: {
    text: "the state of its container is unknown: {error}",
    meaning: "The Docker Engine fails to inspect the container.",
    remedy: "None if the container is damaged: it is replaced. Else see `journalctl -u docker`.",
  },
  notReady: {
    text: "not ready: {why}",
    meaning:
      "The container runs, but fails `swarmd.ready`, or does not yet listen where the old task does.",
    remedy: "Fix the program or the check.",
  },
} as const satisfies Readonly<Record<string, WaitReason>>;

type Reasons = typeof WAIT_REASONS;
/** The names of the placeholders in a text: `"node" | "state"` for `waits for {node} ({state})`. */
type ValuesIn<Text extends string> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | ValuesIn<Rest>
  : never;

type WaitCode = keyof Reasons;
type ValuesOf<K extends WaitCode> = Readonly<Record<ValuesIn<Reasons[K]["text"]>, string | number>>;

/** The codes of the texts that `isWait` recognizes. */
type RecognizedCode = {
  [K in WaitCode]: Reasons[K]["text"] extends `waits${string}` ? K : never;
}[WaitCode];

/** A reason with its values. */
export interface Wait {
  readonly code: RecognizedCode;
  readonly values: Readonly<Record<string, string | number>>;
  /** When to look again, even if the state has not changed. Infinity: never. */
  readonly wakeAtMs: number;
}

export function waitOf<K extends RecognizedCode>(
  code: K,
  values: ValuesOf<K>,
  wakeAtMs = Infinity,
): Wait {
  return { code, values, wakeAtMs };
}

export function textOf({ code, values }: Wait): string {
  return filled(code, values);
}

function filled(code: WaitCode, values: Wait["values"]): string {
  return WAIT_REASONS[code].text.replace(/\{(\w+)\}/g, (_, name: string) => String(values[name]));
}

/** The text of a reason, with these values. */
export function waitReason<K extends WaitCode>(code: K, values: ValuesOf<K>): string {
  return filled(code, values);
}

export function isRoutine({ code }: Wait): boolean {
  return "isRoutine" in WAIT_REASONS[code];
}

/** Whether a task's message or error tells of a wait, and not of a step or a failure. */
export function isWait(text: string): boolean {
  return text.startsWith("waits");
}

/** The message of a task that the scheduler has not placed yet, as in swarm mode. */
export const PENDING_MESSAGE = "pending task scheduling";

/** Whether the text begins like this reason, up to its first value. */
export function isWaitReason(reason: WaitCode, text: string): boolean {
  return text.startsWith(WAIT_REASONS[reason].text.replace(/\{.*/, ""));
}

/** Why the scheduler has refused the task; null if it has not. */
export function taskBlocker({
  status: { state, err },
  obstacle,
}: Pick<Task, "obstacle"> & {
  readonly status: Pick<TaskStatus, "state" | "err">;
}): TaskBlocker | null {
  return state !== "pending" || err === "" ? null : (obstacle ?? "other");
}

/** The reasons as rows of a Markdown table: text, meaning, remedy. */
export function waitReasonRows(): readonly string[] {
  return Object.values(WAIT_REASONS).map(({ text, meaning, remedy }) => {
    const shown = text.replace(/\{(\w+)\}/g, (_, name: string) => name.toUpperCase());
    return `| ${shown} | ${meaning} | ${remedy} |`;
  });
}

/** Why a companion (a sidecar) does not run yet. The argument is the main task, for which it waits. */
export function mainWait({ serviceName, slot }: Pick<Task, "serviceName" | "slot">): Wait {
  return waitOf("main", { task: slot === 0 ? serviceName : `${serviceName}.${slot}` });
}
