import assert from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import type { TaskStatus } from "../../../src/model/state/rows.ts";
import {
  isTerminal,
  TASK_STATES,
  taskStateOrder,
  UNHEALTHY_TEXT,
} from "../../../src/model/state/task-state.ts";
import type { CheckStatus } from "../../../src/worker/core/check-tally.ts";
import { decideCompanion, type MainTask } from "../../../src/worker/core/companion-machine.ts";
import { ABSENT_CONTAINER, type ContainerView } from "../../../src/worker/core/container-view.ts";
import {
  type Decision,
  decide,
  ENGINE_LOST_TEXT,
  type Goal,
  laterGoal,
  type MachineInput,
  type StepFailure,
  type StepKind,
} from "../../../src/worker/core/task-machine.ts";
import { assertProperty } from "../../support/properties.ts";

const STATUS: TaskStatus = {
  state: "assigned",
  timestampMs: 1,
  message: "",
  err: "",
  containerId: "",
  pid: 7,
  exitCode: 0,
  ports: [],
};

const UNKNOWN = "the state of its container is unknown: ";
const WAITS_TEXT = "waits for app.1 to run";

const CREATED: ContainerView = { ...ABSENT_CONTAINER, phase: "created", id: "c1" };
const RUNNING: ContainerView = { ...CREATED, phase: "running", pid: 7 };
const EXITED: ContainerView = { ...CREATED, phase: "exited", finishedAtMs: 5 };
const REMOVING: ContainerView = { ...CREATED, phase: "removing" };

const READY: CheckStatus = { isReady: true, isLive: true, why: null };
const WAITING: CheckStatus = { ...READY, isReady: false, why: "swarmd.ready tcp://:1: refused" };
const DEAD: CheckStatus = { isReady: false, isLive: false, why: "swarmd.live tcp://:1: refused" };

interface Given {
  readonly goal?: Goal;
  readonly state?: TaskStatus["state"];
  readonly err?: string;
  readonly container?: ContainerView | null;
  readonly failure?: StepFailure;
  readonly more?: Partial<MachineInput>;
}

function given(g: Given): MachineInput {
  return {
    goal: g.goal ?? "running",
    status: { ...STATUS, state: g.state ?? "assigned", err: g.err ?? "" },
    container: g.container === undefined ? ABSENT_CONTAINER : g.container,
    addresses: [],
    checks: READY,
    stopReason: null,
    failure: g.failure ?? null,
    lastingError: null,
    pulled: true,
    pullError: null,
    note: null,
    interrupted: false,
    awaitsRestart: false,
    engineLost: false,
    ...g.more,
  };
}

/** Returns a decision as a line: `step`, `step*` (after a pause), or `-> state: message | err`. */
function show({ status, stopReason, step }: Decision): string {
  const pause = "afterBackoff" in step && step.afterBackoff ? "*" : "";
  const reason = stopReason === null ? "" : ` (${stopReason})`;
  if (status === null) return `${step.kind}${pause}${reason}`;
  const err = status.err === "" ? "" : ` | ${status.err}`;
  return `-> ${status.state}: ${status.message}${err}`;
}

function failed(step: StepKind, kind: StepFailure["kind"], message = "boom"): StepFailure {
  return { step, kind, message };
}

t.test("a task says that it waits for a dropped one with its volume", async t => {
  const message = "waits for the stop of a task that was given up, and has its volume";
  const held = given({ state: "ready", container: CREATED, more: { awaitsDropped: true } });
  t.equal(show(decide(held)), `-> ready: ${message}`);
  t.equal(show(decide({ ...held, goal: "ready" })), "wait", "until then, the leader tells why");
  const reported = { ...held, status: { ...held.status, message } };
  t.equal(show(decide(reported)), "wait");
  t.equal(show(decide({ ...reported, awaitsDropped: false })), "-> starting: starting");
});

t.test("a paused container is not replaced, and is watched until its next check", async t => {
  const unsure: ContainerView = { ...RUNNING, health: "unsure" };
  for (const state of ["starting", "running"] as const) {
    t.equal(show(decide(given({ state, container: { ...unsure, isPaused: true } }))), "wait");
    t.equal(show(decide(given({ state, container: unsure }))), "inspect*");
  }
});

