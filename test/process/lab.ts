import { existsSync, readFileSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { build } from "esbuild";
import { formCluster } from "../lab/cluster.ts";
import { saveJson } from "../lab/context.ts";
import { LabError, UsageError } from "../lab/errors.ts";
import { planHosts, socketPathFault } from "../lab/plan.ts";
import { Ports } from "./engine/ports.ts";
import { type HostPrograms, ProcessHost, type ProcessHostPlan } from "./host.ts";

export interface ProcessLabOptions {
  readonly managers: number;
  readonly workers: number;
  /** `bare` forms no cluster. */
  readonly mode: "cluster" | "bare";
  /** A script that the hosts run with Node.js, or the launcher of a package. */
  readonly swarmdBin: string;
}

interface LabFile {
  readonly hosts: readonly ProcessHostPlan[];
  readonly programs: HostPrograms;
}

const ENGINE_SOURCE = resolve(import.meta.dirname, "engine/main.ts");
/** Each host has its own address, because all of 127.0.0.0/8 is this machine. */
const LOOPBACK = "127.0.0.";

/**
 * Hosts that need no rights. All programs are ordinary processes of this user, on loopback and in
 * one folder. swarmd is the real one, and containers are processes (test/process/engine).
 */
export class ProcessLab {
  readonly dir: string;

  constructor(dir: string) {
    this.dir = resolve(dir);
  }

  isUp(): boolean {
    return existsSync(this.#file);
  }

  /** Returns the hosts, managers first. Empty if there is no lab. */
  hosts(): ProcessHost[] {
    if (!this.isUp()) return [];
    const { hosts, programs } = JSON.parse(readFileSync(this.#file, "utf8")) as LabFile;
    return hosts.map(plan => new ProcessHost(this.dir, plan, programs));
  }

  host(name: string): ProcessHost {
    const host = this.hosts().find(one => one.name === name);
    if (host === undefined) throw new UsageError(`no host "${name}" in ${this.dir}`);
    return host;
  }

  async up({ managers, workers, mode, swarmdBin }: ProcessLabOptions): Promise<void> {
    const fault = socketPathFault(this.dir);
    if (fault !== null) throw new LabError(fault);
    if (this.isUp()) throw new LabError(`the hosts in ${this.dir} are up already`);
    // Data directories hold keys.
    await mkdir(this.dir, { recursive: true, mode: 0o700 });
    const programs = { swarmd: resolve(swarmdBin), engine: join(this.dir, "engine.mjs") };
    await build({
      entryPoints: [ENGINE_SOURCE],
      outfile: programs.engine,
      bundle: true,
      platform: "node",
      format: "esm",
    });
    const hosts = await Promise.all(
      planHosts(managers, workers).map(async ({ name, role }, at) => {
        const addr = `${LOOPBACK}${at + 1}`;
        return { name, role, addr, clusterPort: await new Ports(addr).take() };
      }),
    );
    const file: LabFile = { hosts, programs };
    await saveJson(this.#file, file);
    await Promise.all(this.hosts().map(host => host.create()));
    if (mode === "cluster") await formCluster(this.hosts());
  }

  /** Ends all programs and removes the folder, also if only a part exists. */
  async down(): Promise<void> {
    await Promise.all(this.hosts().map(host => host.poweroff()));
    await rm(this.dir, { recursive: true, force: true });
  }

  get #file(): string {
    return join(this.dir, "hosts.json");
  }
}
