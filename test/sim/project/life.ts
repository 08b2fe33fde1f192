import { errorMessage } from "../../../src/base/errors.ts";
import type { Violation } from "../../chaos/core/history.ts";
import type {
  Backup,
  ContainerRun,
  Ending,
  PlayedRound,
  ProjectHistory,
  Reading,
  Report,
  Rest,
  Restore,
} from "../../chaos/project/core/history.ts";
import { hasAction } from "../../chaos/project/core/history.ts";
import { FORK_ACTIONS, type Round, roundText } from "../../chaos/project/core/plan.ts";
import { violationsOf } from "../../chaos/project/core/rules.ts";
import { ACTIONS, deploy, restoreAsAdvised } from "./actions.ts";
import { listedBackups } from "./backups.ts";
import { inject } from "./faults.ts";
import { checkAtRest, factsOf, leftoversOf } from "./observe.ts";
import { Scene } from "./scene.ts";
import { FIRST_EDITS } from "./shop.ts";
import { enter } from "./stand-ins/present.ts";
import { User } from "./user.ts";
import { Visitors } from "./visitors.ts";

const BUCKET = { Address: "/bucket", Password: "password".repeat(4) };
/** How long the cluster gets to do something by itself. */
const GRACE_MS = 90_000;
/** The end of a problem that came and went may be sent half an hour later. */
const ALARM_GRACE_MS = 32 * 60_000;
const STATUS_EVERY_MS = 20_000;
/** It includes the hour in which a temporary fork must go. */
const LONGEST_RUN_MS = 140 * 60_000;
const REPAIRS = 3;

export interface Outcome {
  readonly violation: Violation | null;
  readonly rounds: readonly PlayedRound[];
  readonly trace: readonly string[];
  /** Of all events. */
  readonly hash: string;
  readonly simulatedMs: number;
}

