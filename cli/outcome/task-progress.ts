import { lifetimeOf } from "../../src/model/service/lifetime.ts";
import { readService } from "../../src/model/service/read-service.ts";
import {
  type DesiredState,
  isTerminal,
  isWanted,
  TASK_STATES,
  taskStateOrder,
} from "../../src/model/state/task-state.ts";
import { saysWaiting } from "../../src/model/state/update-text.ts";
import { type ApiClient, filtersQuery, orNull } from "../client.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";

const MAX_SHOWN_TASKS = 20;
const BAR_CHARS = 50;
const STATE_CHARS = 9;

/** The states on the way to RUNNING. Each is one step of the bar. */
const STEPS = TASK_STATES.slice(0, TASK_STATES.indexOf("running") + 1);

/** A service with its up-to-date tasks. */
export interface Snapshot {
  readonly service: ApiService;
  readonly tasks: readonly ApiTask[];
  /** The tasks that must end before new ones can start. */
  readonly outgoing: readonly ApiTask[];
  readonly nodes: readonly ApiNode[];
}

/** Null if the service does not exist. */
export async function readSnapshot(client: ApiClient, ref: string): Promise<Snapshot | null> {
  const tasksWith = (filter: string): Promise<ApiTask[]> =>
    client.get("/tasks", { filters: filtersQuery([`service=${ref}`, filter]) });
  const service = await orNull(
    client.get<ApiService>(`/services/${ref}`, { insertDefaults: false }),
  );
  if (service === null) return null;
  const [tasks, nodes] = await Promise.all([
    tasksWith("_up-to-date=true"),
    client.get<ApiNode[]>("/nodes"),
  ]);
  const isHeld = tasks.some(({ DesiredState }) => DesiredState === "ready");
  const stopped = isHeld ? await tasksWith("desired-state=shutdown") : [];
  const outgoing = stopped.filter(({ Status }) => !isTerminal(Status.State));
  return { service, tasks, outgoing, nodes };
}

type LabelledTask = readonly [label: string, task: ApiTask | undefined];

export interface Progress {
  readonly isJob: boolean;
  /** The newest task of each slot, or of each node for global services. */
  readonly tasks: readonly LabelledTask[];
  readonly done: number;
  /** Why new tasks of the service do not start yet. Empty if nothing keeps them. */
  readonly waits: string;
  /** The problems of its tasks, each once: `web.1, web.2: no suitable node`. */
  readonly problems: readonly string[];
}

export function progressOf(snapshot: Snapshot): Progress {
  const { service } = snapshot;
  const { isJob, isGlobal } = readService(service.Spec);
  const tasks = isGlobal ? tasksOfNodes(snapshot, isJob) : tasksOfSlots(snapshot, isJob);
  const done = tasks.filter(([, task]) => task !== undefined && isDone(service, task)).length;
  const { Message: message = "" } = service.UpdateStatus ?? {};
  const waits = saysWaiting(message) ? message : "";
  const problems = problemsOf(snapshot, tasks, waits);
  return { isJob, tasks, done, waits, problems };
}

/** Whether the task does what it should: it serves, or it has completed and needs no successor. */
function isDone({ Spec }: ApiService, { Status: { State, Health = "" } }: ApiTask): boolean {
  if (State === "complete") return lifetimeOf(Spec) === "once";
  return State === "running" && Health === "" && !readService(Spec).isJob;
}

const NAMES_SHOWN = 3;

function problemsOf(
  { service: { Spec }, outgoing, nodes }: Snapshot,
  tasks: readonly LabelledTask[],
  waits: string,
): readonly string[] {
  const names = new Map<string, Set<string>>();
  for (const task of [...tasks.flatMap(([, other]) => other ?? []), ...outgoing]) {
    const err = task.Status.Err ?? "";
    if (err === "" || err === waits) continue;
    const { Slot = 0, NodeID = "" } = task;
    const host = nodes.find(({ ID }) => ID === NodeID)?.Description?.Hostname ?? NodeID;
    const name = Slot > 0 ? `${Spec.Name}.${Slot}` : `${Spec.Name}`;
    names.set(
      err,
      (names.get(err) ?? new Set<string>()).add(host === "" ? name : `${name} on ${host}`),
    );
  }
  return [...names].map(([err, all]) => {
    const more = all.size - NAMES_SHOWN;
    const rest = more > 0 ? ` and ${more} more` : "";
    return `${[...all].slice(0, NAMES_SHOWN).join(", ")}${rest}: ${err}`;
  });
}

