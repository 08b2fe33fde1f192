import { Backoff, type BackoffOptions } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage, isDiskFull, isSwarmError, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";
import type { AssignedTask, StatusReporter } from "../model/node/assignment.ts";
import { LISTENING_MAX } from "../model/node/node-report.ts";
import { mayHaveUnkeptVolumes } from "../model/service/image-volumes.ts";
import { creatorOf } from "../model/service/kept-containers.ts";
import { readService } from "../model/service/read-service.ts";
import { taskName } from "../model/service/task-context.ts";
import { closedPorts } from "../model/state/client-wait.ts";
import { byFamily } from "../model/state/overlay.ts";
import { isTerminal } from "../model/state/task-state.ts";
import { ContainerDamage } from "./container-damage.ts";
import type { CheckStatus } from "./core/check-tally.ts";
import { decideCompanion } from "./core/companion-machine.ts";
import {
  ABSENT_CONTAINER,
  type ContainerView,
  type FoundContainer,
} from "./core/container-view.ts";
import { laterStatus } from "./core/reconcile.ts";
import { mayCheckEarly, type PortWaiter, withAwaitedPorts } from "./core/start-up.ts";
import {
  type Decision,
  decide,
  isEndingGoal,
  laterGoal,
  type MachineInput,
  type StepFailure,
  type StepKind,
} from "./core/task-machine.ts";
import type { TaskWork } from "./core/task-work.ts";
import { EarlyHealth } from "./early-health.ts";
import type { ContainerEvent, ContainerRef, Executor, SiteTarget } from "./executor.ts";
import { createsDatabase, hasFailedInit } from "./first-start.ts";
import type { FormerWriters } from "./former-writers.ts";
import { GracefulStop, stopGraceMs } from "./graceful-stop.ts";
import type { LocalStore, TaskRecord } from "./local-store.ts";
import type { TaskLogSource } from "./logs/task-logs.ts";
import type { TaskNetworks } from "./networks.ts";
import type { Partner, TaskPairs } from "./pairs.ts";
import { PortWatch } from "./port-watch.ts";
import type { SharedContainers } from "./shared-containers.ts";
import { SiteGate } from "./site-gate.ts";
import type { StepSlots } from "./step-slots.ts";
import { TaskChecks } from "./task-checks.ts";
import { TaskHooks } from "./task-hooks.ts";
import type { VolumeGuard } from "./volume-guard.ts";

/** Shorter failures are not mentioned in the status. */
const REPORT_ERROR_AFTER_MS = 10_000;
/** Backoff before a failed step is retried. */
const STEP_BACKOFF: BackoffOptions = { baseMs: 200, maxMs: 10_000 };

export interface RunnerDeps {
  readonly executor: Executor;
  readonly store: LocalStore;
  readonly reporter: StatusReporter;
  readonly networks: TaskNetworks;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
  /** Limits how many steps of each kind run at once on this node. */
  readonly slots: StepSlots;
  readonly pairs: TaskPairs;
  /** Tasks that the managers have dropped, but whose containers may still write to their volumes. */
  readonly formerWriters: FormerWriters;
  readonly guard: Pick<VolumeGuard, "admit">;
  readonly shared: SharedContainers;
  /** Called after each change of status, because the container may need another name. */
  readonly onStateChange: (record: TaskRecord) => void;
  /**
   * What the container is made from. Throws `unavailable` if a secret or config may still arrive,
   * and another SwarmError if the task can never run.
   */
  readonly workOf: (assigned: AssignedTask) => TaskWork;
  /** Whether the Engine or the host ended the container. */
  readonly wasInterrupted: (container: ContainerView) => boolean;
}

/**
 * If a container exits after somebody else's signal, wait this long for what they meant: the Engine tells
 * only afterwards that it was a stop or a restart.
 */
export const RESTART_WINDOW_MS = 5_000;
/** Time for all nodes to stop sending connections to an unhealthy task. */
const UNHEALTHY_DRAIN_MS = 500;

/**
 * Runs one task. In a loop, it asks core/task-machine.ts for the next step, carries that out through the
 * executor, and waits for a change. Events, assignments and checks only record facts and call `poke`.
 * Steps never overlap, so a task never has two containers.
 *
 * A task may *adopt* the stopped container of its predecessor. A *companion* is a task that runs in the
 * network namespace of a *main task*, like a sidecar.
 */
