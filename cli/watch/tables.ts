import { GIB, MIB } from "../../src/base/units.ts";
import type { Problem } from "../../src/model/answers/problem.ts";
import { UNKNOWN_USAGE, type Usage, type UsageById } from "../../src/model/node/usage.ts";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { isNotReady } from "../../src/model/service/task-counts.ts";
import {
  type DesiredState,
  isTerminal,
  isWanted as isWantedState,
  type TaskState,
} from "../../src/model/state/task-state.ts";
import type { FeedObjects } from "../../src/state/feed/core/objects.ts";
import { nodeLabel, type Picture, taskLabel } from "../../src/state/feed/core/picture.ts";
import { counted, serviceCounts } from "../../src/state/feed/core/service-counts.ts";
import { freeInodes, freeSpace } from "../format/disk.ts";
import { humanDuration, replicasText } from "../format/human.ts";
import { wrapped } from "../format/table.ts";
import { visibleCell } from "../format/visible.ts";
import { type ClusterEvent, shortEvent } from "./events.ts";

/** A table of text for `swarmd top`. */
export interface TopTable {
  readonly header: readonly string[];
  readonly rows: readonly TopRow[];
}

export interface TopRow {
  /** The name of this row in commands: a task's id, or a service's name. */
  readonly ref: string;
  /** The service that the row is about, for commands that change it. Empty for other rows. */
  readonly service: string;
  readonly cells: readonly string[];
  /** Whether the row shows a fault. */
  readonly isBad: boolean;
}

type Task = FeedObjects["task"];
type Service = FeedObjects["service"];

/** The node has not said what the task or the host uses. */
const UNKNOWN = "-";

function row(
  ref: string,
  isBad: boolean,
  cells: readonly (string | number)[],
  service = "",
): TopRow {
  return { ref, service, isBad, cells: cells.map(cell => visibleCell(String(cell))) };
}

function isWanted(task: Task): boolean {
  return isWantedState(task.desired as DesiredState);
}

/** Busy processors, and memory in MiB. */
function usedCells(usage: Usage | undefined): readonly string[] {
  if (usage === undefined) return [UNKNOWN, UNKNOWN];
  return [usage.cpus.toFixed(2), `${Math.round(usage.memoryBytes / MIB)}M`];
}

export function hostTable(picture: Picture, { hosts }: UsageById = UNKNOWN_USAGE): TopTable {
  const load = new Map<string, { tasks: number; cpus: number; bytes: number }>();
  for (const task of picture.tables.task.values()) {
    if (task.state !== "running") continue;
    const service = picture.tables.service.get(task.serviceId);
    const sums = load.get(task.nodeId) ?? { tasks: 0, cpus: 0, bytes: 0 };
    sums.tasks += 1;
    sums.cpus += service?.reservedCpus ?? 0;
    sums.bytes += service?.reservedMemoryBytes ?? 0;
    load.set(task.nodeId, sums);
  }
  const nodes = [...picture.tables.node.values()].sort((a, b) => compare(a.name, b.name));
  const rows = nodes.map(node => {
    const sums = load.get(node.id) ?? { tasks: 0, cpus: 0, bytes: 0 };
    const isManager = picture.reachable.has(node.id);
    const role = node.id === picture.leader ? "leader" : isManager ? "manager" : "worker";
    const isLost = isManager && picture.reachable.get(node.id) === false;
    const state = isLost
      ? "unreachable"
      : node.availability === "active"
        ? node.state
        : node.availability;
    const used = hosts.get(node.id);
    const cpus = used === undefined ? UNKNOWN : round(used.cpus);
    const memory = used === undefined ? UNKNOWN : round(used.memoryBytes / GIB);
    return row(node.name, node.state !== "ready" || isLost, [
      ...[node.name, role, state, sums.tasks],
      ...[`${cpus}/${round(node.cpus)}`, round(sums.cpus)],
      ...[`${memory}/${round(node.memoryBytes / GIB)}G`, `${round(sums.bytes / GIB)}G`],
      ...[freeSpace(node.disk), freeInodes(node.disk)],
    ]);
  });
  const header = ["HOST", "ROLE", "STATE", "TASKS", "CPU", "RESERVED", "MEMORY", "RESERVED"];
  return { header: [...header, "DISK FREE", "INODES"], rows };
}

interface ServiceSums extends Usage {
  readonly isMeasured: boolean;
}

const NO_SUMS: ServiceSums = { isMeasured: false, cpus: 0, memoryBytes: 0 };

export function serviceTable(
  picture: Picture,
  nowMs: number,
  { tasks: used }: UsageById = UNKNOWN_USAGE,
): TopTable {
  const counts = serviceCounts(picture);
  const usages = new Map<string, ServiceSums>();
  /** The newest task with an error of each service. */
  const faults = new Map<string, Task>();
  for (const task of picture.tables.task.values()) {
    const known = faults.get(task.serviceId);
    if (task.err !== "" && task.sinceMs >= (known?.sinceMs ?? 0)) faults.set(task.serviceId, task);
    const sums = usages.get(task.serviceId) ?? NO_SUMS;
    const usage = used.get(task.id);
    usages.set(task.serviceId, {
      isMeasured: sums.isMeasured || usage !== undefined,
      cpus: sums.cpus + (usage?.cpus ?? 0),
      memoryBytes: sums.memoryBytes + (usage?.memoryBytes ?? 0),
    });
  }
  const services = [...picture.tables.service.values()].sort((a, b) => compare(a.name, b.name));
  const rows = services.map(service => {
    const sums = usages.get(service.id) ?? NO_SUMS;
    const { running = 0, notReady = 0, wanted = 0 } = counts.get(service.id) ?? {};
    const fault = running < wanted ? faults.get(service.id) : undefined;
    const why = fault === undefined ? [] : [`${taskLabel(picture, fault)}: ${fault.err}`];
    const cells = [
      ...[service.name, service.mode, replicasText(running, wanted, notReady)],
      ...usedCells(sums.isMeasured ? sums : undefined),
      ...[
        listedImage(service.image, service.name),
        [...rollout(service, nowMs), ...why].join("; "),
      ],
    ];
    return row(service.name, running < wanted, cells, service.name);
  });
  return { header: ["SERVICE", "MODE", "REPLICAS", "CPU", "MEMORY", "IMAGE", "STATUS"], rows };
}