/** Returns a headline, and a line for each task unless they are too many. */
export function progressLines({ isJob, tasks, done, waits }: Progress): string[] {
  const headline = `${isJob ? "job" : "overall"} progress: ${done} out of ${tasks.length} tasks`;
  return [
    waits === "" ? headline : `${headline} (${waits})`,
    ...(tasks.length > MAX_SHOWN_TASKS ? [] : tasks.map(lineOf)),
  ];
}

function tasksOfSlots({ service, tasks }: Snapshot, isJob: boolean): LabelledTask[] {
  const { completions, replicas } = readService(service.Spec);
  const wanted = isJob ? completions : replicas;
  const newest = [...newestBy(runOf(service, tasks), task => String(task.Slot ?? 0)).values()];
  // After fewer replicas were wanted, any of the old slots may remain: 1, 3 and 4, for example.
  const kept = newest.filter(({ DesiredState }) => isWanted(DesiredState as DesiredState));
  const slots = [...kept, ...newest.filter(task => !kept.includes(task))]
    .slice(0, wanted)
    .sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
  return Array.from({ length: wanted }, (_, i) => [`${i + 1}/${wanted}`, slots[i]]);
}

function tasksOfNodes({ service, tasks, nodes }: Snapshot, isJob: boolean): LabelledTask[] {
  const wanted = runOf(service, tasks).filter(task => isJob || task.DesiredState === "running");
  const names = new Map(nodes.map(node => [node.ID, node.Description?.Hostname ?? node.ID]));
  return [...newestBy(wanted, task => task.NodeID ?? "")]
    .map(([nodeId, task]) => [names.get(nodeId) ?? nodeId, task] as const)
    .sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
}

/** Returns the tasks of a job's newest run, and all tasks of other services. */
function runOf({ JobStatus }: ApiService, tasks: readonly ApiTask[]): readonly ApiTask[] {
  const run = JobStatus?.JobIteration.Index;
  return run === undefined ? tasks : tasks.filter(task => task.JobIteration?.Index === run);
}

function newestBy(tasks: readonly ApiTask[], key: (task: ApiTask) => string): Map<string, ApiTask> {
  const newest = new Map<string, ApiTask>();
  for (const task of tasks) {
    const known = newest.get(key(task));
    if (known === undefined || compareByAge(task, known) > 0) newest.set(key(task), task);
  }
  return newest;
}

/** A wanted task is the newer one, even if the leader's clock was behind when it was created. */
function compareByAge(a: ApiTask, b: ApiTask): number {
  const rankOf = (task: ApiTask): number => Number(isWanted(task.DesiredState as DesiredState));
  return rankOf(a) - rankOf(b) || Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt);
}

function lineOf([label, task]: LabelledTask): string {
  if (task === undefined) return `${label}:`;
  const { Err = "", State } = task.Status;
  if (Err !== "") return `${label}: ${Err}`;
  const state = State.padEnd(STATE_CHARS);
  if (isTerminal(State) || taskStateOrder(State) === 0) return `${label}: ${state}`;
  return `${label}: ${state} ${bar(State)}`;
}

function bar(state: ApiTask["Status"]["State"]): string {
  const step = Math.max(0, STEPS.indexOf(state)) + 1;
  const filled = Math.round((step / STEPS.length) * BAR_CHARS);
  const arrow = filled < BAR_CHARS ? `${"=".repeat(filled - 1)}>` : "=".repeat(BAR_CHARS);
  return `[${arrow.padEnd(BAR_CHARS)}]`;
}
