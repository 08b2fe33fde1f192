import type { TaskView } from "../../control/views.ts";
import { GENERIC_RESOURCE } from "../../model/api/api-shapes.ts";
import { readTaskStatus } from "../../model/node/node-report.ts";
import { asGoJson, portDto, taskSpecDto } from "../../model/service/spec-json.ts";
import { type Network, type Task, type TaskStatus, taskError } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal } from "../../model/state/task-state.ts";
import { SPARE_MESSAGE } from "../../model/text/spare-task.ts";
import { metaDto, optional, timeText } from "./common.ts";
import { networkObjectDto } from "./network.ts";

/** Docker's `Task`. */
export function taskDto(view: TaskView): object {
  const { task, spec, siteProblem = "" } = view;
  const err = [taskError(task), siteProblem].filter(text => text !== "").join("; ");
  const isSpare = task.isSpare === true && task.status.state === "running";
  const status = { ...task.status, err, ...(isSpare && { message: SPARE_MESSAGE }) };
  return {
    // A task that was taken over from swarm mode ran before its row was created. Clients sort by
    // `CreatedAt`, so show the earlier time.
    ...metaDto({
      ...task,
      createdAtMs: Math.min(task.createdAtMs, task.runningSinceMs || task.createdAtMs),
    }),
    Labels: {},
    Spec: taskSpecDto(spec ?? {}),
    ...optional("ServiceID", task.serviceId),
    ...optional("Slot", task.slot),
    ...optional("NodeID", task.nodeId),
    ...optional(
      "AssignedGenericResources",
      task.assignedGeneric.map(resource => asGoJson(GENERIC_RESOURCE, resource)),
    ),
    Status: statusDto(readTaskStatus(status.state, status)),
    DesiredState: task.desiredState,
    ...optional("NetworksAttachments", attachmentsDto(task, view.networks)),
    ...(view.job ? { JobIteration: optional("Index", task.jobIteration) } : {}),
  };
}

function statusDto(reported: TaskStatus): object {
  const status = reported.isStoppedByHand ? asStopped(reported) : reported;
  return {
    Timestamp: timeText(status.timestampMs),
    State: status.state,
    ...optional("Message", status.message),
    ...optional("Err", status.err),
    ...optional("Health", status.health ?? ""),
    ...containerStatusDto(status),
    PortStatus: optional("Ports", status.ports.map(portDto)),
  };
}

/** Clients know no task that goes on without a process, so they see the state of its container. */
function asStopped({ health: _notReady, ...status }: TaskStatus): TaskStatus {
  return isTerminal(status.state) ? status : { ...status, state: "shutdown", pid: 0 };
}

/** The field `ContainerStatus`. Absent until the task has a container or has reached `starting`. */
function containerStatusDto(status: TaskStatus): object {
  const hasContainer = status.containerId !== "";
  const hasExitCode = isTerminal(status.state) && status.exitCode !== 0;
  const isStartingOrLater = compareTaskStates(status.state, "starting") >= 0;
  if (!(hasContainer || hasExitCode || isStartingOrLater)) return {};
  return {
    ContainerStatus: {
      ContainerID: status.containerId,
      PID: status.pid,
      ExitCode: status.exitCode,
    },
  };
}

function attachmentsDto(task: Task, networks: Readonly<Record<string, Network>>): object[] {
  return task.networks.flatMap(attachment => {
    const network = networks[attachment.networkId];
    if (network === undefined) return [];
    return {
      Network: networkObjectDto(network),
      Addresses: attachment.addresses,
    };
  });
}
