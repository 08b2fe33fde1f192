import {
  type Decision,
  decide,
  isEndingGoal,
  laterGoal,
  type MachineInput,
  report,
} from "./task-machine.ts";

/**
 * A *companion* is a task that runs in the network namespace of another task, its *main task*, like a
 * sidecar. Its runner calls `decideCompanion` instead of `decide`.
 */

/** The main task of a companion, as its node sees it. */
export interface MainTask {
  readonly phase: /** Its container does not run yet, or is being restarted by somebody else. */
    | "waits"
    | "runs"
    /** It has ended, or will stop as soon as its companions have ended. */
    | "ends";
  /** The reason that the companion shows while it waits. */
  readonly waitsText: string;
}

/**
 * Returns the next step of a companion. It is that of any task, except that the companion's
 * container exists only while the container of the main task runs.
 *
 * @param hasStaleNetwork - whether the companion's container is in the network namespace of an earlier run
 * of the main task.
 */
export function decideCompanion(
  input: MachineInput,
  main: MainTask,
  hasStaleNetwork: boolean,
): Decision {
  const goal = main.phase === "ends" ? laterGoal(input.goal, "shutdown") : input.goal;
  // Do not report failed steps while the companion waits for its main task.
  const lastingError = main.phase === "waits" ? null : input.lastingError;
  const decision = decide({ ...input, goal, lastingError });
  const { kind } = decision.step;
  const mustWait = main.phase === "waits" && (kind === "create" || kind === "start");
  const isReported = input.status.err === main.waitsText;
  if (mustWait) {
    // The message about a lost Engine takes precedence in the status.
    const isKnown = isReported || input.engineLost;
    return isKnown
      ? { ...decision, step: { kind: "wait" } }
      : report(input, { err: main.waitsText });
  }
  // From here on, only a companion that should run and has nothing else to do is of interest.
  if (kind !== "wait" || isEndingGoal(goal)) return decision;
  // The wait is over, so its reason leaves the status.
  if (isReported && main.phase === "runs") return report(input, { err: "" });
  const { container, failure } = input;
  const hasStarted = container?.phase === "running" || container?.phase === "exited";
  // A restart moves the container into the main task's present network namespace.
  const mustRestart = hasStaleNetwork && main.phase === "runs" && hasStarted;
  if (!mustRestart) return decision;
  return { ...decision, step: { kind: "restart", afterBackoff: failure?.step === "restart" } };
}
