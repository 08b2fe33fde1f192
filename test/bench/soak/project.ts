import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cp, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../../src/base/errors.ts";
import { remembered } from "../../../src/base/lookups.ts";
import { MS_PER_MINUTE } from "../../../src/base/units.ts";
import { pause } from "../../chaos/pause.ts";
import { cutLogsOften } from "../../chaos/swarm-settings.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "../../lab/plan.ts";
import { must } from "../../lab/run.ts";
import { outputUntil, until } from "../../support/e2e.ts";
import type { Phase, Sample } from "./report.ts";

export const METRICS_ADDR = "127.0.0.1:9323";

const SHOP = join(import.meta.dirname, "shop");
const LONG = { timeoutMs: 10 * MS_PER_MINUTE };
const USE_MS = 15_000;
/** Each release has a layer of this size, so an image that stays shows on the disk. */
const LAYER_BYTES = 1e6;
const RECEIVER = { addr: clientAddr(DEFAULT_NETWORK), port: 8_099 };

/** A compose project in the lab, with its users. The last host is their laptop. */
export class Project {
  readonly hosts: readonly LabHost[];
  readonly #lab: Lab;
  readonly #manager: LabHost;
  readonly #laptop: LabHost;
  readonly #dir: string;
  /** By activity. */
  readonly #tallies = new Map<string, { done: number; failed: number }>();
  #runs = 0;

  private constructor(lab: Lab) {
    this.#lab = lab;
    this.#manager = lab.host("m1");
    this.#laptop = lab.host("w2");
    this.hosts = lab.hosts().slice(0, -1);
    this.#dir = join(lab.dir, "shop");
  }

  static async deploy(lab: Lab): Promise<Project> {
    const project = new Project(lab);
    await project.#deploy();
    return project;
  }

  /** Returns when the signal has aborted and all work has ended. */
  async live(phase: Phase, end: AbortSignal): Promise<void> {
    await this.#manager.swarmd(["cron", phase === "releases" ? "suspend" : "resume", "shop_job"]);
    const repeat = async (everyMs: number, work: () => Promise<void>): Promise<void> => {
      while (!end.aborted) await Promise.all([work(), pause(everyMs, end)]);
    };
    const release = (): Promise<void> => this.#try("releases", () => this.#release());
    await Promise.all([
      repeat(USE_MS, () => this.#use()),
      phase !== "jobs" && repeat(MS_PER_MINUTE, release),
    ]);
  }

  async counts(): Promise<Sample["counts"]> {
    const metrics = await this.#manager.exec(["curl", "-sSf", `http://${METRICS_ADDR}/metrics`]);
    const [, runs = this.#runs] =
      /^swarmd_cron_runs_total\{.*"complete".*\} (\d+)$/m.exec(metrics) ?? [];
    this.#runs = Number(runs);
    return { jobs: this.#runs, releases: this.#tallies.get("releases")?.done ?? 0 };
  }

  summary(): string {
    const parts = [...this.#tallies].map(
      ([name, { done, failed }]) =>
        `${done} ${name}${failed > 0 ? ` (${failed} more failed)` : ""}`,
    );
    return [`${this.#runs} runs of the job`, ...parts].join(", ");
  }

  async #deploy(): Promise<void> {
    const [manager, laptop] = [this.#manager, this.#laptop];
    await laptop.swarmd(["leave"]);
    await laptop.stop();
    await until("the laptop is not a node", async () => {
      await manager.swarmd(["node", "rm", "--force", laptop.name]);
      return true;
    });
    await cutLogsOften(this.hosts);
    await manager.swarmd(["edge", "on", "--no-certificates"]);
    const url = this.#startReceiver();
    await manager.swarmd(["notify", "add", "ops", url, "--heartbeat", url]);
    await cp(SHOP, this.#dir, { recursive: true });
    await this.#release();
    const bucket = join(this.#lab.dir, "bucket");
    await mkdir(bucket);
    await manager.swarmd(["bucket", "set", bucket, "--recovery-file", `${bucket}.recovery`], LONG);
  }

  /** It ends with the lab. */
  #startReceiver(): string {
    const { addr, port } = RECEIVER;
    const script = `http.createServer((q, a) => q.resume().on("end", () => a.end())).listen(${port}, "${addr}")`;
    const [program = "", ...args] = this.#lab.clientCommand([process.execPath, "-e", script]);
    spawn(program, args, { stdio: "ignore" }).unref();
    return `http://${addr}:${port}/`;
  }

  async #release(): Promise<void> {
    const version = randomBytes(8).toString("hex");
    await writeFile(join(this.#dir, "web/layer"), randomBytes(LAYER_BYTES));
    for (const file of ["token", "settings"]) await writeFile(join(this.#dir, file), version);
    const docker = `DOCKER_HOST=unix://${this.#laptop.dockerSocketPath}`;
    const up = ["swarmd", "-H", `unix://${this.#manager.socketPath}`, "compose", "up"];
    await this.#laptop.exec(["env", "-C", this.#dir, docker, ...up], LONG);
  }

  /** Each time through another host. */
  async #use(): Promise<void> {
    const turn = this.#tallies.get("watches")?.done ?? 0;
    const managers = this.hosts.filter(({ role }) => role === "manager");
    const via = managers[turn % managers.length] ?? this.#manager;
    const urls = this.hosts.map(({ addr }) => `http://${addr}/?[1-10]`);
    const follow = (path: string): Promise<string> => {
      const curl = ["curl", "-sSfN", "--unix-socket", via.socketPath, `http://d${path}`];
      return outputUntil(via, curl, output => output !== "");
    };
    const visit = ["curl", "-sSf", "--fail-early", "-H", "Host: shop.example.com", ...urls];
    await this.#try("rounds of visits", () => must("visitor", this.#lab.clientCommand(visit)));
    await this.#try("shells", () => via.swarmDocker(["exec", "shop_db.1", "cat", "/data/now"]));
    await this.#try("followed logs", () =>
      follow("/services/shop_web/logs?follow=1&stdout=1&tail=1"),
    );
    await this.#try("watches", () => follow("/swarmd/v1/watch"));
  }

  /** A shell can meet the pause of a backup. The summary shows if failures are more than that. */
  async #try(name: string, work: () => Promise<unknown>): Promise<void> {
    const tally = remembered(this.#tallies, name, () => ({ done: 0, failed: 0 }));
    try {
      await work();
      tally.done += 1;
    } catch (error) {
      tally.failed += 1;
      console.error(`${name}: ${errorMessage(error)}`);
    }
  }
}
