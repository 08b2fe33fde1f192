import { join } from "node:path";
import { formCluster } from "../lab/cluster.ts";
import type { Lab, UpOptions } from "../lab/lab.ts";
import { condaProgram } from "../support/conda.ts";
import { eventually } from "../support/eventually.ts";
import { Checkout } from "./checkout.ts";
import type { Played } from "./core/evidence.ts";
import { describe, type Facts } from "./core/facts.ts";
import { type ClusterEvent, type History, SHARED_STEPS, type Step } from "./core/history.ts";
import { judge } from "./core/judge.ts";
import { cause } from "./events.ts";
import { COMPOSE_VERSION } from "./recordings.ts";
import { composeSide, type Side, swarmdSide } from "./side.ts";

/** m1 to m3 are the cluster. w1 is the server of `docker compose`, and builds for both sides. */
export const TWIN_LAB: UpOptions = {
  mode: "bare",
  managers: 3,
  workers: 1,
  // Look-ups of unknown names do not leave their host.
  engineArgs: ["--dns=127.0.0.1"],
};

export const DOCKER_COMPOSE = condaProgram(`docker-compose=${COMPOSE_VERSION}`, "docker-compose");

/** After `up -d`, a rolling update may still replace other replicas. */
const AGREEMENT_TIMEOUT_MS = 45_000;

/**
 * `docker compose down SERVICE` removes a network that only stopped containers use. These can never start
 * again, so there is nothing left to compare with.
 */
const BROKEN_BY_COMPOSE = /network [0-9a-f]{64} not found/;

export interface Comparison {
  /** Up to the first step with a fault. */
  readonly steps: readonly Played[];
  readonly faults: readonly string[];
}

/** Applies histories to `docker compose` and to a cluster. Several histories can run at a time, except those for which `affectsHosts` is true. */
export class Twin {
  /** The events that have happened. */
  readonly events: ClusterEvent[] = [];
  readonly #lab: Lab;
  readonly #compose: Side;
  readonly #swarmd: Side;
  readonly #checkouts = new Set<Checkout>();
  readonly #running = new Set<Promise<unknown>>();
  #lastEvent: Promise<unknown> = Promise.resolve();
  #projects = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#compose = composeSide(lab.host("w1"), DOCKER_COMPOSE.path);
    this.#swarmd = swarmdSide(lab.host("m1"), lab.hosts().slice(0, -1));
  }

  async prepare(): Promise<void> {
    const machine = this.#lab.host("w1");
    await formCluster(this.#swarmd.hosts);
    for (const image of ["twin/app:1", "twin/app:2", "twin/db:1", "twin/db:2"]) {
      const [, target, tag] = image.split(/[/:]/);
      const flags = [`--tag=${image}`, `--target=${target}`, `--build-arg=TAG=${tag}`];
      await machine.docker(["build", ...flags, join(import.meta.dirname, "image")]);
      await machine.publish(image);
    }
    // Two first builds would each make this layer, and the next build of one would miss its cache.
    await machine.docker(["build", "--tag=twin/cache", "-"], {
      input: SHARED_STEPS,
      env: { DOCKER_BUILDKIT: "0" },
    });
  }

  /** Returns the facts of `docker compose` after each step, until it has broken its own project. */
  async record(history: History): Promise<Facts[]> {
    const checkout = await this.#open(this.#compose);
    const recorded: Facts[] = [];
    for (const [index, step] of history.steps.entries()) {
      if (BROKEN_BY_COMPOSE.test(await checkout.take(step))) break;
      const facts = await checkout.observe();
      await checkout.storeData(facts, index);
      recorded.push(facts);
    }
    await checkout.close();
    return recorded;
  }

  async compare(history: History, recorded: readonly Facts[]): Promise<Comparison> {
    const checkout = await this.#open(this.#swarmd);
    const steps: Played[] = [];
    this.#checkouts.add(checkout);
    try {
      for (const [index, step] of history.steps.entries()) {
        const expected = recorded[index];
        if (expected === undefined) break;
        if (step.event) await this.#cause(step.event, checkout.project);
        steps.push(await this.#betweenEvents(() => play(checkout, step, expected, steps)));
        const { faults, accepted } = judge(steps);
        if (faults.length > 0 || accepted.some(row => row.endsHistory)) break;
      }
    } finally {
      this.#checkouts.delete(checkout);
      await this.#betweenEvents(() => checkout.close());
    }
    return { steps, faults: judge(steps).faults.map(describe) };
  }

  async #open(side: Side): Promise<Checkout> {
    this.#projects += 1;
    const dir = join(this.#lab.dir, "checkouts", `twin${this.#projects}`);
    const checkout = new Checkout(side, this.#lab, dir);
    await checkout.open();
    return checkout;
  }

  /** An event affects all projects, so it happens while none of them takes a step. */
  async #cause(event: ClusterEvent, project: string): Promise<void> {
    const idle = Promise.allSettled([this.#lastEvent, ...this.#running]);
    const happening = idle.then(() => {
      if (event !== "kill the leader")
        for (const checkout of this.#checkouts) checkout.expectMoves();
      return cause(event, this.#lab, project);
    });
    this.#lastEvent = happening;
    if (await happening) this.events.push(event);
  }

  #betweenEvents<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastEvent.then(work, work);
    this.#running.add(result);
    return result.finally(() => this.#running.delete(result));
  }
}

async function play(
  checkout: Checkout,
  step: Step,
  compose: Facts,
  earlier: readonly Played[],
): Promise<Played> {
  const output = await checkout.take(step);
  const deadlineMs = performance.now() + AGREEMENT_TIMEOUT_MS;
  const played = await eventually(
    async () => {
      const isLastLook = performance.now() > deadlineMs;
      const now = { ...step, output, compose, swarmd: await checkout.observe() };
      return isLastLook || judge([...earlier, now]).faults.length === 0 ? now : null;
    },
    { what: `the containers after ${step.command}: ${output}`, everyMs: 3_000 },
  );
  await checkout.storeData(compose, earlier.length);
  return played;
}
