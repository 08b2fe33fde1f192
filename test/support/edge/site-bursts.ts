import { mkdir, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { type Rng, randomInt } from "../../../src/base/rng.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { must, until } from "../e2e.ts";
import { Reporter } from "./visitors.ts";

/** Creates, removes and renames sites in bursts, while visitors send POST requests to all names. */

const NAMES = ["a", "b", "c", "d", "e", "f"].map(letter => `${letter}.bursts.example.com`);
const SITES = 3;

export interface SiteVisit {
  readonly addr: string;
  readonly name: string;
  /** The service that has answered; empty if none has. */
  readonly service: string;
  readonly startedMs: number;
  readonly endedMs: number;
}

/** From the request that gave the name, until all hosts were seen to have dropped it. */
export interface Ownership {
  readonly name: string;
  readonly service: string;
  readonly fromMs: number;
  toMs: number;
}

/** The answers that came from a service which did not have the name. */
export function misdirected(
  visits: readonly SiteVisit[],
  history: readonly Ownership[],
): readonly SiteVisit[] {
  const isOwner = (visit: SiteVisit, { name, service, fromMs, toMs }: Ownership): boolean =>
    name === visit.name &&
    service === visit.service &&
    fromMs <= visit.endedMs &&
    visit.startedMs <= toMs;
  return visits.filter(visit => visit.service !== "" && !history.some(one => isOwner(visit, one)));
}

export class SiteBursts {
  readonly #lab: Lab;
  readonly #manager: LabHost;
  readonly #rng: Rng;
  readonly #visitors: Reporter<SiteVisit>;
  /** The programs write each POST into a file here. */
  readonly #posts: string;
  readonly #history: Ownership[] = [];
  /** By service. */
  readonly #present = new Map<string, Ownership>();
  #created = 0;

  private constructor(lab: Lab, manager: LabHost, rng: Rng, visitors: Reporter<SiteVisit>) {
    this.#lab = lab;
    this.#manager = manager;
    this.#rng = rng;
    this.#visitors = visitors;
    this.#posts = join(lab.dir, "posts");
  }

  /** The cluster must have the config `echo` and the image `nodejs:1`. */
  static async start(lab: Lab, manager: LabHost, rng: Rng): Promise<SiteBursts> {
    for (const host of lab.hosts()) {
      await host.exec(["sh", "-c", `echo "${manager.addr} ${NAMES.join(" ")}" >>/etc/hosts`]);
    }
    const where = { addrs: lab.hosts().map(({ addr }) => addr), names: NAMES };
    const visitors = await Reporter.start<SiteVisit>(lab, "site-visitors-main.ts", where);
    const bursts = new SiteBursts(lab, manager, rng, visitors);
    await mkdir(bursts.#posts, { recursive: true });
    return bursts;
  }

  /** One site goes, the others get new names, and new sites take the freed names and ports. */
  async burst(): Promise<void> {
    const before = [...this.#present.values()];
    const [gone, ...kept] = this.#shuffled([...this.#present.keys()]);
    const unused = this.#shuffled(NAMES.filter(name => !before.some(one => one.name === name)));
    await Promise.all([
      gone !== undefined && this.#remove(gone),
      ...kept.map((service, i) => this.#name(service, unused[i] ?? "", "update", "--label-add")),
    ]);
    const free = [...this.#shuffled(before.map(({ name }) => name)), ...unused.slice(kept.length)];
    await Promise.all(free.slice(0, SITES - kept.length).map(name => this.#create(name)));
    await this.#untilServed();
    for (const ownership of before) ownership.toMs = Date.now();
  }

  /** Returns what is wrong, and the number of answers. */
  async judge(): Promise<{ readonly faults: readonly string[]; readonly answers: number }> {
    const visits = this.#visitors.lines;
    const faults = misdirected(visits, this.#history).map(
      ({ addr, name, service }) => `${service} answered for ${name} at ${addr}`,
    );
    const seen = new Set<string>();
    for (const file of await readdir(this.#posts)) {
      for (const path of (await readFile(join(this.#posts, file), "utf8")).match(/.+/g) ?? []) {
        if (seen.has(path)) faults.push(`POST ${path} ran twice`);
        seen.add(path);
      }
    }
    if (![...seen].some(path => path.startsWith("/abort"))) faults.push("no POST was aborted");
    for (const host of this.#lab.hosts()) {
      const masters = (await host.exec(["pgrep", "-c", "-P", "1", "-x", "haproxy"])).trim();
      if (masters !== "1") faults.push(`${host.name} runs ${masters} proxies`);
    }
    return { faults, answers: visits.filter(({ service }) => service !== "").length };
  }

  stop(): void {
    this.#visitors.stop();
  }

  async #remove(service: string): Promise<void> {
    this.#present.delete(service);
    await must(this.#manager, "service", "rm", service);
  }

  #create(name: string): Promise<void> {
    this.#created += 1;
    const service = `site${this.#created}`;
    const flags = [
      ["--hostname", service, "--config", "source=echo,target=/echo.mjs", "-e", "POSTS=/posts"],
      ["--mount", `type=bind,src=${this.#posts},dst=/posts`, "--entrypoint", "node /echo.mjs"],
    ];
    return this.#name(service, name, "create", ...flags.flat(), "--label");
  }

  /** The words end with the flag for the label. */
  async #name(service: string, name: string, verb: string, ...words: string[]): Promise<void> {
    const ownership = { name, service, fromMs: Date.now(), toMs: Number.POSITIVE_INFINITY };
    this.#history.push(ownership);
    this.#present.set(service, ownership);
    const which = verb === "create" ? ["--name", service, "nodejs:1"] : [service];
    await must(
      this.#manager,
      "service",
      verb,
      "-d",
      ...words,
      `swarmd.host=${name}:8080`,
      ...which,
    );
  }

  /** Routes change all at once, so a host that serves the new names has dropped the old ones. */
  async #untilServed(): Promise<void> {
    const sinceMs = Date.now();
    for (const { name, service } of this.#present.values()) {
      for (const { addr } of this.#lab.hosts()) {
        const isIt = (visit: SiteVisit): boolean =>
          visit.startedMs > sinceMs &&
          visit.addr === addr &&
          visit.name === name &&
          visit.service === service;
        await until(`${service} answers for ${name} at ${addr}`, () =>
          this.#visitors.lines.some(isIt),
        );
      }
    }
  }

  #shuffled(items: readonly string[]): string[] {
    const left = [...items];
    return items.flatMap(() => left.splice(randomInt(this.#rng, left.length), 1));
  }
}
