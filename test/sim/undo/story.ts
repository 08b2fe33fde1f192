import { noteUp } from "../../../cli/compose/last-up.ts";
import { dateText } from "../../../cli/format/backup-times.ts";
import { waitForRelease } from "../../../cli/releases/release-wait.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../../src/base/units.ts";
import { servicesOfStack } from "../../../src/control/core/lookup.ts";
import {
  type ServiceUpdate,
  updateServiceChanges,
} from "../../../src/control/core/services/service-rows.ts";
import { restoreProblems } from "../../../src/features/releases/core/problems.ts";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { withReplicas } from "../../../src/model/service/edit-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { currentRun } from "../../../src/model/service/schedule-state.ts";
import { BUCKET_ID } from "../../../src/model/state/bucket-rows.ts";
import { releasesOf } from "../../../src/model/state/releases.ts";
import type { ServiceForm } from "../../support/project-cluster.ts";
import { projectSpec } from "../../support/project-cluster.ts";
import { Chance } from "../chance.ts";
import { checkRestore, demand, discardsSince } from "./rules.ts";
import { atTerminal, deploySpecs, type Said, typeLine } from "./terminal.ts";
import { type Content, DATABASE, UndoWorld } from "./world.ts";

const SCHEDULES = ["@hourly", "@daily", "0 3 * * *", "0 */6 * * *"];
const SHOP = "swarmd compose -p shop";
const PROJECT = { projectName: "shop" };

/** What a team does with its project, day by day. The seed decides all of it. */
export class UndoStory {
  readonly trace: string[] = [];
  /** How often each thing has happened. */
  readonly counts = new Map<string, number>();
  readonly #world: UndoWorld;
  readonly #chance: Chance;
  readonly #schedules: readonly string[];
  /** Otherwise the application migrates when it starts. */
  readonly #hasJob: boolean;
  #newest = 0;
  #hasExtra = false;
  #deployedAtMs = 0;
  #places: readonly string[] = [];

  constructor(seed: number) {
    this.#world = new UndoWorld(seed);
    this.#chance = new Chance(new SeededRng(seed));
    this.#schedules = ["@hourly", ...this.#chance.shuffle(SCHEDULES)];
    this.#hasJob = seed % 2 === 1;
  }

  /** Throws at the first broken rule. */
  async play(days: number): Promise<void> {
    const [world, chance] = [this.#world, this.#chance];
    const row = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
    world.store.put({ op: "create", table: "bucket", row });
    await this.#up(++this.#newest);
    const actions = Object.entries(this.#actions);
    for (let hour = 1; hour <= days * 24; hour += 1) {
      world.clock.advance(MS_PER_HOUR);
      this.#write();
      world.failing = chance.is(0.02) ? "shop_files" : "";
      await world.tick();
      // Teams also have quiet weeks, in which only the schedules make backups.
      const isQuiet = hour % (30 * 24) > 22 * 24;
      if (hour % (30 * 24) === 0) await this.#checkRetention();
      if (isQuiet || !chance.is(0.1)) continue;
      const [name, act] = chance.pick(actions);
      this.#count(name);
      await act();
      demand(world.parts.length === 0, "every restore ends", "a move is left");
    }
  }

  readonly #actions: Readonly<Record<string, () => Promise<unknown>>> = {
    release: () => this.#up(++this.#newest),
    "failed release": () => this.#up(++this.#newest, "bad"),
    "release without a backup": () => this.#up(++this.#newest, "ok", false),
    "added or removed volume": () => {
      this.#hasExtra = !this.#hasExtra;
      return this.#up(++this.#newest);
    },
    "migration by run": async () => {
      const job = projectSpec(`web-run-${++this.#newest}`, {
        image: `migrates${this.#newest}:run`,
      });
      this.#deployedAtMs = this.#world.clock.nowMs();
      this.#log(
        "run",
        await atTerminal(this.#world, context =>
          deploySpecs(context, { Services: [asOneOff(job, false)] }),
        ),
      );
      await this.#world.tick(5);
      await this.#up(this.#newest);
    },
    scale: () =>
      this.#edit(["shop_web"], spec => ({ spec: withReplicas(spec, this.#chance.int(1, 3)) })),
    "failing cron run": async () => {
      const report = this.#world.store.view.serviceByName("shop_report");
      if (report && currentRun(report) === null)
        await this.#world.call("cron.run", { ref: report.id });
    },
    "rollback of the code": () => this.#type(`${SHOP} rollback`),
    undo: () => this.#undo(`${SHOP} rollback --data`),
    "harmful release": async () => {
      const { current } = await this.#world.call("stack.history", { name: "shop" });
      await this.#up(++this.#newest);
      this.#write();
      await this.#undo(`${SHOP} rollback --data ${this.#chance.pick([current, ""])}`);
    },
    "undo by number": () => {
      const { number } = this.#chance.pick(releasesOf(this.#world.store.view, "shop"));
      return this.#undo(`${SHOP} rollback --data ${number}`);
    },
    restore: () =>
      this.#undo(`${SHOP} restore --at ${this.#chance.pick(["0s", "5h", "2d", "03:00"])}`),
    "up || rollback": () => this.#chain(),
    "stop and restore": () => this.#restoreStopped(),
  };

