import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../../src/base/clock.ts";
import { MS_PER_S } from "../../../src/base/units.ts";
import { realClock } from "../../../src/system/real.ts";
import type { Lab } from "../../lab/lab.ts";
import { prepareCluster } from "../../support/django.ts";
import { loadNow } from "../cluster/machine.ts";
import { sidesOf } from "../guestbook-lab.ts";
import { Copy, type Measured } from "./copy.ts";
import type { Figures } from "./figures.ts";
import type { Row, Series } from "./goals.ts";
import type { Fault, Project } from "./projects.ts";

const REPLICAS = 3;
/** Copies begin one after another, so that their builds and starts do not coincide. */
const STAGGER_MS = 4_000;

export interface Plan {
  readonly rows: readonly Row[];
  /** Releases of each row. */
  readonly good: number;
  readonly bad: number;
  readonly copies: number;
  readonly hasPeer: boolean;
  /** The file for the output of the commands, and for the failed requests. */
  readonly log: string;
}

type Releases = Pick<Series, "own" | "peer">;

/** The releases of one project with one build of swarmd, in a new lab. */
export class Trial {
  readonly #lab: Lab;
  readonly #project: Project;
  readonly #plan: Plan;

  constructor(lab: Lab, project: Project, plan: Plan) {
    this.#lab = lab;
    this.#project = project;
    this.#plan = plan;
  }

  /** Tells the releases of each row when it has ended. Leaves the lab running. */
  async *run(swarmdBin: string): AsyncGenerator<Releases & Pick<Series, "row">> {
    await this.#lab.down();
    await this.#lab.up({ managers: 1, workers: 1, swarmdBin });
    await prepareCluster(this.#lab);
    const [side, peerSide] = sidesOf(this.#lab);
    await this.#project.provideImages(side.laptop);
    const { rows, hasPeer, copies, bad } = this.#plan;
    const copy = (number: number): Copy =>
      new Copy(this.#project, { ...side, dir: join(this.#lab.dir, `site${number}`) });
    const first = copy(1);
    const peers = hasPeer ? [new Copy(this.#project, peerSide)] : [];
    const both = [first, ...peers];
    await Promise.all(both.map(one => one.create()));

    if (rows.includes("good"))
      yield { row: "good", ...(await this.#inTurns("good", first, peers)) };
    const faults = rows.filter(row => row === "crash" || row === "500");
    if (rows.includes("replicas")) {
      await Promise.all(both.map(one => one.setReplicas(REPLICAS)));
      yield { row: "replicas", ...(await this.#inTurns("replicas", first, peers)) };
      if (faults.length > 0) await Promise.all(both.map(one => one.setReplicas(1)));
    }
    if (faults.length === 0) return;

    // Only now, because idle copies would disturb the times of the good releases.
    const others = Array.from({ length: Math.min(copies, bad) - 1 }, (_, i) => copy(i + 2));
    await staggered(others, one => one.create());
    for (const row of faults) {
      const [own, peer] = await Promise.all([
        this.#atOnce(row, [first, ...others]),
        Promise.all(peers.map(one => this.#release(row, one, row))),
      ]);
      yield { row, own, peer };
    }
  }

  async #inTurns(row: Row, own: Copy, peers: readonly Copy[]): Promise<Releases> {
    const releases: Record<keyof Releases, Figures[]> = { own: [], peer: [] };
    for (let turn = 0; turn < this.#plan.good; turn += 1) {
      releases.own.push(await this.#release(row, own, null));
      for (const peer of peers) releases.peer.push(await this.#release(row, peer, null));
    }
    return releases;
  }

  async #atOnce(fault: Fault, copies: readonly Copy[]): Promise<readonly Figures[]> {
    const releases: Figures[] = [];
    let left = this.#plan.bad;
    await staggered(copies, async copy => {
      while (left > 0) {
        left -= 1;
        releases.push(await this.#release(fault, copy, fault));
      }
    });
    return releases;
  }

  async #release(row: Row, copy: Copy, fault: Fault | null): Promise<Figures> {
    const measured = await copy.release(fault);
    const { failed, requests, slowestS, commandS, isBrokenAtEnd } = measured.figures;
    const title =
      `${this.#project.name}, ${row}, ${copy.name}: exit code ${measured.code} after ` +
      `${commandS.toFixed(1)} s, ${failed} of ${requests} failed, slowest ${slowestS.toFixed(2)} s` +
      `${isBrokenAtEnd ? ", still failing" : ""}; ${loadNow()}`;
    console.log(title);
    await appendFile(this.#plan.log, `${title}\n${timeline(measured)}\n\n`);
    return measured.figures;
  }
}

/** Waits for all of them, also after a failure, so that nothing uses the lab when it is removed. */
async function staggered(
  copies: readonly Copy[],
  work: (copy: Copy) => Promise<void>,
): Promise<void> {
  const results = await Promise.allSettled(
    copies.map((copy, i) => sleep(realClock, i * STAGGER_MS).then(() => work(copy))),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** The command's lines, and the requests at which failures begin and end. */
function timeline({ startMs, lines, visits }: Measured): string {
  const changes = visits
    .toSorted((a, b) => a.startMs - b.startMs)
    .filter((one, i, all) => one.status !== (all[i - 1]?.status ?? 200))
    .map(one => ({ atMs: one.startMs, text: `> visitors get ${one.status || one.body}` }));
  const events = [...lines, ...changes].toSorted((a, b) => a.atMs - b.atMs);
  const at = (ms: number): string => ((ms - startMs) / MS_PER_S).toFixed(2).padStart(7);
  return [
    new Date(startMs).toISOString(),
    ...events.map(one => `${at(one.atMs)} ${one.text}`),
  ].join("\n");
}
