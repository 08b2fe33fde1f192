import { visibleServices } from "../../../../control/core/lookup.ts";
import { isPausedBySuccess } from "../../../../control/core/services/single-runs.ts";
import type { Finding, Problem } from "../../../../model/answers/problem.ts";
import { socketAdvice, socketText } from "../../../../model/service/docker-socket.ts";
import { FAILED_STARTS_MAX, isReplacedAndKept } from "../../../../model/service/kept-containers.ts";
import { readService } from "../../../../model/service/read-service.ts";
import { isStopped } from "../../../../model/service/stopping.ts";
import { isWhollyStopped, stopsByHand } from "../../../../model/service/stops-by-hand.ts";
import type { Service } from "../../../../model/state/rows.ts";
import { stackOf, unscoped } from "../../../../model/state/stack-names.ts";
import { compareByAge } from "../../../../model/state/task-age.ts";
import { isWanted } from "../../../../model/state/task-state.ts";
import { updateText } from "../../../../model/state/update-text.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { plural } from "../../../../model/text/amounts.ts";
import { composeCommand } from "../../../../model/text/compose-commands.ts";
import { timeOfDay } from "../../../../model/text/durations.ts";
import { failedInitOf, failedInitText } from "../../../../model/volumes/failed-init.ts";
import { openPortFinding, wayOutFinding } from "./exposure.ts";
import { lastFailure, taskFinding } from "./tasks.ts";

/** The problems of single services: their updates, runs, data and ports. */

const SHORT_ID_CHARS = 12;

export function serviceProblems(view: StateView, nowMs: number): readonly Problem[] {
  const problems: Problem[] = [];
  for (const service of visibleServices(view)) {
    const { name: owner, oneOff } = readService(service.spec);
    // Skips one-off jobs: the user of `compose run` already sees the result.
    if (oneOff !== null) continue;
    const add = (topic: string, found: Finding | null, link = `#/services/${service.id}`): void => {
      if (found !== null) problems.push({ ...found, key: `${topic}/${service.id}`, link, owner });
    };
    add("stopped", stoppedByHand(view, service));
    if (!isWhollyStopped(view, service.id)) add("tasks", taskFinding(view, service, nowMs));
    add("update", isPausedBySuccess(view, service, nowMs) ? null : failedUpdate(service));
    add("run", failedRun(view, service));
    add("schedule", heldUpSchedule(service));
    add("data", missingDataFinding(view, service), "#/storage");
    add("init", incompleteDatabase(view, service), "#/storage");
    add("container", replacedContainer(view, service));
    add("port", openPortFinding(view, service.spec));
    add("way-out", wayOutFinding(view, service.spec));
    add("socket", dockerSocket(service));
  }
  return problems;
}

/** It is only a note, because a script may stop a database for each night's copy. */
function stoppedByHand(view: StateView, service: Service): Finding | null {
  const { id, spec } = service;
  const tasks = stopsByHand(view, id);
  if (tasks.length === 0 || isStopped(service)) return null;
  const stack = stackOf(spec.Labels);
  const command = composeCommand(stack, `start ${unscoped(stack, spec.Name)}`);
  const what = isWhollyStopped(view, id)
    ? spec.Name
    : `${plural(tasks.length, "replica")} of ${spec.Name}`;
  return {
    kind: "tasks",
    level: "note",
    text: `A user has stopped ${what} with docker stop`,
    detail: `To start it: ${command}`,
    command,
  };
}

/** Reports a paused update or an automatic rollback, until the next update. Manual rollbacks do not count. */
function failedUpdate({ spec, updateStatus }: Service): Finding | null {
  if (updateStatus === null) return null;
  const { state, message } = updateStatus;
  const isPaused = state === "paused" || state === "rollback_paused";
  if (!isPaused && !updateStatus.isAutomatic) return null;
  const what = state === "rollback_paused" ? "rollback" : "update";
  return {
    kind: "update",
    level: isPaused ? "urgent" : "warning",
    text: `The ${what} of ${spec.Name} ${isPaused ? "is paused" : "was rolled back"}`,
    detail: updateText(message),
    command: `swarmd ps ${spec.Name}`,
  };
}