  #specs(version: number, tag: string): readonly ServiceSpec[] {
    const kept = (volume: string, i: number): ServiceForm => ({
      volume,
      labels: { "swarmd.backup": this.#schedules[i] ?? "" },
    });
    const forms: Record<string, ServiceForm> = {
      db: { ...kept(DATABASE, 0), node: "n1" },
      files: { ...kept("shop_files", 1), node: "n2", bind: "/srv/exports" },
      report: { image: "report:bad", restart: "on-failure", labels: { "swarmd.cron": "@yearly" } },
      ...(this.#hasExtra && { extra: kept("shop_extra", 2) }),
      web: { image: `migrates${version}:${tag}` },
      ...(this.#hasJob && {
        migrate: { image: `migrates${version}:job`, isJob: true, after: "db" },
        web: { image: `web${version}:${tag}`, after: "migrate:completed" },
      }),
    };
    const queue = withReplicas(projectSpec("queue", kept("shop_queue-{{.Task.Slot}}", 3)), 2);
    return [...Object.entries(forms).map(([name, form]) => projectSpec(name, form)), queue];
  }

  async #up(version: number, tag = "ok", backsUp = true): Promise<Said> {
    const world = this.#world;
    const startMs = world.clock.nowMs();
    const request = {
      Services: this.#specs(version, tag),
      Remove: this.#hasExtra ? [] : ["shop_extra"],
    };
    const said = await atTerminal(world, async context => {
      await noteUp(context, PROJECT, 0);
      const release = await deploySpecs(context, request, backsUp);
      if (release > 0) this.#deployedAtMs = startMs;
      await noteUp(context, PROJECT, release);
      await waitForRelease(context, "shop", release, { quiet: true });
      await noteUp(context, PROJECT, null);
    });
    this.#log(`up with version ${version}:${tag}`, said);
    const { schema } = world.content(DATABASE);
    demand(!said.isOk || schema >= version, "code and data fit", `up has left schema ${schema}`);
    return said;
  }

  /** Restores, and follows the advice of the command. */
  async #undo(line: string): Promise<void> {
    const [world, chance] = [this.#world, this.#chance];
    const [contents, version] = [this.#contents(), world.version];
    let said = await this.#restore(line);
    const offers = [...said.output.matchAll(/^ {2}(.*discards.*)\n {4}(swarmd .*)/gm)];
    const [, promise, typed = line] = offers.length > 0 ? chance.pick(offers) : [];
    if (promise !== undefined) {
      this.#count("choice");
      said = await this.#restore(typed);
      demand(said.isOk, "advice works", "an offered command has failed");
      const isClean = world.content(DATABASE).schema <= world.version;
      demand(
        isClean || promise.includes("keeps what"),
        "advice works",
        "the offer has hidden a migration",
      );
    }
    if (!said.isOk || Number.isNaN(discardsSince(said))) return;
    this.#count("restored");
    if (/--data \d/.test(typed)) {
      this.#write();
      const again = await this.#restore(typed);
      demand(
        again.isOk && Number.isNaN(discardsSince(again)),
        "no unnamed loss",
        "a repeated undo is not harmless",
      );
    }
    const [, wayBack] = /^To undo this: (.*)/m.exec(said.output) ?? [];
    if (wayBack !== undefined && chance.is(0.3)) {
      this.#count("undo of the undo");
      const { isOk } = await this.#type(`${wayBack} -qy`);
      const isBack =
        world.version === version && world.content(DATABASE).last === contents.get(DATABASE)?.last;
      demand(isOk && isBack, "advice works", "the undo was not undone");
    } else if (said.output.includes(`${SHOP} up`)) await this.#up(world.version);
  }

  async #restore(line: string): Promise<Said> {
    const before = { contents: this.#contents(), deployedAtMs: this.#deployedAtMs };
    const said = await this.#type(`${line} -qy`);
    checkRestore(this.#world, before, line, said);
    return said;
  }

  /** The `up` fails in its release, or because of a mistake in its flags. It may be a retry. */
  async #chain(): Promise<void> {
    const world = this.#world;
    if (this.#chance.is(0.5)) await this.#up(++this.#newest, "bad");
    const [{ last }, version] = [world.content(DATABASE), world.version];
    const failed = await (this.#chance.is(0.5)
      ? this.#up(++this.#newest, "bad")
      : this.#type(`${SHOP} up --timeout soon`));
    const { isOk, output } = await this.#restore(`${SHOP} rollback --data`);
    const [advice] = /take that back too: .*/.exec(failed.output) ?? [];
    demand(
      !advice || (isOk && advice.includes("--at")),
      "advice works",
      "the failed up was not undone",
    );
    const isClean = world.content(DATABASE).schema <= world.version;
    demand(
      !isOk || isClean || output.includes("but the data still has"),
      "code and data fit",
      "the result hides an earlier attempt",
    );
    const isSame = world.version === version && world.content(DATABASE).last === last;
    demand(isSame, "no unnamed loss", "more than the failed up was undone");
  }

  /** Half of these restores fail half-way. */
  async #restoreStopped(): Promise<void> {
    const world = this.#world;
    const names = servicesOfStack(world.store.view, "shop")
      .filter(({ spec }) => !readService(spec).isJob)
      .map(({ spec }) => spec.Name);
    await this.#edit(names, () => ({ isStopped: true }));
    let line = `${SHOP} restore`;
    if (this.#chance.is(0.5)) {
      world.isStuck = true;
      await this.#type(`${line} -yd`);
      await world.tick(10);
      await world.call("move.cancel", { name: DATABASE });
      world.isStuck = false;
      await world.tick(2);
      line =
        /finish it with (.*?), or/.exec(restoreProblems(world.store.view)[0]?.detail ?? "")?.[1] ??
        "";
      demand(line, "code and data fit", "status does not know of the mixed data");
    }
    const { isOk, output } = await this.#restore(line);
    demand(
      isOk && output.includes("shop_queue-2 on"),
      "advice works",
      "the stopped project is not restored as a whole",
    );
    await this.#edit(names, () => ({ isStopped: false }));
  }

  async #checkRetention(): Promise<void> {
    for (const days of [2, 3, 4, 5]) {
      const said = await this.#type(`${SHOP} restore --dry-run --at ${days}d`);
      // The rarest schedule is daily, and one backup may have failed.
      const isNear = this.#world.clock.nowMs() - discardsSince(said) < (days + 3) * MS_PER_DAY;
      demand(
        isNear && !/^shop_\S+ is not in this/m.test(said.output),
        "backups last",
        `none is complete ${days} days ago`,
      );
    }
  }

  async #edit(
    names: readonly string[],
    edit: (spec: NamedSpec) => Partial<ServiceUpdate>,
  ): Promise<void> {
    const { store, clock } = this.#world;
    for (const one of names.flatMap(name => store.view.serviceByName(name) ?? [])) {
      const update = { spec: one.spec, updateStatus: null, ...edit(one.spec) };
      store.put(...updateServiceChanges(one, update, { view: store.view, nowMs: clock.nowMs() }));
    }
    await this.#world.tick(15);
  }

  #write(): void {
    this.#places = this.#world.write();
  }

  #contents(): ReadonlyMap<string, Content> {
    return new Map(this.#places.map(place => [place, this.#world.content(place)]));
  }

  async #type(line: string): Promise<Said> {
    return this.#log(line, await typeLine(this.#world, line));
  }

  #log(line: string, said: Said): Said {
    const world = this.#world;
    const state = `version ${world.version}, schema ${world.content(DATABASE).schema}`;
    const { number } = releasesOf(world.store.view, "shop").at(-1) ?? {};
    this.trace.push(
      `$ ${line}\n${said.output.trim()}\n=> ${said.isOk ? 0 : 1}, release ${number}, ${state}`,
    );
    return said;
  }

  #count(name: string): void {
    this.trace.push(`# ${dateText(this.#world.clock.nowMs())} ${name}`);
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}
