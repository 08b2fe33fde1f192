import type { ClientDuplexStream } from "@grpc/grpc-js";
import { type Clock, sleep, type Timer } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_S } from "../../base/units.ts";
import type { AgentPort, LogSubscription } from "../../model/node/assignment.ts";
import type { NodeRole } from "../../model/state/rows.ts";
import type {
  DispatcherClient,
  ManagerMessage,
  NodeMessage,
  Welcome,
} from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import { type AnswerSource, Answers, noAnswers } from "./answers.ts";
import { AssignmentIntake } from "./assignment-intake.ts";
import { ClockCheck } from "./clock-check.ts";
import { LeaseCalls } from "./lease-calls.ts";
import { LogPublisher } from "./log-publisher.ts";
import { SessionTimers } from "./session-timers.ts";
import type { StatusOutbox } from "./status-outbox.ts";
import { StatusSender } from "./status-sender.ts";

/**
 * The manager counts as silent after `MAX_SILENT_BEATS` heartbeat intervals without a message. In large
 * clusters, where heartbeats are rare, that time is cut to `LONG_SILENCE_MS`, but never to fewer than
 * `MIN_SILENT_BEATS` intervals.
 */
const MAX_SILENT_BEATS = 3;
const MIN_SILENT_BEATS = 2;
const LONG_SILENCE_MS = 8_000;
const DESCRIBE_EVERY_MS = 20_000;
const ANSWER_WAIT_MS = 1_000;

type Stream = ClientDuplexStream<NodeMessage, ManagerMessage>;

export interface ManagerSessionOptions {
  readonly manager: string;
  /** The manager that relays the session, if any. */
  readonly via?: string | undefined;
  /** This node's cluster address, for display. */
  readonly addr: string;
  /** A random id of this daemon process, by which managers notice two hosts with the same identity. */
  readonly process: string;
  /** Time for the manager's first message. */
  readonly welcomeMs: number;
}

export interface ManagerSessionDeps {
  /** On a connection that only this session uses. */
  readonly client: DispatcherClient;
  readonly agent: AgentPort;
  readonly outbox: StatusOutbox;
  /** Answers the questions of managers to this node. If absent, it answers none. */
  readonly answer?: AnswerSource;
  /** Turns a gRPC failure into a SwarmError. */
  readonly toError: (error: unknown) => SwarmError;
  readonly onWelcome: () => void;
  /** The leader sent the managers' addresses, this node's role, and whether to renew its certificate. */
  readonly onManagers: (addrs: readonly string[], role: NodeRole | null, renew: boolean) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * One session with one manager: a gRPC stream that begins with the node's "hello" and the manager's
 * "welcome" or a redirect. It then carries assignments, statuses, heartbeats and requests. `SessionClient`
 * creates one for each attempt to connect.
 */
export class ManagerSession {
  readonly leases: LeaseCalls;
  readonly #options: ManagerSessionOptions;
  readonly #deps: ManagerSessionDeps;
  readonly #timers: SessionTimers;
  readonly #answers: Answers;
  readonly #logs: LogPublisher;
  readonly #statuses: StatusSender;
  readonly #assignments: AssignmentIntake;
  readonly #clocks: ClockCheck;
  readonly #ended = Promise.withResolvers<void>();
  #answered = Promise.withResolvers<void>();
  #stream: Stream | null = null;
  #silenceMs: number;
  #silence: Timer | null = null;
  #heartbeats: Timer | null = null;
  /** The description that the manager has. */
  #description = "";
  #isStopping = false;
  /** The leader's address, if the session has ended with a redirect to it. */
  redirectedTo: string | null = null;
  /** A message has arrived. */
  wasHeard = false;
  /** The session ended because the manager was silent. */
  wasSilent = false;
  /** The jitter for actions that all nodes would otherwise take at the same moment. */
  spreadMs = 0;