export class TaskRunner implements Partner {
  readonly #deps: RunnerDeps;
  readonly #backoff: Backoff;
  readonly #checks: TaskChecks;
  readonly #listening: PortWatch;
  readonly #sites: SiteGate;
  readonly #hooks: TaskHooks;
  readonly #health: EarlyHealth;
  readonly #stop: GracefulStop;
  readonly #damageCheck: ContainerDamage;
  /** The Engine's error while the container is damaged. */
  #damage: string | undefined;
  #record: TaskRecord;
  /** The result of the last inspection. Null if the container must be inspected again. */
  #container: ContainerView | null;
  #failure: StepFailure | null = null;
  /** Since when steps have failed; null after a success. */
  #failingSinceMs: number | null = null;
  #pulled = false;
  #pullError: string | null = null;
  #isDiskFull = false;
  /** A warning that the container differs from the service's spec. Null if there is none. */
  #note: string | null = null;
  #engineLost = false;
  /** The Engine is lost, and the task certainly has no process. */
  #isDeadWithoutEngine = false;
  #pid = 0;
  /** Whether the container has started. Unlike `#container`, this stays known after an event. */
  #hasRun = false;
  /** This companion is still in the old network namespace of a main task that was restarted. */
  #hasStaleNetwork = false;
  /**
   * Counts events of the container. The result of an inspect is outdated if one arrived meanwhile.
   */
  #invalidations = 0;
  #changed: PromiseWithResolvers<void> = Promise.withResolvers();
  /** The backoff has ended, so the failed step may be retried. */
  #hasBackedOff = false;
  /** The last signal, stop or start of the container. Null after the runner's own signal or stop. */
  #lastEvent: "stopping" | "stopped" | "started" | null = null;
  /** The container was stopped by hand before this daemon began, perhaps before a reboot took its files. */
  #mayLackFiles: boolean;
  /** Cancels waits that are pointless for a task that must end. */
  #abortOnEnding = new AbortController();