/** Plays the rounds of a project's life in simulated time, and records its history. */
class Life {
  readonly #scene: Scene;
  readonly #checkouts = [{ edits: FIRST_EDITS }, { edits: FIRST_EDITS }] as const;
  /** The first user, between the rounds. */
  readonly #owner: User;
  readonly #visitors: Visitors;
  readonly #log = {
    rounds: [] as PlayedRound[],
    restores: [] as Restore[],
    readings: [] as Reading[],
    statuses: [] as Report[],
    backups: [] as Backup[],
  };
  #ending: Ending | null = null;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#owner = new User(scene, this.#checkouts[0], { action: "deploy", seed: 0 });
    this.#visitors = new Visitors(scene);
  }

  get history(): ProjectHistory {
    const { messages, clock } = this.#scene;
    const containers = this.#scene.containers.flatMap(
      ({ program: role, creatorId, endMs, ...run }): ContainerRun[] =>
        role === "database" || role === "migration"
          ? [{ ...run, role, containerId: creatorId, endMs: endMs ?? clock.nowMs() }]
          : [],
    );
    return {
      ...this.#log,
      visits: this.#visitors.visits,
      containers,
      messages,
      ending: this.#ending,
    };
  }

  async live(rounds: readonly Round[]): Promise<void> {
    const scene = this.#scene;
    let rest = await this.#begin();
    for (const round of rounds) {
      rest = await this.#play(round, rest);
      for (let left = REPAIRS; left > 0 && !rest.isWorking; left -= 1)
        rest = await this.#followAdvice();
      if (!rest.isWorking) break;
    }
    for (let left = REPAIRS; left > 0 && rest.problems.length > 0; left -= 1)
      rest = await this.#followAdvice();
    this.#log.backups.push(...(await listedBackups(scene)));
    const leftovers = await this.#untilEmpty(() => leftoversOf(scene));
    await this.#untilEmpty(() => scene.messages.at(-1)?.problems ?? [], ALARM_GRACE_MS);
    this.#ending = { ...rest, atMs: scene.clock.nowMs(), leftovers };
  }

  async #begin(): Promise<Rest> {
    const [scene, owner] = [this.#scene, this.#owner];
    await scene.found();
    await owner.insist(() => owner.run("notify add ops http://receiver.invalid/"));
    await owner.insist(() => owner.run("secret create password -", {}, { input: "first" }));
    await owner.insist(() => deploy(owner));
    void this.#visitors.run();
    void this.#watchStatus();
    await scene.client().own("POST /swarmd/v1/bucket", { body: BUCKET });
    await owner.insist(() => owner.run("bucket backup"));
    return this.#settle();
  }

  async #play(round: Round, before: Rest): Promise<Rest> {
    const scene = this.#scene;
    const startMs = scene.clock.nowMs();
    scene.say(roundText(round));
    scene.commands.length = 0;
    scene.knowsMemory = hasAction(round, ...FORK_ACTIONS);
    const steps = round.steps.map(async step => {
      await scene.sleep(step.afterMs);
      if (step.action !== "drill")
        await ACTIONS[step.action](new User(scene, this.#checkouts[step.user], step));
    });
    const [faulty] = await Promise.all([round.fault && inject(scene, round.fault), ...steps]);
    const after = await this.#settle();
    this.#log.rounds.push({
      ...round,
      commands: [...scene.commands],
      faulty,
      before,
      after,
      startMs,
      endMs: scene.clock.nowMs(),
    });
    return after;
  }

  /** Waits until nothing is under way, and reads the project. */
  async #settle(): Promise<Rest> {
    const scene = this.#scene;
    // The request of a killed command may still be on its way.
    await scene.sleep(2_000);
    await scene.eventually(() => checkAtRest(scene));
    for (const one of scene.restores.splice(0))
      this.#log.restores.push({ ...one, endMs: Math.min(one.endMs, scene.clock.nowMs()) });
    const complaints = await this.#untilEmpty(() => this.#visitors.complaints());
    const problems = await scene.eventually(() => scene.problems());
    if (complaints.length > 0) scene.say(`visitors: ${complaints.join(", ")}`);
    for (const { text, detail, command } of problems)
      scene.say(`status: ${text}: ${detail}. Next: ${command}`);
    this.#log.readings.push({ atMs: scene.clock.nowMs(), contents: this.#visitors.read() });
    return {
      facts: factsOf(scene),
      problems: problems.map(({ key }) => key),
      isWorking: complaints.length === 0,
    };
  }

  /** Does only what `status` suggests, or what is known to end its problem. */
  async #followAdvice(): Promise<Rest> {
    const owner = this.#owner;
    const problems = await this.#scene.problems();
    const kinds = new Set(problems.map(({ kind }) => kind));
    const offers = problems.map(
      ({ command, detail }) => /run: (swarmd volume restore \S+)$/.exec(detail)?.[1] ?? command,
    );
    for (const advice of new Set(offers)) {
      if (advice.startsWith("swarmd volume use")) await owner.run(advice.replace("swarmd ", ""));
      else await restoreAsAdvised(owner, advice);
    }
    if (kinds.has("release") || kinds.has("update")) await deploy(owner);
    if (kinds.has("backup")) await owner.run("bucket backup");
    await this.#untilEmpty(() => this.#scene.problems());
    return this.#settle();
  }

  /** Returns the last list, as soon as it is empty or the time is up. */
  async #untilEmpty<T>(
    list: () => readonly T[] | Promise<readonly T[]>,
    limitMs = GRACE_MS,
  ): Promise<readonly T[]> {
    for (let leftMs = limitMs; ; leftMs -= 2_000) {
      const items = await list();
      if (items.length === 0 || leftMs <= 0) return items;
      await this.#scene.sleep(2_000);
    }
  }

  async #watchStatus(): Promise<never> {
    for (const scene = this.#scene; ; await scene.sleep(STATUS_EVERY_MS)) {
      await scene.problems().then(
        all =>
          this.#log.statuses.push({
            atMs: scene.clock.nowMs(),
            problems: all.map(({ key }) => key),
          }),
        (error: unknown) => scene.say(`status does not answer: ${errorMessage(error)}`),
      );
    }
  }
}

/** The same arguments give the same run. `isTraced` adds the logs and messages of the daemons. */
export async function simulateLife(
  seed: number,
  rounds: readonly Round[],
  isTraced = false,
): Promise<Outcome> {
  const scene = new Scene(seed, isTraced);
  const { world, witness, trace } = scene.cluster;
  const epochMs = scene.clock.nowMs();
  const life = new Life(scene);
  let isOver = false;
  enter(scene);
  world.after(0, async () => {
    await life
      .live(rounds)
      .catch((error: unknown) => witness.fail("liveness", errorMessage(error)));
    isOver = true;
  });
  await world.run(LONGEST_RUN_MS, () => isOver || world.spins || witness.violation !== null);
  if (!isOver) witness.fail("liveness", "the run does not end");
  const { history } = life;
  const [broken] = violationsOf(history).map(one => ({ ...one, atMs: one.atMs - epochMs }));
  const seen = witness.violation && {
    rule: witness.violation.checker,
    text: witness.violation.text,
    atMs: world.nowMs,
  };
  return {
    violation: broken ?? seen,
    rounds: history.rounds,
    trace: trace.lines,
    hash: trace.hash,
    simulatedMs: world.nowMs,
  };
}