/** Reports that the last scheduled run failed, until a run succeeds or a user suspends the schedule. */
function failedRun(view: StateView, { id, spec, schedule }: Service): Finding | null {
  // The runs are listed newest first, and `endedAtMs` is 0 until a run ends.
  const last = schedule?.runs.find(({ endedAtMs }) => endedAtMs > 0);
  if (last?.failed !== true || schedule?.suspended) return null;
  const tasks = view.tasksOfService(id).filter(task => task.jobIteration === last.iteration);
  return {
    kind: "run",
    level: "warning",
    text: `The last run of ${spec.Name} failed`,
    detail: lastFailure(tasks),
    command: `swarmd logs ${spec.Name}`,
  };
}

/**
 * Reports a run that has lasted so long that the schedule had to skip the next one. The problem ends with
 * that run.
 */
function heldUpSchedule({ spec, schedule }: Service): Finding | null {
  const run = schedule?.runs.find(({ endedAtMs }) => endedAtMs === 0);
  const skipped = schedule?.skipped;
  if (run === undefined || skipped?.reason !== "running" || skipped.dueMs < run.startedAtMs)
    return null;
  return {
    kind: "run",
    level: "warning",
    text: `A run of ${spec.Name} holds up its schedule`,
    detail:
      `it began at ${timeOfDay(run.startedAtMs)}, and ` +
      `the run of ${timeOfDay(skipped.dueMs)} was skipped`,
    command: `swarmd logs ${spec.Name}`,
  };
}

function missingDataFinding(view: StateView, { id, spec }: Service): Finding | null {
  const task = view
    .tasksOfService(id)
    .find(({ volumeNote, desiredState }) => volumeNote && isWanted(desiredState));
  if (task === undefined) return null;
  return {
    kind: "data",
    level: "urgent",
    text: `${spec.Name} may run without its data`,
    detail: task.volumeNote ?? "",
    command: "swarmd volume ls --all",
  };
}

/** Reports a database whose initialization failed, until a user deletes or accepts the data. */
function incompleteDatabase(view: StateView, { spec }: Service): Finding | null {
  const volume = failedInitOf(view, spec);
  if (volume === null) return null;
  return {
    kind: "data",
    level: "urgent",
    text: `${spec.Name} may have an incomplete database`,
    detail: failedInitText(view, spec, volume),
    command: `swarmd logs ${spec.Name}`,
  };
}

/**
 * Reports that a container was replaced after failed starts, until the next release. It is only a note,
 * because the service may work now.
 */
function replacedContainer(view: StateView, { id, spec }: Service): Finding | null {
  const tasks = view.tasksOfService(id).filter(task => isReplacedAndKept(view, task));
  const [first] = tasks.sort(compareByAge);
  if (first === undefined) return null;
  const command = `swarmd cp ${first.status.containerId.slice(0, SHORT_ID_CHARS)}:PATH .`;
  return {
    kind: "crash-loop",
    level: "note",
    text: `${spec.Name} got a new container after ${FAILED_STARTS_MAX} failed starts`,
    detail: `The old one stays until the next release. To get a file from it: ${command}`,
    command,
  };
}

/**
 * Reports a mount of the Docker socket. Compose projects are skipped: their programs expect an Engine
 * without swarm mode, and their plan already has a note.
 */
function dockerSocket({ spec }: Service): Finding | null {
  const { isCompose, mounts } = readService(spec);
  const binds = mounts.filter(({ Type }) => Type === "bind");
  const detail = socketAdvice(
    binds.map(({ Source = "", Target = "" }) => ({ source: Source, target: Target })),
  );
  if (isCompose || detail === null) return null;
  const command = `swarmd service inspect --pretty ${spec.Name}`;
  return { kind: "socket", level: "note", text: socketText(spec.Name), detail, command };
}