  constructor(record: TaskRecord, container: ContainerView | null, deps: RunnerDeps) {
    this.#record = record;
    this.#container = container;
    this.#mayLackFiles = record.status.isStoppedByHand === true;
    this.#deps = deps;
    this.#backoff = new Backoff(STEP_BACKOFF, deps.rng);
    this.#damageCheck = new ContainerDamage(deps);
    const { executor, clock, rng, logger } = deps;
    this.#checks = new TaskChecks(readService(record.assigned.spec).checks, {
      clock,
      rng,
      onChange: () => this.poke(),
      ask: (pid, target, signal) => executor.ask(pid, target, signal),
    });
    this.#stop = new GracefulStop({
      executor,
      clock,
      onSignaled: signaledAtMs => void this.#save({ ...this.#record, signaledAtMs }),
    });
    this.#hooks = new TaskHooks(readService(record.assigned.spec).hooks, {
      executor,
      clock,
      onChange: () => this.poke(),
    });
    this.#health = new EarlyHealth({ executor, clock, logger, onChange: () => this.poke() });
    this.#sites = new SiteGate({ executor, clock, logger, onChange: () => this.poke() });
    this.#listening = new PortWatch(record.assigned.spec, {
      executor,
      clock,
      logger,
      waiter: () => this.#portWaiter(),
      onChange: () => this.poke(),
    });
  }

  get record(): TaskRecord {
    return this.#record;
  }

  /** Empty until the container exists. */
  get containerId(): string {
    return this.#container?.id || this.#record.status.containerId;
  }

  /** The task that has created its container. */
  get creatorId(): string {
    const { assigned, status } = this.#record;
    return creatorOf({ ...assigned.task, status });
  }

  get pid(): number {
    return this.#pid;
  }

  /** Where to request the task's sites; null without a process. The first network is the ingress network. */
  get siteTarget(): SiteTarget | null {
    const [first] = this.#record.assigned.task.networks;
    if (this.#pid === 0 || first === undefined) return null;
    return { pid: this.#pid, networkId: first.networkId, address: byFamily(first.addresses).addr };
  }

  get logSource(): TaskLogSource {
    const { state } = this.#record.status;
    const { containerId } = this;
    if (isTerminal(state)) return containerId === "" ? "none" : { containerId };
    const hasStarted = state === "running" || this.#hasRun;
    return hasStarted && containerId !== "" ? { containerId } : "pending";
  }

  /**
   * Applies a newer assignment. Reports the status again if the managers have an older one. The
   * caller saves the record.
   */
  update(assigned: AssignedTask): void {
    const { goal, status, assigned: before } = this.#record;
    this.#record = {
      ...this.#record,
      assigned,
      goal: laterGoal(goal, assigned.task.desiredState),
      status: laterStatus(status, assigned.task.status),
    };
    const known = assigned.task.status;
    // STORED(0.3): the status that a leader of an earlier release has stored lacks the ports.
    const lacksPorts = known.listening === undefined && Boolean(status.listening?.length);
    const lacksStop = !isTerminal(status.state) && known.isStoppedByHand !== status.isStoppedByHand;
    if (known.state !== status.state || lacksPorts || lacksStop) this.report();
    // Clients have begun to wait for this task's ports, so the polling must speed up.
    if (assigned.task.clientWait && !before.task.clientWait) this.#listening.readNow();
    this.#stop.observe(assigned);
    this.#hooks.observe(assigned);
    this.#goalChanged();
  }

  /** Stops the task, removes its container and forgets it. The caller saves the record. */
  drop(): void {
    this.#record = { ...this.#record, goal: "gone" };
    this.#deps.formerWriters.observe(this);
    this.#goalChanged();
  }

  #goalChanged(): void {
    if (isEndingGoal(this.#record.goal))
      this.#abortOnEnding.abort(new SwarmError("canceled", "ending"));
    this.poke();
  }

  report(): void {
    const { assigned, status, goal } = this.#record;
    if (goal === "gone") return;
    this.#deps.reporter.report({ taskId: assigned.task.id, status });
  }

  /** Handles an Engine event about the task's container. */
  onContainer({ kind }: ContainerEvent): void {
    const { status, stopReason } = this.#record;
    if (kind === "stopping" || kind === "stopped") {
      this.#lastEvent = stopReason === null ? kind : null;
      if (kind === "stopping" || stopReason !== null) return;
    }
    // The runner itself stops the container.
    if (kind === "disconnected" && stopReason !== null) return;
    if (kind === "started") this.#lastEvent = kind;
    // The runner itself started the container.
    if (kind === "started" && status.state === "starting" && !status.isStoppedByHand) return;
    this.invalidate();
  }

  /**
   * An Engine that shuts down stops its containers as a user does, but answers no inspection afterwards. So a
   * stop counts as a user's only if the same run of the Engine has confirmed the exit.
   */
  forgetStop(): void {
    if (this.#lastEvent === "stopped") this.#lastEvent = "stopping";
  }

  get #wasSignaled(): boolean {
    return this.#lastEvent === "stopping" || this.#lastEvent === "stopped";
  }

  /**
   * Time left to wait for somebody to restart the container, as `docker restart` does. No such command
   * outlasts the Engine.
   */
  #restartWaitMs(): number {
    const container = this.#container ?? ABSENT_CONTAINER;
    if (!this.#wasSignaled || container.phase !== "exited" || this.#deps.wasInterrupted(container))
      return 0;
    const sinceMs = this.#deps.clock.nowMs() - container.finishedAtMs;
    return sinceMs < 0 ? 0 : Math.max(0, RESTART_WINDOW_MS - sinceMs);
  }

  /** Waits for a change, for at most `limitMs`. 0 means no limit. */
  async #wait(limitMs: number): Promise<void> {
    const timer =
      limitMs === 0 ? null : this.#deps.clock.setTimer("task", limitMs, () => this.poke());
    await this.#changed.promise;
    timer?.cancel();
  }

  /** Makes the runner inspect the container again. */
  invalidate(): void {
    this.#invalidations += 1;
    this.#container = null;
    this.poke();
  }

  /**
   * Inspects the container again, because events may be missing. An ended container no longer
   * changes.
   */
  recheck(): void {
    if (!isTerminal(this.#record.status.state)) this.invalidate();
  }

  /**
   * Applies this task's entry in a list of all containers; undefined if its container was not in the list.
   */
  observe(found: FoundContainer | undefined): void {
    // In these two cases, the listing agrees with what is known.
    if (found === undefined && this.#container?.phase === "absent") return;
    if (found?.phase === this.#container?.phase && found?.id === this.#container?.id) return;
    // For an ended task, the phase and id are enough, which saves an inspection.
    if (found !== undefined && isTerminal(this.#record.status.state)) {
      this.#container = { ...ABSENT_CONTAINER, phase: found.phase, id: found.id };
      this.poke();
    } else this.invalidate();
  }

  /** True if the outage is long enough to be mentioned, false when the Engine is back. */
  setEngineLost(lost: boolean): void {
    this.#engineLost = lost;
    this.#isDeadWithoutEngine = false;
    this.poke();
  }

  /**
   * Checks without the Engine whether the process has exited, and reports that, so that the task gets no
   * more connections. Whether the task has ended too is decided later. This runs outside the loop of steps,
   * because a step may be waiting for the Engine.
   */
  async checkProcess(isEngineAway: boolean): Promise<void> {
    const { assigned, goal, status } = this.#record;
    const isServing = status.state === "running" && !status.hasExited && !isEndingGoal(goal);
    if (!isServing || assigned.task.networks.length === 0) return;
    // While the Engine works, its view is trusted.
    if (!isEngineAway && this.#container?.phase === "running") return;
    const hasEnded = await this.#deps.executor.hasEnded(status.pid, status.containerId);
    // If the status has changed meanwhile, the result is outdated.
    if (!hasEnded || status !== this.#record.status) return;
    // Drop the cached view, which still says "running" and would undo this report.
    this.invalidate();
    await this.#save({ ...this.#record, status: { ...status, hasExited: true } });
    this.report();
  }

  /**
   * While the Engine is lost, ends the task if it certainly has no process, so that another node can
   * replace it. `mayKeepContainers` says that the Engine may have `live-restore`.
   */
  async checkWithoutEngine(mayKeepContainers: boolean): Promise<void> {
    const { assigned, goal, status } = this.#record;
    const { state, pid, containerId } = status;
    // With `live-restore`, only the Engine knows whether a task that runs once has succeeded.
    if (mayKeepContainers && pid !== 0 && !isEndingGoal(goal) && runsOnce(assigned)) return;
    // A stop by hand outlasts the Engine.
    if (status.isStoppedByHand && !isEndingGoal(goal)) return;
    // A starting task without a pid may have a process: the Engine may have started it without answering.
    if (isTerminal(state) || (state === "starting" && pid === 0)) return;
    const hasEnded = pid === 0 || (await this.#deps.executor.hasEnded(pid, containerId));
    this.#isDeadWithoutEngine = hasEnded && this.#engineLost && status === this.#record.status;
    if (this.#isDeadWithoutEngine) this.poke();
  }

  /** Makes the runner decide again at once, even during a backoff. */
  poke(): void {
    this.#changed.resolve();
  }

  /** Runs until nothing of the task is left (returns true) or the signal aborts (false). */
  async run(signal: AbortSignal): Promise<boolean> {
    const onAbort = (): void => {
      this.#abortOnEnding.abort(signal.reason);
      this.poke();
    };
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      while (!signal.aborted) {
        if (await this.#decideAndAct(signal)) return true;
      }
      return false;
    } finally {
      this.#checks.follow(0);
      this.#listening.follow(0);
      this.#sites.follow(null, []);
      this.#hooks.abandon();
      this.#health.follow(null);
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Makes one decision and carries it out. Returns true if the task can be forgotten. */
  async #decideAndAct(signal: AbortSignal): Promise<boolean> {
    this.#changed = Promise.withResolvers();
    this.#followProcess();
    this.#deps.pairs.observe(this);
    this.#deps.formerWriters.observe(this);
    const listening = this.#unreportedPorts();
    if (listening !== null) {
      // Keep the timestamp, because users read it as the time since which the task runs.
      await this.#save({ ...this.#record, status: { ...this.#record.status, listening } });
      this.report();
      return false;
    }
    // Read once: the decision to wait and the time of the wait must agree.
    const restartMs = this.#restartWaitMs();
    const { status, stopReason, step } = this.#decide(restartMs > 0);
    if (status !== null) {
      const { failure: hookFailure } = this.#hooks;
      const stamped = {
        ...status,
        ...(hookFailure !== null && { hookFailure }),
        timestampMs: this.#deps.clock.nowMs(),
      };
      // A database that fails during its first start may leave its volume half initialized.
      const failedInit =
        stamped.exitCode !== 0 && (await hasFailedInit(this.#record, stamped, this.#deps, signal));
      await this.#save({
        ...this.#record,
        status: failedInit ? { ...stamped, hasFailedInit: true } : stamped,
      });
      this.report();
      this.#deps.onStateChange(this.#record);
      if (isTerminal(stamped.state)) await this.#removeFiles();
    }
    if (stopReason !== null && stopReason !== this.#record.stopReason) {
      await this.#save({ ...this.#record, stopReason });
    }
    if (step.kind === "forget") return true;
    if (step.kind === "again") return false;
    // Each wait ends this call, because the next decision may differ. There are three: for a change, for
    // the rest of a grace period whose stop signal was already sent, and for the backoff after a failed
    // step. Only without any of them does the step run.
    const hasBackedOff = this.#hasBackedOff;
    this.#hasBackedOff = false;
    const graceMs = step.kind === "stop" ? this.#stop.leftMs(this.#record) : 0;
    if (step.kind === "wait")
      await this.#wait(isTerminal(this.#record.status.state) ? 0 : restartMs);
    else if (graceMs > 0) await this.#wait(graceMs);
    else if (step.afterBackoff && !hasBackedOff) await this.#waitForBackoff();
    else await this.#perform(step.kind, signal);
    return false;
  }

  /** The ports on which the task listens. Null if its status already has them, or if it has ended. */
  #unreportedPorts(): readonly number[] | null {
    const { state, listening = [] } = this.#record.status;
    const ports = this.#listening.ports?.slice(0, LISTENING_MAX) ?? listening;
    // A program that ends closes its ports, but its successor must know which ones to open.
    const mayBeEnding = this.#wasSignaled || this.#container?.phase !== "running";
    if (mayBeEnding && ports.length < listening.length) return null;
    return !isTerminal(state) && !deepEqual(ports, listening) ? ports : null;
  }

  #portWaiter(): PortWaiter {
    const { assigned, status } = this.#record;
    if (closedPorts(assigned.task.clientWait, this.#listening.ports).length > 0) return "clients";
    // Also without former ports, because the next task gets those that this one has when it is healthy.
    const hasDependents = assigned.formerPorts !== undefined && status.state === "starting";
    return hasDependents || this.#awaitedPorts().length > 0 ? "start" : "nobody";
  }

  /** The ports that must open before the task is ready. None once it runs: it may then close them. */
  #awaitedPorts(): readonly number[] {
    const { assigned, status } = this.#record;
    if (status.state === "running") return [];
    return this.#listening.stillAwaited(assigned.task.awaitedPorts ?? []);
  }

  #decide(awaitsRestart: boolean): Decision {
    const main = this.#deps.pairs.mainOf(this.#record);
    const input = this.#input(awaitsRestart);
    return main === null ? decide(input) : decideCompanion(input, main, this.#hasStaleNetwork);
  }

  /**
   * Points the checks, hooks and port watch at the current process, or stops them if the task is
   * stopping.
   */
  #followProcess(): void {
    const { assigned, goal, status, stopReason } = this.#record;
    const container = this.#health.applyTo(this.#container);
    if (container !== null) this.#pid = container.phase === "running" ? container.pid : 0;
    const isStopping = isEndingGoal(goal) || stopReason !== null;
    this.#listening.follow(isStopping ? 0 : this.#pid);
    // The pid is reported only after `post_start`, so a restarted daemon can tell whether the hook has run.
    if (isStopping || isTerminal(status.state)) this.#hooks.abandon();
    else if (container?.phase === "running" && status.pid === 0) this.#hooks.started(container.id);
    const checksHealthEarly =
      !isStopping && status.state === "starting" && readService(assigned.spec).checksHealthEarly;
    if (!checksHealthEarly || !mayCheckEarly(assigned.formerPorts, this.#listening.ports))
      this.#health.follow(null);
    else if (container !== null) this.#health.follow(container, assigned.formerPorts !== undefined);
    if (isStopping) this.#checks.follow(0);
    else if (container?.phase === "running") {
      this.#checks.follow(container.pid, reportedPhase(status, container.pid));
      // Suspend the checks during a pause. They keep their last results.
      if (container.isPaused) this.#checks.follow(0);
    } else if (container !== null) this.#checks.follow(0);
    // Request the sites only after the task's own checks have passed.
    const isDue = !isStopping && container?.health !== "starting" && this.#ownChecks().isReady;
    const { awaitedAnswers = [] } = this.#record.assigned.task;
    this.#sites.follow(
      isDue ? this.siteTarget : null,
      status.state === "running" ? [] : awaitedAnswers,
    );
  }

  #ownChecks(): CheckStatus {
    return withAwaitedPorts(this.#checks.status, this.#awaitedPorts(), this.#listening.ports);
  }

  /** Removes the secrets and configs of an ended task. Its container stays for its log. */
  async #removeFiles(): Promise<void> {
    const { executor, shared, logger } = this.#deps;
    const { id, adopts } = this.#record.assigned.task;
    const isOwn = (taskId: string): boolean => taskId === id || taskId === adopts?.creatorId;
    try {
      await executor.removeFiles(taskId => !isOwn(taskId) || shared.needsFiles(taskId));
    } catch (error) {
      // The next audit tries again.
      logger.warn("cannot remove the files of a task", { error: errorMessage(error) });
    }
  }

  #input(awaitsRestart: boolean): MachineInput {
    const { assigned, goal, status, stopReason } = this.#record;
    // An ended task leaves its container alone if another task is in charge of it.
    const container = this.#deps.shared.hasPassedOn(this)
      ? ABSENT_CONTAINER
      : this.#health.applyTo(this.#container);
    return {
      goal,
      awaitsDropped: !isEndingGoal(goal) && this.#deps.formerWriters.holds(this),
      status,
      container,
      addresses: assigned.task.networks
        .map(({ addresses }) => byFamily(addresses).addr)
        .filter(addr => addr !== ""),
      checks: this.#sites.applyTo(this.#ownChecks()),
      isInHook: this.#hooks.isRunning,
      failedHook: assigned.mustPassHooks ? this.#hooks.failure : null,
      keepsUnhealthy: readService(assigned.spec).keepsUnhealthy,
      stopReason,
      failure: this.#failure,
      lastingError: this.#lastingError(),
      pulled: this.#pulled,
      pullError: this.#pullError,
      isDiskFull: this.#isDiskFull,
      note: this.#note,
      awaitsRestart,
      lastEvent: readService(assigned.spec).keepsContainer ? this.#lastEvent : null,
      needsGate: assigned.task.standbyVolumes !== undefined,
      interrupted: container !== null && this.#deps.wasInterrupted(container),
      engineLost: this.#engineLost,
      isDeadWithoutEngine: this.#isDeadWithoutEngine,
      damage: this.#damage,
    };
  }

  /** Saves the record and only logs a failure. After a restart, the state can be read from the container. */
  async #save(record: TaskRecord): Promise<void> {
    this.#record = record;
    try {
      await this.#deps.store.save([record], []);
    } catch (error) {
      this.#deps.logger.error("cannot save the state of a task", { error: errorMessage(error) });
    }
  }

  /** Waits until the backoff has ended or something changes. */
  async #waitForBackoff(): Promise<void> {
    const delayMs = this.#backoff.nextMs();
    const timer = this.#deps.clock.setTimer("step backoff", delayMs, () => this.poke());
    await this.#changed.promise;
    timer.cancel();
    this.#hasBackedOff = true;
  }

  async #perform(kind: StepKind, signal: AbortSignal): Promise<void> {
    const startedMs = this.#deps.clock.monoMs();
    // Pulls, and starts that still wait for a slot, are cancelled when the task must end. A request
    // that creates or starts a container is never cancelled once it is sent, because its outcome would
    // be unknown.
    const stepSignal = UNCANCELLED_STEPS.has(kind) ? signal : this.#abortOnEnding.signal;
    let isPastCancelling = false;
    try {
      await this.#deps.slots[kind].use(stepSignal, () => {
        isPastCancelling = kind !== "pull";
        return this.#execute(kind, kind === "pull" ? stepSignal : signal);
      });
    } catch (error) {
      const wasCancelled = stepSignal.aborted && !isPastCancelling;
      if (!wasCancelled) this.#failed(kind, error);
      return;
    }
    const durationMs = Math.round(this.#deps.clock.monoMs() - startedMs);
    this.#deps.logger.debug("task step done", { step: kind, durationMs });
    // The inspection after a failed step is not a success of that step.
    if (kind !== "inspect" || this.#failure?.step === "inspect") {
      this.#backoff.reset();
      this.#failure = null;
      this.#failingSinceMs = null;
    }
  }

  /** The last error if steps have been failing for `REPORT_ERROR_AFTER_MS`, else null. */
  #lastingError(): string | null {
    const nowMs = this.#deps.clock.monoMs();
    const isLong = nowMs - (this.#failingSinceMs ?? nowMs) >= REPORT_ERROR_AFTER_MS;
    return isLong ? this.#failure?.message || null : null;
  }

  /**
   * Before a stop, waits for open connections to end. That is useful only once other nodes send no new
   * ones: if the task is to end, or is reported as unhealthy or disconnected.
   */
  async #drainConnections(signal: AbortSignal): Promise<void> {
    const { networks, clock } = this.#deps;
    const { assigned, goal, stopReason } = this.#record;
    if (!isEndingGoal(goal)) {
      const isUnfit = stopReason === "unhealthy" || stopReason === "disconnected";
      if (!isUnfit || assigned.task.networks.length === 0) return;
      // The other nodes learn from the status that the task is unhealthy. They do not confirm it,
      // so this waits for a moment.
      await sleep(clock, UNHEALTHY_DRAIN_MS, signal);
    }
    await networks.quiesce(assigned, signal);
  }

  #execute(kind: StepKind, signal: AbortSignal): Promise<void> {
    const { executor } = this.#deps;
    const id = this.containerId;
    const { assigned } = this.#record;
    const steps: Readonly<Record<StepKind, () => Promise<void>>> = {
      inspect: () => this.#inspect(signal),
      pull: () => this.#pull(signal),
      create: () => this.#create(signal),
      start: () => this.#startContainer(signal),
      restart: async () => {
        const work = this.#deps.workOf(assigned);
        await executor.stop(id, stopGraceMs(assigned), signal);
        await executor.start(id, work, signal);
        this.#forgetContainerState();
      },
      stop: async () => {
        await this.#drainConnections(signal);
        if (this.#record.signaledAtMs === undefined)
          await this.#hooks.beforeStop(id, assigned, signal);
        await this.#deps.pairs.endCompanions(assigned.task, signal);
        await this.#stop.run(id, this.#record, signal);
        this.#forgetContainerState();
      },
      kill: () => executor.kill(id, signal).then(this.#forgetContainerState),
      remove: async () => {
        // Anonymous volumes stay if they may have data that the next container does not get.
        const keepsVolumes = mayHaveUnkeptVolumes(assigned.spec);
        await executor.remove(id, assigned.task.id, signal, keepsVolumes);
        this.#container = ABSENT_CONTAINER;
      },
    };
    return steps[kind]();
  }

  readonly #forgetContainerState = (): void => {
    this.#container = null;
  };

  async #startContainer(signal: AbortSignal): Promise<void> {
    const { executor, networks, guard } = this.#deps;
    const { assigned } = this.#record;
    await guard.admit(assigned, signal);
    if (await createsDatabase(this.#record, this.#deps, signal))
      await this.#save({ ...this.#record, firstStartAtMs: this.#deps.clock.nowMs() });
    // False if the daemon was killed before it saved the task's addresses. The start is then likely to
    // fail.
    const knowsAddresses = networks.knowsAddresses(assigned);
    try {
      await executor.start(this.containerId, this.#deps.workOf(assigned), signal);
    } catch (error) {
      if (knowsAddresses) throw error;
      // The task is not at fault, and must not fail its update. The next session brings the addresses.
      throw new SwarmError("unavailable", errorMessage(error), {}, error);
    }
    this.#forgetContainerState();
  }

  async #inspect(signal: AbortSignal): Promise<void> {
    const invalidations = this.#invalidations;
    const view = this.#withoutEarlierRun(await this.#readContainer(signal));
    this.#hasRun ||= view.phase === "running" || view.phase === "exited";
    const { assigned, status, goal } = this.#record;
    // A new pid: the container was started by this daemon, by one that was then killed, or by somebody
    // else.
    const isNew = view.phase === "running" && view.pid !== status.pid;
    const isWanted = !isEndingGoal(goal) && !isTerminal(status.state);
    if (isNew && isWanted) await this.#deps.networks.started(assigned);
    if (this.#mayLackFiles && isWanted && view.phase === "exited")
      await this.#deps.executor.prepareStart(view.id, this.#deps.workOf(assigned), signal);
    this.#mayLackFiles = false;
    // A companion in an old namespace is stopped and started again. If only the stop has succeeded, the
    // flag must stay set, or the exit would count as the end of the task.
    if (view.phase !== "exited") this.#hasStaleNetwork = await this.#isInOldNamespace(view, signal);
    this.#container = invalidations === this.#invalidations ? view : null;
  }

  /** Shows an adopted container as "created" until this task has started it, to hide its earlier exit. */
  #withoutEarlierRun(view: ContainerView): ContainerView {
    const isEarlier =
      view.phase === "exited" && view.finishedAtMs === this.#record.adoption?.finishedAtMs;
    return isEarlier ? { ...ABSENT_CONTAINER, phase: "created", id: view.id } : view;
  }

  /** Inspects the container. For a damaged container, only the id and phase are known. */
  async #readContainer(signal: AbortSignal): Promise<ContainerView> {
    const ref = this.#ref();
    try {
      const view = await this.#deps.executor.inspect(ref, signal);
      this.#damageCheck.reset();
      if (view.phase !== "absent") this.#damage = undefined;
      return view;
    } catch (error) {
      const { goal, status, stopReason } = this.#record;
      const mustStop = isEndingGoal(goal) || isTerminal(status.state) || stopReason !== null;
      const found = await this.#damageCheck.find(error, { ...ref, mustStop }, signal);
      if (found === undefined) throw error;
      this.#damage = errorMessage(error);
      this.#deps.logger.warn("a container is damaged", { error: this.#damage });
      return { ...ABSENT_CONTAINER, id: found.id, phase: found.phase, pid: status.pid };
    }
  }

  async #isInOldNamespace({ phase, pid }: ContainerView, signal: AbortSignal): Promise<boolean> {
    const main = this.#deps.pairs.runningMainOf(this.#record.assigned.task);
    if (main === undefined || phase !== "running") return false;
    return !(await this.#deps.executor.sharesNetwork(pid, main.pid, signal));
  }

  #ref(): ContainerRef {
    const { assigned, status } = this.#record;
    const { containerId } = status;
    return { taskId: this.creatorId, name: taskName(assigned.task), containerId };
  }

  async #pull(signal: AbortSignal): Promise<void> {
    this.#pulled = true;
    try {
      await this.#deps.executor.pull(this.#deps.workOf(this.#record.assigned), signal);
    } catch (error) {
      if (signal.aborted) throw error;
      // The Engine or the managers did not answer, or not in time. That says nothing about the image.
      if (isSwarmError(error, "unavailable") || isSwarmError(error, "deadline_exceeded")) {
        this.#pulled = false;
        throw error;
      }
      // An image that no registry has could not be fetched from the managers.
      if (isSwarmError(error) && error.details["isRequired"] === true) throw error;
      // The image may be on this node. If it is not, `create` fails.
      this.#pullError = errorMessage(error) || null;
      this.#isDiskFull ||= isDiskFull(error);
    }
  }

  async #create(signal: AbortSignal): Promise<void> {
    const work = this.#deps.workOf(this.#record.assigned);
    const {
      id,
      existed,
      finishedAtMs,
      note = null,
    } = await this.#deps.executor.create(work, signal);
    this.#note = note;
    // Forget an earlier adoption. `finishedAtMs` is set only if this call has adopted a container.
    const { adoption: _earlier, ...record } = this.#record;
    this.#record = record;
    if (finishedAtMs !== undefined) {
      // Save the id now: the adopted container still has its predecessor's name.
      const status = { ...record.status, containerId: id };
      const adoption = { atMs: this.#deps.clock.nowMs(), finishedAtMs };
      await this.#save({ ...record, status, adoption });
    }
    this.#container = existed ? null : { ...ABSENT_CONTAINER, phase: "created", id };
  }

  #failed(kind: StepKind, error: unknown): void {
    const failure: StepFailure = {
      step: kind,
      kind: failureKind(kind, error),
      message: errorMessage(error),
    };
    this.#failure = failure;
    this.#isDiskFull ||= isDiskFull(error);
    this.#failingSinceMs ??= this.#deps.clock.monoMs();
    // The failed step may have changed the container, so it is inspected again.
    if (failure.kind !== "missingImage") this.#container = null;
    this.#deps.logger.info("task step failed", { ...this.#failure });
  }
}

/** Steps that are not cancelled when the task must end. */
const UNCANCELLED_STEPS: ReadonlySet<StepKind> = new Set(["inspect", "stop", "kill", "remove"]);

function failureKind(kind: StepKind, error: unknown): StepFailure["kind"] {
  if (kind === "inspect" || isSwarmError(error, "unavailable")) return "temporary";
  if (isSwarmError(error, "canceled")) return "temporary";
  if (isSwarmError(error, "deadline_exceeded")) return kind === "stop" ? "timeout" : "temporary";
  if (!isSwarmError(error, "not_found")) return "permanent";
  if (error.details["missing"] === "image") return "missingImage";
  return error.details["missing"] === "container" ? "temporary" : "permanent";
}

function runsOnce({ spec }: AssignedTask): boolean {
  const { isJob, schedule, restart } = readService(spec);
  return isJob || schedule !== null || restart.condition !== "any";
}

/** How far the process with this pid had come according to the task's status. */
function reportedPhase(status: TaskRecord["status"], pid: number): "new" | "started" | "ready" {
  if (status.state !== "running" || status.pid !== pid) return "new";
  return status.health === undefined ? "ready" : "started";
}
