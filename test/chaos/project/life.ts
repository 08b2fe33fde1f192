import assert from "node:assert";
import { setMaxListeners } from "node:events";
import { join } from "node:path";
import { errorMessage } from "../../../src/base/errors.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { BucketView } from "../../../src/model/answers/bucket-views.ts";
import type { NodeView } from "../../lab/cluster.ts";
import { Chance } from "../../sim/chance.ts";
import { eventually } from "../../support/eventually.ts";
import type { S3Server } from "../../support/s3-server.ts";
import { ContainerLog } from "../core/container-log.ts";
import { EngineWatch } from "../engine-watch.ts";
import { pause } from "../pause.ts";
import { listedBackups } from "./backups.ts";
import { type Checkout, DATABASES } from "./checkout.ts";
import type {
  Audit,
  ContainerRun,
  Ending,
  PlayedRound,
  ProjectHistory,
  Reading,
  Report,
  Rest,
  Restore,
  Runaway,
} from "./core/history.ts";
import { FOREIGN_RECORD, hasAction } from "./core/history.ts";
import { type Action, isUndo, type Round, roundText, type Step } from "./core/plan.ts";
import { DATA_ACTIONS, restoreLost } from "./data-actions.ts";
import { noteFailover } from "./failovers.ts";
import { inject } from "./faults.ts";
import { forkAndDestroy } from "./fork-action.ts";
import { leftoversOfProject, leftoversOfWork } from "./leftovers.ts";
import { blamedIn, checkAtRest, factsAtRest, problemsOf } from "./observe.ts";
import { startReceiver } from "./receiver.ts";
import { deploy, RELEASE_ACTIONS } from "./release-actions.ts";
import { runAway } from "./runaway.ts";
import { readSite, Visitors } from "./site.ts";
import { audit } from "./standby-audit.ts";
import { playUndo } from "./undo-actions.ts";
import { insist, NEVER, PATIENCE_MS, swarmd, type User } from "./user.ts";
import { BUCKET_FOLDER, type World } from "./world.ts";

const ACTIONS: Readonly<Partial<Record<Action, (user: User) => Promise<unknown>>>> = {
  ...RELEASE_ACTIONS,
  ...DATA_ACTIONS,
  fork: forkAndDestroy,
};
const PATIENT = { timeoutMs: PATIENCE_MS, everyMs: 500 };
/** How long the cluster gets to do something by itself. */
const GRACE_MS = 90_000;
const REPAIRS = 3;

/** A developer's database with a journal, which must not reach production. */
const OWN_DATABASE = `sqlite3 /tmp/app.db 'PRAGMA journal_mode=WAL; CREATE TABLE records (n int PRIMARY KEY);
  INSERT INTO records VALUES (${FOREIGN_RECORD})' '.system cp /tmp/app.db /tmp/app.db-wal /data'`;

/** Returns the last list, as soon as it is empty or the time is up. */
async function untilEmpty<T>(
  list: () => readonly T[] | Promise<readonly T[]>,
): Promise<readonly T[]> {
  for (const untilMs = Date.now() + GRACE_MS; ; await pause(1_000, NEVER)) {
    const items = await list();
    if (items.length === 0 || Date.now() > untilMs) return items;
  }
}

/** Plays the rounds of a project's life in the lab, and records its history. */
export class Life {
  readonly #world: World;
  readonly #checkouts: readonly [Checkout, Checkout];
  readonly #s3: S3Server;
  /** The first user, between the rounds. */
  readonly #owner: User;
  readonly #visitors: Visitors;
  readonly #containers = new ContainerLog();
  readonly #watching = new AbortController();
  readonly #rounds: PlayedRound[] = [];
  readonly #restores: Restore[] = [];
  readonly #readings: Reading[] = [];
  readonly #audits: Audit[] = [];
  readonly #runaways: Runaway[] = [];
  readonly #statuses: Report[] = [];
  readonly #messages: Report[] = [];
  #rest: Rest = { facts: {}, problems: [], isWorking: false };
  #ending: Ending | null = null;

  constructor(world: World, checkouts: readonly [Checkout, Checkout], s3: S3Server) {
    this.#world = world;
    this.#checkouts = checkouts;
    this.#s3 = s3;
    this.#owner = this.#userOf({ user: 0, action: "deploy", afterMs: 0, seed: 0 });
    this.#visitors = new Visitors(world.hosts);
  }