t.test("an unhealthy container of a compose project keeps running, and is not ready", async t => {
  const container: ContainerView = { ...RUNNING, health: "unhealthy" };
  for (const state of ["starting", "running"] as const) {
    t.match(decide(given({ state, container, more: { keepsUnhealthy: true } })), {
      stopReason: null,
      status: { state, health: "notReady", err: /its health check fails/ },
    });
  }
});

t.test("each situation has a step", async t => {
  const table: readonly (readonly [string, Given, string])[] = [
    ["new", {}, "-> accepted: accepted"],
    ["accepted", { state: "accepted" }, "-> preparing: preparing"],
    ["preparing", { state: "preparing", more: { pulled: false } }, "pull"],
    ["preparing, the image is current", { state: "preparing" }, "create"],
    ["preparing, container unknown", { state: "preparing", container: null }, "inspect"],
    [
      "create failed for now",
      { state: "preparing", failure: failed("create", "temporary") },
      "create*",
    ],
    [
      "create fails for some time",
      {
        state: "preparing",
        failure: failed("create", "temporary"),
        more: { lastingError: "boom" },
      },
      "-> preparing:  | boom",
    ],
    [
      "runs, and its Engine answers late",
      {
        state: "running",
        container: null,
        failure: failed("inspect", "temporary"),
        more: { lastingError: "boom" },
      },
      `-> running:  | ${UNKNOWN}boom`,
    ],
    ["create timed out", { state: "preparing", failure: failed("create", "timeout") }, "create*"],
    [
      "create refused",
      { state: "preparing", failure: failed("create", "permanent") },
      "-> rejected:  | boom",
    ],
    [
      "pull failed for now",
      { state: "preparing", failure: failed("pull", "temporary"), more: { pulled: false } },
      "pull*",
    ],
    [
      "created from an image that may be old",
      { state: "preparing", container: CREATED, more: { pullError: "registry is down" } },
      "-> ready: prepared from the local image: registry is down",
    ],
    [
      "image missing after a pull",
      {
        state: "preparing",
        failure: failed("create", "missingImage", "No such image: nope:latest"),
      },
      "-> rejected:  | No such image: nope:latest",
    ],
    [
      "image missing after a pull that failed",
      {
        state: "preparing",
        failure: failed("create", "missingImage", "No such image: nope:latest"),
        more: { pullError: "registry is down" },
      },
      "-> rejected:  | No such image: nope:latest (registry is down)",
    ],
    ["created", { state: "preparing", container: CREATED }, "-> ready: prepared"],
    [
      "runs, though not as asked",
      { state: "starting", container: RUNNING, more: { note: "volume v keeps its options" } },
      "-> running: started | volume v keeps its options",
    ],
    [
      "runs, and is not ready",
      { state: "starting", container: RUNNING, more: { checks: WAITING } },
      "-> starting:  | not ready: swarmd.ready tcp://:1: refused",
    ],
    [
      "is not ready still",
      {
        state: "starting",
        err: `not ready: ${WAITING.why}`,
        container: RUNNING,
        more: { checks: WAITING },
      },
      "wait",
    ],
    [
      "is ready",
      { state: "starting", err: `not ready: ${WAITING.why}`, container: RUNNING },
      "-> running: started",
    ],
    [
      "fails its start-up check",
      { state: "starting", container: RUNNING, more: { checks: DEAD } },
      "stop (unhealthy)",
    ],
    [
      "fails its live check",
      { state: "running", container: RUNNING, more: { checks: DEAD } },
      `-> running:  | ${UNHEALTHY_TEXT}`,
    ],
    [
      "runs, and is not ready any more",
      { state: "running", container: RUNNING, more: { checks: WAITING } },
      `-> running:  | not ready: ${WAITING.why}`,
    ],
    [
      "waits for a check while the Engine is away",
      {
        state: "starting",
        err: ENGINE_LOST_TEXT,
        container: RUNNING,
        more: { checks: WAITING, engineLost: true },
      },
      "wait",
    ],
    [
      "was stopped for its live check",
      { state: "running", container: EXITED, more: { checks: DEAD, stopReason: "unhealthy" } },
      `-> failed:  | ${DEAD.why}`,
    ],
    ["adopted while it ran", { state: "preparing", container: RUNNING }, "-> ready: prepared"],
    [
      "old container being removed",
      { state: "preparing", container: REMOVING },
      `-> preparing:  | ${UNKNOWN}the Docker Engine is removing it`,
    ],
    ["held", { state: "ready", goal: "ready", container: CREATED }, "wait"],
    [
      "held, unknown after a restart",
      { state: "ready", goal: "ready", container: null },
      "inspect",
    ],
    ["held, and lost", { state: "ready", goal: "ready" }, "create"],
    ["released, and lost", { state: "ready" }, "create"],
    ["released", { state: "ready", container: CREATED }, "-> starting: starting"],
    ["starting", { state: "starting", container: CREATED }, "start"],
    [
      "start failed for now",
      { state: "starting", container: CREATED, failure: failed("start", "temporary") },
      "start*",
    ],
    [
      "start refused",
      { state: "starting", container: CREATED, failure: failed("start", "permanent") },
      "-> failed:  | starting container failed: boom",
    ],
    ["started", { state: "starting", container: RUNNING }, "-> running: started"],
    [
      "health not known yet",
      { state: "starting", container: { ...RUNNING, health: "starting" } },
      "wait",
    ],
    [
      "healthy",
      { state: "starting", container: { ...RUNNING, health: "healthy" } },
      "-> running: started",
    ],
    [
      "never healthy",
      { state: "starting", container: { ...RUNNING, health: "unhealthy" } },
      "stop (unhealthy)",
    ],
    ["running", { state: "running", container: RUNNING }, "wait"],
    ["running, unknown", { state: "running", container: null }, "inspect"],
    [
      "turned unhealthy",
      { state: "running", container: { ...RUNNING, health: "unhealthy" } },
      `-> running:  | ${UNHEALTHY_TEXT}`,
    ],
    [
      "turned unhealthy, and said so",
      {
        state: "running",
        container: { ...RUNNING, health: "healthy" },
        more: { status: { ...STATUS, state: "running", err: UNHEALTHY_TEXT, health: "unhealthy" } },
      },
      "stop (unhealthy)",
    ],
    [
      "healthy again in the middle of the stop",
      {
        state: "running",
        container: { ...RUNNING, health: "healthy" },
        more: { stopReason: "unhealthy" },
      },
      "stop (unhealthy)",
    ],
    [
      "stopped for its health",
      {
        state: "running",
        container: { ...EXITED, exitCode: 143 },
        more: { stopReason: "unhealthy" },
      },
      `-> failed:  | task: non-zero exit (143): ${UNHEALTHY_TEXT}`,
    ],
    [
      "stopped for its health, exit 0",
      { state: "running", container: EXITED, more: { stopReason: "unhealthy" } },
      `-> failed:  | ${UNHEALTHY_TEXT}`,
    ],
    ["done", { state: "running", container: EXITED }, "-> complete: finished"],
    [
      "stopped by others, perhaps for a restart",
      { state: "running", container: EXITED, more: { awaitsRestart: true } },
      "wait",
    ],
    [
      "restarted by others",
      { state: "running", container: { ...RUNNING, pid: 8 } },
      "-> running: started",
    ],
    ["started by others after its end", { state: "failed", container: RUNNING }, "stop"],
    [
      "failed",
      { state: "running", container: { ...EXITED, exitCode: 1 } },
      "-> failed:  | task: non-zero exit (1)",
    ],
    [
      "ran out of memory",
      { state: "running", container: { ...EXITED, exitCode: 137, oomKilled: true } },
      "-> failed:  | task: non-zero exit (137): out of memory",
    ],
    [
      "the Engine says why",
      { state: "running", container: { ...EXITED, exitCode: 127, error: "no such file" } },
      "-> failed:  | task: non-zero exit (127): no such file",
    ],
    [
      "ended while starting",
      { state: "starting", container: { ...EXITED, exitCode: 2 } },
      "-> failed:  | task: non-zero exit (2)",
    ],
    [
      "the Engine went down and took it along",
      { state: "running", container: EXITED, more: { interrupted: true } },
      "-> failed:  | the Docker Engine or the host was restarted",
    ],
    [
      "container removed by hand",
      { state: "running" },
      "-> failed:  | the task's container is gone: it was removed without swarmd",
    ],
    ["shut down", { state: "running", goal: "shutdown", container: RUNNING }, "stop (shutdown)"],
    [
      "stop failed for now",
      {
        state: "running",
        goal: "shutdown",
        container: RUNNING,
        failure: failed("stop", "temporary"),
      },
      "stop* (shutdown)",
    ],
    [
      "stop hung",
      {
        state: "running",
        goal: "shutdown",
        container: RUNNING,
        failure: failed("stop", "timeout"),
      },
      "kill (shutdown)",
    ],
    [
      "kill failed",
      {
        state: "running",
        goal: "shutdown",
        container: RUNNING,
        failure: failed("kill", "permanent"),
      },
      "kill* (shutdown)",
    ],
    [
      "stopped",
      {
        state: "running",
        goal: "shutdown",
        container: { ...EXITED, exitCode: 143 },
        more: { stopReason: "shutdown" },
      },
      "-> shutdown: shutdown",
    ],
    [
      "ended by itself before the stop",
      { state: "running", goal: "shutdown", container: EXITED },
      "-> complete: finished",
    ],
    [
      "shut down before it was made",
      { state: "preparing", goal: "shutdown" },
      "-> shutdown: shutdown",
    ],
    [
      "shut down before it was started",
      { state: "ready", goal: "shutdown", container: CREATED },
      "-> shutdown: shutdown",
    ],
    [
      "ended: the container stays for its logs",
      { state: "shutdown", goal: "shutdown", container: EXITED },
      "wait",
    ],
    ["ended, and yet it runs", { state: "failed", container: RUNNING }, "stop"],
    ["removed", { state: "shutdown", goal: "remove", container: EXITED }, "remove"],
    [
      "removed, for now in vain",
      {
        state: "shutdown",
        goal: "remove",
        container: EXITED,
        failure: failed("remove", "permanent"),
      },
      "remove*",
    ],
    ["removed and empty", { state: "shutdown", goal: "remove" }, "wait"],
    [
      "gone while it runs",
      { state: "running", goal: "gone", container: RUNNING },
      "stop (shutdown)",
    ],
    ["gone, container left", { state: "failed", goal: "gone", container: EXITED }, "remove"],
    ["gone, being removed", { state: "failed", goal: "gone", container: REMOVING }, "inspect*"],
    ["gone and empty", { state: "failed", goal: "gone" }, "forget"],
    [
      "the Engine is away",
      { state: "running", container: RUNNING, more: { engineLost: true } },
      `-> running:  | ${ENGINE_LOST_TEXT}`,
    ],
    [
      "the Engine is still away",
      { state: "running", err: ENGINE_LOST_TEXT, container: RUNNING, more: { engineLost: true } },
      "wait",
    ],
    [
      "the Engine is back",
      { state: "running", err: ENGINE_LOST_TEXT, container: RUNNING },
      "-> running: ",
    ],
  ];
  for (const [name, situation, expected] of table) {
    t.equal(show(decide(given(situation))), expected, name);
  }
});