function rollout({ update }: Service, nowMs: number): readonly string[] {
  if (update === null) return [];
  const isOver = update.completedAtMs > 0;
  const since = humanDuration(nowMs - (isOver ? update.completedAtMs : update.startedAtMs));
  return [`${update.state.replaceAll("_", " ")}, ${since}${isOver ? " ago" : ""}`];
}

/** Lists the tasks of one service, or of all: those that run or should run, and recent failures. */
export function taskTable(
  picture: Picture,
  nowMs: number,
  { tasks: used }: UsageById = UNKNOWN_USAGE,
): TopTable {
  const tasks = [...picture.tables.task.values()].filter(task => isWanted(task) || task.err !== "");
  const named = tasks.map(task => ({ task, name: taskLabel(picture, task) }));
  named.sort((a, b) => compare(a.name, b.name) || b.task.createdAtMs - a.task.createdAtMs);
  const rows = named.map(({ task, name }) => {
    const isStopped = task.state !== "running" && task.state !== "complete";
    const isBad = (isWanted(task) && isStopped) || isNotReady(counted(task));
    const since = humanDuration(nowMs - task.sinceMs);
    const cells = [
      ...[name, nodeLabel(picture, task.nodeId), task.state, since],
      ...usedCells(used.get(task.id)),
      task.err,
    ];
    return row(task.id, isBad, cells, picture.tables.service.get(task.serviceId)?.name);
  });
  return { header: ["TASK", "HOST", "STATE", "SINCE", "CPU", "MEMORY", "WHY"], rows };
}

/** Describes a task, and the tasks that its slot had before. */
export function taskDetails(
  picture: Picture,
  id: string,
  { nowMs, columns }: { readonly nowMs: number; readonly columns: number },
): TopTable {
  const task = picture.tables.task.get(id);
  if (task === undefined) return { header: ["TASK", id], rows: [row(id, true, ["State", "gone"])] };
  const service = picture.tables.service.get(task.serviceId);
  const ago = (ms: number): string => `${humanDuration(nowMs - ms)} ago`;
  const before = [...picture.tables.task.values()]
    .filter(
      other => other.serviceId === task.serviceId && other.slot === task.slot && other.id !== id,
    )
    .filter(other => task.slot > 0 || other.nodeId === task.nodeId)
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
  const lines: readonly (readonly [label: string, text: string])[] = [
    [
      "State",
      `${task.state}, since ${humanDuration(nowMs - task.sinceMs)}; desired: ${task.desired}`,
    ],
    ["Why", task.err],
    ["Host", nodeLabel(picture, task.nodeId)],
    ["Service", service === undefined ? task.serviceId : `${service.name} (${service.mode})`],
    ["Image", service ? listedImage(service.image, service.name) : ""],
    ["Created", ago(task.createdAtMs)],
    ["Container", task.containerId],
    ["Exit code", isTerminal(task.state as TaskState) ? String(task.exitCode) : ""],
    ...before.map(earlier => {
      const why = earlier.err === "" ? "" : `: ${earlier.err}`;
      return ["Before", `${earlier.state} ${ago(earlier.sinceMs)}${why}`] as const;
    }),
  ];
  const labelChars = "Exit code".length + 2;
  const rows = lines.flatMap(([label, text]) =>
    wrapped(visibleCell(text), columns - labelChars).map((part, i) =>
      row(id, label === "Why", [i === 0 ? label : "", part], service?.name),
    ),
  );
  return { header: ["TASK", `${taskLabel(picture, task)}  ${id}`], rows };
}

export function eventTable(events: readonly ClusterEvent[]): TopTable {
  const rows = [...events].reverse().map(event => {
    const [_day, at = "", ...words] = shortEvent(event).split(" ");
    const isBad = event.action === "failed" || event.action === "rejected";
    return row(event.attributes["name"] ?? event.id, isBad, [at, words.join(" ")]);
  });
  return { header: ["TIME", "EVENT"], rows };
}

const PROBLEMS_SHOWN = 3;

export function problemLines(problems: readonly Problem[]): readonly string[] {
  const lines = problems
    .slice(0, PROBLEMS_SHOWN)
    .map(({ text, detail }) => visibleCell(`! ${text}${detail && `: ${detail}`}`));
  const more = problems.length - lines.length;
  return more > 0 ? [...lines, `! ${more} more: swarmd status`] : lines;
}

export function summary(picture: Picture): string {
  const nodes = [...picture.tables.node.values()];
  const ready = nodes.filter(node => node.state === "ready").length;
  const running = [...serviceCounts(picture).values()].reduce(
    (sum, counts) => sum + counts.running,
    0,
  );
  const leader =
    picture.leader === ""
      ? "NO LEADER: this may be out of date"
      : `leader ${nodeLabel(picture, picture.leader)}`;
  const { size } = picture.tables.service;
  return `${ready}/${nodes.length} hosts ready, ${leader}, ${size} services, ${running} tasks running`;
}

function compare(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

function round(value: number): string {
  return String(Math.round(value * 10) / 10);
}