  get isWorking(): boolean {
    return this.#rest.isWorking;
  }

  get history(): ProjectHistory {
    const containers = this.#containers.records.flatMap(
      ({ id: containerId, service, host, startedMs, end }): ContainerRun[] => {
        const isDatabase = DATABASES.some(name => service === `shop_${name}`);
        if (!isDatabase && service !== "shop_migrate") return [];
        const span = { startMs: startedMs, endMs: end?.fromMs ?? Date.now() };
        const isKilled = end?.asked === true && end.exitCode !== 0;
        const role = isDatabase ? "database" : "migration";
        return [{ ...span, role, containerId, host, isKilled }];
      },
    );
    return {
      rounds: this.#rounds,
      visits: this.#visitors.visits,
      restores: [...this.#restores, ...this.#world.restores],
      readings: this.#readings,
      backups: this.#world.backups,
      containers,
      audits: this.#audits,
      runaways: this.#runaways,
      statuses: this.#statuses,
      messages: this.#messages,
      ending: this.#ending,
    };
  }

  /** Deploys the project, with a receiver at this address and the first backups. */
  async begin(addr: string): Promise<void> {
    const world = this.#world;
    const { signal } = this.#watching;
    setMaxListeners(0, signal);
    const must = (...args: string[]) => world.sound[0].swarmd(args, PATIENT);
    for (const host of world.hosts) void new EngineWatch(host, this.#containers).run(signal);
    await must("edge", "on", "--no-certificates");
    const receiver = await startReceiver(addr, world.spare.name, this.#messages, world.say);
    await must("notify", "add", "ops", receiver);
    const { code, output } = await deploy(this.#owner);
    if (code !== 0) throw new Error(`the first deployment has failed:\n${output}`);
    await world.learnVolumes();
    void this.#visitors.run(signal);
    void this.#watchStatus(signal);
    const data = `${join(this.#checkouts[1].dir, "data")}:/data`;
    await world.builder.docker(["run", "--rm", "-v", data, "sqlite:3", "sh", "-ec", OWN_DATABASE]);
    await this.#settle();
    const files = [
      "--credentials-file",
      this.#s3.credentialsFile,
      "--recovery-file",
      world.recoveryFile,
    ];
    await must("bucket", "set", `${world.bucket.address}/${BUCKET_FOLDER}`, ...files);
    const hasBackups = async () =>
      (await world.get<BucketView>("/swarmd/v1/bucket")).backups.every(({ last }) => last);
    await eventually(hasBackups, { what: "the first backups", ...PATIENT });
  }

  async play(round: Round): Promise<void> {
    const world = this.#world;
    const nodes = await eventually(() => world.get<NodeView[]>("/nodes"), { what: "the nodes" });
    const [before, startMs, failovers] = [this.#rest, Date.now(), world.failovers.size];
    world.say(roundText(round));
    world.commands.length = 0;
    // There is one spare server, and the cluster can lose one host.
    const isSingle =
      round.steps.every(({ action }) => action === "drill") ||
      round.steps.every(({ action }) => action === "replace-host");
    const steps = round.steps.slice(0, isSingle ? 1 : undefined).map(async step => {
      await pause(step.afterMs, NEVER);
      const [{ action }, user] = [step, this.#userOf(step)];
      if (isUndo(action)) return playUndo(user, action);
      return ACTIONS[action]?.(user) ?? assert.fail(`only the simulator has ${action}`);
    });
    const [faulty] = await Promise.all([
      round.fault && inject(world, round.fault, nodes),
      ...steps,
    ]);
    await this.#settle();
    const commands = [...world.commands];
    this.#rounds.push({
      ...round,
      commands,
      faulty,
      hasFailedOver: world.failovers.size > failovers,
      before,
      after: this.#rest,
      startMs,
      endMs: Date.now(),
    });
    for (let left = REPAIRS; left > 0 && !this.isWorking; left -= 1) await this.#followAdvice();
  }

  /** Between two rounds. */
  async runAway(seed: number): Promise<void> {
    this.#runaways.push(await runAway(this.#world, new Chance(new SeededRng(seed))));
    await this.#settle();
    for (let left = REPAIRS; left > 0 && !this.isWorking; left -= 1) await this.#followAdvice();
  }

  async end(): Promise<void> {
    const world = this.#world;
    await this.#settle();
    for (let left = REPAIRS; left > 0 && this.#rest.problems.length > 0; left -= 1) {
      await this.#followAdvice();
      await untilEmpty(() => problemsOf(world));
      await this.#settle();
    }
    // No lock or old job may be in its way.
    if (this.isWorking) await world.sound[0].swarmd(["bucket", "backup"], PATIENT);
    for await (const backup of listedBackups(world)) world.backups.push(backup);
    const deaths = this.#rounds.flatMap(round =>
      hasAction(round, "replace-host") ? round : (round.faulty ?? []),
    );
    const [leftovers] = await Promise.all([
      untilEmpty(() => leftoversOfWork(world, this.#s3.dir, deaths)),
      untilEmpty(() => this.#messages.at(-1)?.problems ?? []),
    ]);
    this.#ending = { ...this.#rest, atMs: Date.now(), leftovers };
    this.#watching.abort();
    if (!this.isWorking) return;
    await insist(() => swarmd(this.#owner, ["compose", "down", "--remove-orphans"]));
    const last = await untilEmpty(() => leftoversOfProject(world));
    this.#ending = { ...this.#ending, leftovers: [...leftovers, ...last] };
  }

  #userOf({ user, action, seed }: Step): User {
    const chance = new Chance(new SeededRng(seed));
    return { world: this.#world, checkout: this.#checkouts[user], action, chance };
  }

  /** Waits until nothing is under way, and reads the project. */
  async #settle(): Promise<void> {
    const world = this.#world;
    await eventually(() => checkAtRest(world), { what: "the cluster is at rest", ...PATIENT });
    await eventually(() => noteFailover(world).then(() => true), {
      what: "the volumes are listed",
    });
    const sinceMs = Date.now();
    for (const restore of world.restores.splice(0))
      this.#restores.push({ ...restore, endMs: Math.min(restore.endMs, sinceMs) });
    const complaints = await untilEmpty(() => this.#visitors.complaintsSince(sinceMs));
    const problems = await eventually(() => problemsOf(world), { what: "status answers" });
    for (const complaint of complaints) world.say(`visitor of ${complaint}`);
    for (const { key, text, detail, command } of problems)
      if (!this.#rest.problems.includes(key))
        world.say(`status: ${text}: ${detail}. Next: ${command}`);
    const facts = await factsAtRest(world);
    this.#rest = {
      facts,
      problems: problems.map(({ key }) => key),
      isWorking: complaints.length === 0,
    };
    if (!this.isWorking) return;
    const found = world.hasStandby ? await audit(world) : null;
    if (found !== null) this.#audits.push(found);
    const atMs = Date.now();
    this.#readings.push({
      atMs,
      contents: await eventually(() => readSite(world.sound[0]), { what: "the site is read" }),
    });
  }

  /** Does only what `status` suggests, or what is known to end its problem. */
  async #followAdvice(): Promise<void> {
    const owner = this.#owner;
    await restoreLost(owner);
    const problems = await problemsOf(this.#world);
    for (const { command } of problems) {
      if (/^swarmd volume (use|rm) /.test(command))
        await swarmd(owner, command.split(" ").slice(1));
      // The rule `data` has counted these writes as lost.
      if (command.startsWith("swarmd volume export "))
        await swarmd(owner, ["volume", "rm", ...(command.match(/\w+\/\S+/g) ?? [])]);
    }
    if (problems.some(({ kind }) => kind === "release" || kind === "update"))
      await deploy(owner, "good", {}, ["--remove-orphans", "--no-backup"]);
    if (problems.some(({ kind }) => kind === "backup")) await swarmd(owner, ["bucket", "backup"]);
    if (problems.some(({ detail }) => detail.includes("swarmd bucket check")))
      await swarmd(owner, ["bucket", "check"]);
    await this.#settle();
  }

  async #watchStatus(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await pause(3_000, signal)) {
      await Promise.all([problemsOf(this.#world), noteFailover(this.#world)]).then(
        ([problems]) =>
          this.#statuses.push({
            atMs: Date.now(),
            problems: problems.map(({ key }) => key),
            blamed: blamedIn(problems),
          }),
        (error: unknown) => this.#world.say(`status does not answer: ${errorMessage(error)}`),
      );
    }
  }
}