t.test("an unhealthy task remains unhealthy while the Engine is away", async t => {
  const unhealthy = { ...RUNNING, health: "unhealthy" } as const;
  const steps: readonly Partial<MachineInput>[] = [
    { container: unhealthy },
    { container: null, engineLost: true },
    { container: unhealthy },
    { container: EXITED, stopReason: "unhealthy" },
  ];
  let status: TaskStatus = { ...STATUS, state: "running" };
  const told = steps.map(more => {
    const decision = decide(given({ more: { status, ...more } }));
    if (decision.status !== null) status = { ...decision.status, timestampMs: 1 };
    return [status.state, status.err, status.health];
  });
  t.strictSame(told, [
    ["running", UNHEALTHY_TEXT, "unhealthy"],
    ["running", ENGINE_LOST_TEXT, "unhealthy"],
    ["running", "", "unhealthy"],
    ["failed", UNHEALTHY_TEXT, undefined],
  ]);
});

t.test("goals only move forward", async t => {
  t.equal(laterGoal("shutdown", "running"), "shutdown");
  t.equal(laterGoal("ready", "running"), "running");
  t.equal(laterGoal("gone", "remove"), "gone");
});

const view = fc.record({
  phase: fc.constantFrom("absent", "created", "running", "exited", "removing"),
  id: fc.constant("c1"),
  health: fc.constantFrom("none", "starting", "healthy", "unhealthy"),
  pid: fc.constant(1),
  exitCode: fc.constantFrom(0, 1, 137),
  oomKilled: fc.boolean(),
  error: fc.constantFrom("", "no such file"),
  finishedAtMs: fc.constant(5),
  ports: fc.constant([]),
  addresses: fc.subarray(["10.0.0.5"]),
}) as fc.Arbitrary<ContainerView>;

