import { randomUUID } from "node:crypto";
import { appendFile, cp, readFile, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseDocument } from "yaml";
import { sleep } from "../../../src/base/clock.ts";
import { realClock } from "../../../src/system/real.ts";
import {
  besideVisitor,
  compose,
  type Line,
  namespaceOf,
  type Side,
  tryCompose,
  type Visit,
  visit,
} from "../../support/django.ts";
import { writePeerOverride } from "../guestbook-lab.ts";
import { type Figures, figuresOf, servesSteadily, VISIT_EVERY_MS } from "./figures.ts";
import type { Fault, Project } from "./projects.ts";

/** Visitors continue after the command: at least so long, and then until the right version is steady. */
const AFTERWARDS_MS = 2_000;
const SETTLING_LIMIT_MS = 8_000;
/** docker compose does not wait for a program that is still starting. */
const START_LIMIT_MS = 120_000;

export interface Measured {
  readonly figures: Figures;
  readonly startMs: number;
  readonly code: number;
  readonly lines: readonly Line[];
  readonly visits: readonly Visit[];
}

/** A copy of a project with its own folder, name, site and data. */
export class Copy {
  readonly side: Side;
  readonly name: string;
  readonly #project: Project;
  readonly #site: string;
  /** That of the last good release. */
  #title = "";

  constructor(project: Project, side: Side) {
    this.side = side;
    this.name = basename(side.dir);
    this.#project = project;
    this.#site = `${this.name}.example.com`;
  }

  get #isPeer(): boolean {
    return this.side.server === this.side.laptop;
  }

  async create(): Promise<void> {
    const { source, front, backend, setup } = this.#project;
    await cp(source, this.side.dir, { recursive: true });
    await this.#edit(".env", text => text.replace(/(?<=^SITE=).*/m, this.#site));
    // Copies and replicas cannot share the name of a container.
    await this.#edit("compose.yaml", text =>
      text.replace(/(?<=^name: ).*/m, this.name).replace(/^ +container_name: .*\n/gm, ""),
    );
    if (this.#isPeer) {
      // With all other addresses fixed, new containers of the backend get those that nginx knows.
      const services = await compose(this.side, ["config", "--services"]);
      const others = services.map(({ text }) => text).filter(name => name !== backend);
      await writePeerOverride(this.side, front, others);
    }
    await this.#deploy(setup);
    // The first backup creates the repositories.
    if (!this.#isPeer) await compose(this.side, ["backup"]);
  }

  async setReplicas(replicas: number): Promise<void> {
    await this.#edit("compose.yaml", text => {
      const file = parseDocument(text);
      file.setIn(["services", this.#project.backend, "deploy", "replicas"], replicas);
      return file.toString();
    });
    await this.#deploy(this.#isPeer ? [["restart", this.#project.front]] : []);
  }

  /** Releases a new version beside visitors. If the wrong version remains, deploys a good one afterwards. */
  async release(fault: Fault | null): Promise<Measured> {
    const oldTitle = this.#title;
    const title = await this.#writeVersion(fault);
    const expected = fault === null ? title : oldTitle;
    const run = await this.#besideVisitors(expected, SETTLING_LIMIT_MS, async () => {
      const startMs = Date.now();
      const { code, lines } = await tryCompose(this.side, ["up", ...this.side.flags]);
      const commandMs = Date.now() - startMs;
      await sleep(realClock, AFTERWARDS_MS);
      return { startMs, commandMs, code, lines };
    });
    this.#title = expected;
    if (!servesSteadily(run.visits, expected)) await this.#deploy([]);
    return { ...run, figures: figuresOf({ ...run, fault, title }, oldTitle) };
  }

  /** Deploys a good version, runs these commands, and waits until it serves. */
  async #deploy(commands: Project["setup"]): Promise<void> {
    this.#title = await this.#writeVersion(null);
    for (const args of [["up", ...this.side.flags], ...commands]) await compose(this.side, args);
    const { visits } = await this.#besideVisitors(this.#title, START_LIMIT_MS, async () => ({}));
    if (servesSteadily(visits, this.#title)) return;
    throw new Error(
      `${this.name} does not serve its good version: ${JSON.stringify(visits.at(-1))}`,
    );
  }

  /** Visitors come during `work`, and then until they steadily get this title, or it is too late. */
  async #besideVisitors<T extends object>(
    title: string,
    limitMs: number,
    work: () => Promise<T>,
  ): Promise<T & Pick<Measured, "visits">> {
    const namespace = await namespaceOf(this.side);
    const request = (): Promise<Visit> => visit(namespace, this.#site);
    return besideVisitor(request, VISIT_EVERY_MS, async visits => {
      const result = await work();
      const untilMs = Date.now() + limitMs;
      while (!servesSteadily(visits, title) && Date.now() < untilMs)
        await sleep(realClock, VISIT_EVERY_MS);
      return { ...result, visits };
    });
  }

  /** Returns its title. That is new each time, so that no build finds an earlier one in the cache. */
  async #writeVersion(fault: Fault | null): Promise<string> {
    const { source, title: place, faults } = this.#project;
    for (const file of [place.file, ...Object.values(faults).map(([path]) => path)])
      await cp(join(source, file), join(this.side.dir, file));
    const title = randomUUID();
    await this.#edit(place.file, text => text.replace(place.pattern, title));
    if (fault !== null) {
      const [file, line] = faults[fault];
      await appendFile(join(this.side.dir, file), `${line}\n`);
    }
    return title;
  }

  async #edit(file: string, change: (text: string) => string): Promise<void> {
    const path = join(this.side.dir, file);
    await writeFile(path, change(await readFile(path, "utf8")));
  }
}