  constructor(options: ManagerSessionOptions, deps: ManagerSessionDeps) {
    this.#options = options;
    this.#silenceMs = options.welcomeMs;
    this.#deps = deps;
    const { agent, client, outbox, clock } = deps;
    this.#timers = new SessionTimers({ clock });
    this.#answers = new Answers(deps.answer ?? noAnswers, { clock });
    this.#logs = new LogPublisher({ agent, client, clock });
    this.#clocks = new ClockCheck(options, deps);
    this.leases = new LeaseCalls(deps);
    const write = (message: NodeMessage): void => void this.#stream?.write(message);
    this.#statuses = new StatusSender({ outbox, timers: this.#timers, clock, write });
    this.#assignments = new AssignmentIntake({
      agent,
      onProgrammed: sequence => this.#sayProgrammed(sequence),
      onBroken: error => this.#ended.reject(error),
    });
    this.#ended.promise.catch(() => undefined); // It may break before it is waited for.
  }

  /**
   * Runs until the manager or `end` ends the session, or the signal aborts. Rejects if it breaks.
   */
  async run(signal: AbortSignal): Promise<void> {
    const stream = this.#deps.client.session();
    this.#stream = stream;
    stream.on("data", (message: ManagerMessage) => this.#onMessage(message));
    stream.on("error", (error: Error) => this.#ended.reject(error));
    stream.on("end", () => this.#ended.resolve());
    const onAbort = (): void => this.#ended.resolve();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      // The connection opens in the background while the Engine is described.
      const descriptionJson = JSON.stringify(await this.#deps.agent.describe());
      this.#description = descriptionJson;
      this.#expectWithin(this.#silenceMs);
      const { addr, process, via } = this.#options;
      stream.write({ body: { $case: "hello", value: { descriptionJson, addr, process, via } } });
      await this.#ended.promise;
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#close();
      await this.#assignments.settle();
    }
  }

  /** Announces that the node leaves, then sends a heartbeat, whose reply confirms the announcement. */
  async sayLeaving(): Promise<void> {
    this.#stream?.write({ body: { $case: "leaving", value: {} } });
    await this.#beatAndWait({ restarts: false });
  }

  /** Resends the cached description with `isStopping`. It does not ask the Engine, which may have stopped. */
  sayStopping(): void {
    this.#isStopping = true;
    const descriptionJson = JSON.stringify({ ...JSON.parse(this.#description), isStopping: true });
    this.#stream?.write({ body: { $case: "description", value: { descriptionJson } } });
  }

  /** Announces that the daemon ends now and starts again soon. */
  async sayRestarting(): Promise<void> {
    await this.#beatAndWait({ restarts: true });
  }

  /** Sends a heartbeat, and waits a moment for the manager's reply. */
  async #beatAndWait({ restarts }: { readonly restarts: boolean }): Promise<void> {
    this.#answered = Promise.withResolvers();
    this.#sayHeartbeat(restarts);
    const waited = sleep(this.#deps.clock, ANSWER_WAIT_MS);
    await firstOf([this.#answered.promise, waited]);
  }

  /** Sends the description if it has changed. */
  describeNow(): Promise<void> {
    return this.#describe();
  }

  end(): void {
    this.#ended.resolve();
  }

  #close(): void {
    this.#timers.close();
    this.#statuses.stop();
    this.#logs.close();
    this.#answers.close();
    this.#stream?.cancel();
    this.#deps.client.close();
  }

  #onMessage(message: ManagerMessage): void {
    const body = message.body;
    if (body === undefined) return;
    this.wasHeard = true;
    this.#expectWithin(this.#silenceMs);
    switch (body.$case) {
      case "welcome":
        this.#welcomed(body.value);
        return;
      case "assignments":
        this.#assignments.take(body.value);
        return;
      case "statusAck":
        this.#deps.outbox.acknowledge(body.value.sequence);
        return;
      case "logSubscribe":
        this.#logs.start(JSON.parse(body.value.subscriptionJson) as LogSubscription);
        return;
      case "logUnsubscribe":
        this.#logs.stop(body.value.id);
        return;
      case "managers":
        this.#deps.onManagers(body.value.addrs, parseRole(body.value.role), body.value.renew);
        return;
      case "redirect":
        this.redirectedTo = body.value.leaderAddr || null;
        this.#ended.resolve();
        return;
      case "heartbeat":
        this.#answered.resolve();
        this.#clocks.compare(body.value.clockMs);
        return;
      case "ask":
        void this.#answers
          .to(body.value)
          .then(value => this.#stream?.write({ body: { $case: "answer", value } }));
        return;
    }
  }

  #expectWithin(ms: number): void {
    const { manager } = this.#options;
    this.#silence?.cancel();
    this.#silence = this.#timers.after("session-silence", ms, () => {
      this.wasSilent = true;
      this.#ended.reject(new SwarmError("unavailable", `manager ${manager} does not answer`));
    });
  }

  /**
   * The first welcome opens the session. Later welcomes only change the heartbeat interval and the
   * jitter.
   */
  #welcomed({ heartbeatMs, spreadMs }: Welcome): void {
    const isFirst = this.#heartbeats === null;
    this.spreadMs = spreadMs;
    const longMs = Math.min(heartbeatMs * MAX_SILENT_BEATS, LONG_SILENCE_MS);
    this.#silenceMs = Math.max(heartbeatMs * MIN_SILENT_BEATS, longMs);
    this.#expectWithin(this.#silenceMs);
    this.#statuses.setSpread(spreadMs);
    this.#heartbeats?.cancel();
    // A "routine" timer fires on a full second, so the heartbeats of all nodes arrive together and wake the
    // leader only once. In a large cluster, where `spreadMs` is not 0, such a burst would stall it.
    const timing = spreadMs === 0 && heartbeatMs % MS_PER_S === 0 ? "routine" : "exact";
    this.#heartbeats = this.#timers.every("heartbeat", heartbeatMs, () => this.#beat(), timing);
    if (!isFirst) return;
    this.#deps.onWelcome();
    this.#timers.every("describe", DESCRIBE_EVERY_MS, () => void this.#describe());
    this.#statuses.start();
  }

  #beat(): void {
    const sequence = this.#assignments.takeProgrammed();
    if (sequence !== null) this.#sayProgrammed(sequence);
    this.#sayHeartbeat();
  }

  #sayHeartbeat(restarts = false): void {
    const value = { clockMs: this.#deps.clock.nowMs(), ...(restarts && { restarts }) };
    this.#stream?.write({ body: { $case: "heartbeat", value } });
  }

  /** Tells the leader up to which assignments this node's kernel has the routes and rules. */
  #sayProgrammed(sequence: number): void {
    this.#stream?.write({ body: { $case: "programmed", value: { sequence } } });
  }

  async #describe(): Promise<void> {
    try {
      const descriptionJson = JSON.stringify(await this.#deps.agent.describe());
      if (descriptionJson === this.#description || this.#isStopping) return;
      this.#description = descriptionJson;
      this.#stream?.write({ body: { $case: "description", value: { descriptionJson } } });
    } catch (error) {
      this.#deps.logger.debug("the Engine did not describe itself", { error: errorMessage(error) });
    }
  }
}

function parseRole(text: string): NodeRole | null {
  return text === "manager" || text === "worker" ? text : null;
}