const anyInput: fc.Arbitrary<MachineInput> = fc.record({
  goal: fc.constantFrom<Goal>("ready", "running", "complete", "shutdown", "remove", "gone"),
  status: fc.record({
    ...Object.fromEntries(Object.entries(STATUS).map(([key, value]) => [key, fc.constant(value)])),
    state: fc.constantFrom(...TASK_STATES),
    err: fc.constantFrom("", ENGINE_LOST_TEXT, WAITS_TEXT, `${UNKNOWN}boom`),
  }) as fc.Arbitrary<TaskStatus>,
  container: fc.option(view),
  addresses: fc.subarray(["10.0.0.5"]),
  checks: fc.constantFrom(READY, WAITING, DEAD),
  stopReason: fc.constantFrom(
    null,
    "shutdown" as const,
    "unhealthy" as const,
    "disconnected" as const,
    "damaged" as const,
  ),
  failure: fc.option(
    fc.record({
      step: fc.constantFrom<StepKind>(
        "inspect",
        "pull",
        "create",
        "start",
        "stop",
        "kill",
        "remove",
      ),
      kind: fc.constantFrom("temporary", "permanent", "missingImage", "timeout"),
      message: fc.constant("boom"),
    }),
  ) as fc.Arbitrary<StepFailure | null>,
  lastingError: fc.constantFrom(null, "boom"),
  pulled: fc.boolean(),
  pullError: fc.constantFrom(null, "registry is down"),
  note: fc.constantFrom(null, "a volume has other options"),
  interrupted: fc.boolean(),
  awaitsRestart: fc.boolean(),
  engineLost: fc.boolean(),
  damage: fc.constantFrom(undefined, undefined, "torn"),
});

/** Null: the task is not a companion. */
const anyMain: fc.Arbitrary<MainTask | null> = fc.constantFrom(
  null,
  ...(["waits", "runs", "ends"] as const).map(phase => ({ phase, waitsText: WAITS_TEXT })),
);

t.test("a task comes to rest when nothing changes any more", async t => {
  await assertProperty(
    fc.property(anyInput, anyMain, fc.boolean(), (input, main, hasStaleNetwork) => {
      let now = input;
      for (let i = 0; i < TASK_STATES.length; i++) {
        const { status, stopReason, step } =
          main === null ? decide(now) : decideCompanion(now, main, hasStaleNetwork);
        if (step.kind !== "again") return;
        const next = status === null ? now.status : { ...status, timestampMs: 1 };
        now = { ...now, status: next, stopReason: stopReason ?? now.stopReason };
      }
      assert.fail("it reports again and again");
    }),
    { numRuns: 10_000 },
  );
  t.pass();
});

t.test("a decision never moves the state back, and starts only permitted containers", async t => {
  await assertProperty(
    fc.property(anyInput, input => {
      const { status, step } = decide(input);
      if (status !== null) {
        assert.ok(taskStateOrder(status.state) >= taskStateOrder(input.status.state));
        const { timestampMs: _time, ...before } = input.status;
        assert.notEqual(
          JSON.stringify(status),
          JSON.stringify(before),
          "a report says something new",
        );
      }
      const ended = isTerminal(input.status.state);
      const ending = ["shutdown", "remove", "gone"].includes(input.goal);
      if (step.kind === "create") {
        assert.equal(input.container?.phase, "absent", "one container a task");
        assert.ok(!ended && !ending);
      }
      if (step.kind === "start") {
        assert.equal(input.container?.phase, "created", "what has run is never started again");
        assert.ok(!ended && !ending);
      }
      if (step.kind === "stop" || step.kind === "kill")
        assert.equal(input.container?.phase, "running");
      const isDamaged = input.damage !== undefined || input.stopReason === "damaged";
      if (isDamaged && status !== null && isTerminal(status.state))
        assert.notEqual(input.container?.phase, "running", "a damaged container ends first");
      if (step.kind === "remove" && !isDamaged)
        assert.ok(["created", "exited"].includes(input.container?.phase ?? ""));
      if (step.kind === "forget") assert.equal(input.container?.phase, "absent");
    }),
    { numRuns: 2000 },
  );
  t.pass("held");
});

/** Events from outside between the steps of a task. */
type Event = "none" | "exit" | "destroy" | "unhealthy" | "healthy" | "engineLost" | "engineBack";

/** Simulates the Engine and the managers for one task. */
class World {
  input: MachineInput;
  /** The real container, whether or not the machine knows it. */
  container: ContainerView = ABSENT_CONTAINER;
  starts = 0;
  done = false;

  constructor(healthchecked: boolean) {
    this.input = given({ more: { pulled: false } });
    this.#healthchecked = healthchecked;
  }

  readonly #healthchecked: boolean;

  happen(event: Event): void {
    const running = this.container.phase === "running";
    if (event === "exit" && running) this.container = { ...EXITED, exitCode: 1 };
    else if (event === "destroy") this.container = ABSENT_CONTAINER;
    else if ((event === "unhealthy" || event === "healthy") && running && this.#healthchecked) {
      this.container = { ...this.container, health: event };
    } else if (event === "engineLost") this.input = { ...this.input, engineLost: true };
    else if (event === "engineBack") this.input = { ...this.input, engineLost: false };
    else return;
    this.input = { ...this.input, container: null };
  }

  /**
   * Makes one decision. `outcome` is the result of its step. Returns false if nothing is left to
   * do.
   */
  turn(outcome: StepFailure["kind"] | "ok"): boolean {
    const { status, stopReason, step } = decide(this.input);
    if (status !== null) this.input = { ...this.input, status: { ...status, timestampMs: 2 } };
    if (stopReason !== null) this.input = { ...this.input, stopReason };
    if (step.kind === "forget") this.done = true;
    if (step.kind === "wait" || step.kind === "forget") return false;
    if (step.kind === "again") return true;
    if (outcome !== "ok" && !(outcome === "missingImage" && step.kind !== "create")) {
      const failure = failed(step.kind, outcome);
      this.input = { ...this.input, failure, container: null };
      if (outcome === "missingImage") this.input = { ...this.input, container: ABSENT_CONTAINER };
      return true;
    }
    this.#succeed(step.kind);
    return true;
  }

  #succeed(step: StepKind): void {
    if (step === "create") this.container = CREATED;
    if (step === "start") {
      this.starts += 1;
      this.container = { ...RUNNING, health: this.#healthchecked ? "starting" : "none" };
    }
    if ((step === "stop" || step === "kill") && this.container.phase === "running") {
      this.container = { ...EXITED, exitCode: 143 };
    }
    if (step === "remove") this.container = ABSENT_CONTAINER;
    const cleared = step !== "inspect" || this.input.failure?.step === "inspect";
    this.input = {
      ...this.input,
      container: step === "inspect" ? this.container : null,
      failure: cleared ? null : this.input.failure,
      pulled: this.input.pulled || step === "pull",
    };
  }
}

const anyEvent = fc.constantFrom<Event>(
  "none",
  "exit",
  "destroy",
  "unhealthy",
  "healthy",
  "engineLost",
  "engineBack",
);
const anyOutcome = fc.constantFrom(
  "ok",
  "ok",
  "ok",
  "temporary",
  "permanent",
  "missingImage",
  "timeout",
) as fc.Arbitrary<StepFailure["kind"] | "ok">;
const anyMoment = fc.record({
  event: anyEvent,
  outcome: anyOutcome,
  goal: fc.option(fc.constantFrom<Goal>("running", "shutdown", "remove", "gone"), { freq: 8 }),
});

t.test("after any events, a task has started at most once, ends, and can be forgotten", async t => {
  const SETTLE_TURNS = 40;
  await assertProperty(
    fc.property(fc.boolean(), fc.array(anyMoment, { maxLength: 60 }), (healthchecked, moments) => {
      const world = new World(healthchecked);
      let order = 0;
      for (const { event, outcome, goal } of moments) {
        if (goal !== null) {
          world.input = { ...world.input, goal: laterGoal(world.input.goal, goal) };
        }
        world.happen(event);
        world.turn(outcome);
        assert.ok(taskStateOrder(world.input.status.state) >= order, "never backwards");
        order = taskStateOrder(world.input.status.state);
      }
      world.input = { ...world.input, goal: "gone" };
      let turns = 0;
      while (!world.done && turns < SETTLE_TURNS) {
        world.turn("ok");
        turns += 1;
      }
      assert.ok(world.done, "forgotten within a bound of steps");
      assert.equal(world.container.phase, "absent", "nothing is left");
      assert.ok(world.starts <= 1, "a task is started once");
    }),
    { numRuns: 1000 },
  );
  t.pass("held");
});

t.test("without faults, a task runs after a limited number of steps", async t => {
  const world = new World(false);
  let turns = 0;
  while (world.turn("ok")) turns += 1;
  t.equal(world.input.status.state, "running");
  t.ok(turns < 12, `took ${turns} turns`);
});
