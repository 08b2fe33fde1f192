import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { mkdir, mkdtemp, open, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Test } from "tap";
import { Calendar } from "../lab/calendar.ts";
import { type Answer, accepts, type RequestOptions, request } from "../lab/http.ts";
import { planHost } from "../lab/plan.ts";
import { must, plainEnv } from "../lab/run.ts";
import { tail } from "../lab/service.ts";
import { until } from "../support/e2e.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { BUCKET, fixtureOf, type Recording } from "./fixture.ts";
import { ReplayedEngine } from "./replayed-engine.ts";

/** Runs today's program on a fixture. The caller must have mounts of its own. */

const PROGRAM = resolve(import.meta.dirname, "../../dist/swarmd.js");
const COMMAND_TIMEOUT_MS = 300_000;

/** Gives each host a network namespace with its recorded address, and hides the machine's sockets. */
export async function prepareNamespaces(): Promise<void> {
  const script = `mount -t tmpfs stored /run; ip netns add m1; ip netns add w1
    ip -n m1 link add eth0 type veth peer eth0 netns w1
    up() { ip -n $1 link set lo up; ip -n $1 addr add $2/24 dev eth0; ip -n $1 link set eth0 up; }
    up m1 ${planHost("m1").addr}; up w1 ${planHost("w1").addr}`;
  await must("test", ["sh", "-ec", script]);
}

/** A fresh copy of a fixture, on the day of its recording. */
export class Unpacked {
  readonly dir: string;
  readonly calendar: Calendar;
  readonly #recording: Recording;
  readonly #hosts: StoredHost[] = [];

  private constructor(dir: string, recording: Recording, calendar: Calendar) {
    this.dir = dir;
    this.#recording = recording;
    this.calendar = calendar;
  }

  static async open(t: Test, recording: Recording): Promise<Unpacked> {
    const dir = await mkdtemp(join(tmpdir(), "swarmd-stored-"));
    const script = `tar -xpf "$1" --numeric-owner; mkdir -p bucket; mount --bind bucket ${BUCKET}`;
    await must("test", ["sh", "-ec", script, "sh", fixtureOf(recording.commit).archive], {
      cwd: dir,
    });
    // So no certificate has expired, and no backup or history is too old to be kept.
    const calendar = await Calendar.create(join(dir, "clock"), PROGRAM, 0);
    await calendar.setAhead(recording.atMs - calendar.nowMs);
    const unpacked = new Unpacked(dir, recording, calendar);
    t.teardown(async () => {
      for (const host of unpacked.#hosts.toReversed()) {
        await host.stop();
        if (!t.passing()) t.comment(`the log of ${host.name} ends:\n${await tail(host.logPath)}`);
      }
      await must("test", ["umount", "--lazy", BUCKET]);
      await rm(dir, { recursive: true });
    });
    return unpacked;
  }

  /** A recorded host, with its data directory, its volumes and its containers. */
  async recordedHost(name: string): Promise<StoredHost> {
    const dir = join(this.dir, name);
    await mkdir(join(dir, "docker"));
    await rename(join(dir, "volumes"), join(dir, "docker/volumes"));
    return this.#start(name, dir, await this.engineAnswers(name));
  }

  /** A host without any data, in place of the manager. */
  async newHost(): Promise<StoredHost> {
    const dir = join(this.dir, "new");
    await mkdir(join(dir, "docker/volumes"), { recursive: true });
    const { "/info": info, "/version": version } = await this.engineAnswers("m1", dir);
    return this.#start("m1", dir, {
      "/info": info,
      "/version": version,
      "/volumes": { Volumes: [] },
    });
  }

  /** What the host's Engine has answered, with `dir` in place of the host's directory. */
  async engineAnswers(name: string, dir = join(this.dir, name)): Promise<Record<string, unknown>> {
    const text = await readFile(join(this.dir, name, "engine.json"), "utf8");
    return JSON.parse(text.replaceAll(join(this.#recording.labDir, name), dir));
  }

  async #start(name: string, dir: string, answers: Record<string, unknown>): Promise<StoredHost> {
    const engine = new ReplayedEngine(answers, join(dir, "docker"));
    const host = new StoredHost(name, dir, engine, this.calendar.swarmdBin);
    this.#hosts.push(host);
    await host.start();
    return host;
  }
}

export class StoredHost {
  readonly name: string;
  readonly addr: string;
  readonly dir: string;
  readonly engine: ReplayedEngine;
  readonly logPath: string;
  readonly #socketPath: string;
  readonly #program: string;
  #daemon: ChildProcess | null = null;

  constructor(name: string, dir: string, engine: ReplayedEngine, program: string) {
    this.name = name;
    this.addr = planHost(name).addr;
    this.dir = dir;
    this.engine = engine;
    this.logPath = join(dir, "swarmd.log");
    // The daemon keeps secrets beside its socket, and only in memory.
    this.#socketPath = join(mkdtempSync("/run/swarmd-"), "swarmd.sock");
    this.#program = program;
  }

  async start(): Promise<void> {
    await this.engine.start();
    const config = join(this.dir, "swarmd.yaml");
    const settings = {
      "data-dir": join(this.dir, "data"),
      socket: this.#socketPath,
      "docker-host": this.engine.socketPath,
      "network-plugin": "none",
      "api-addr": `${this.addr}:${PEOPLE_PORT}`,
    };
    await writeFile(config, JSON.stringify(settings));
    await using log = await open(this.logPath, "a");
    // Without the right to mount, the daemon makes no pool for the standby on one of the machine's devices.
    const script = 'hostname "$0"; exec setpriv --bounding-set=-sys_admin "$@"';
    const command = ["sh", "-ec", script, this.name, this.#program, "daemon", "--config", config];
    // The reverse proxy outlives its daemon, but not the namespace of their processes.
    const namespaces = ["unshare", "--uts", "--pid", "--kill-child", "--mount-proc"];
    const daemon = spawn("nsenter", [this.#network, ...namespaces, ...command], {
      env: plainEnv(),
      stdio: ["ignore", log.fd, log.fd],
    });
    this.#daemon = daemon;
    await until(
      `${this.name} answers`,
      async () => daemon.exitCode !== null || accepts(this.#socketPath),
    );
    if (daemon.exitCode !== null)
      throw new Error(`${this.name} has exited: ${await tail(this.logPath)}`);
  }

  get #network(): string {
    return `--net=/run/netns/${this.name}`;
  }

  async stop(): Promise<void> {
    if (this.#daemon?.kill("SIGKILL")) await once(this.#daemon, "exit");
    await this.engine.close();
  }

  folderOf(volume: string): string {
    return join(this.dir, "docker/volumes", volume, "_data");
  }

  request(method: string, path: string, body?: unknown, options?: RequestOptions): Promise<Answer> {
    return request(this.#socketPath, method, path, body, options);
  }

  /** Runs a script in the fixture's directory. In it, `swarmd` is today's command for this host. */
  sh(script: string): Promise<string> {
    const command = `swarmd() { ${this.#program} -H unix://${this.#socketPath} "$@"; }; ${script}`;
    const cwd = join(this.dir, "..");
    return must(this.name, ["nsenter", this.#network, "sh", "-ec", command], {
      cwd,
      timeoutMs: COMMAND_TIMEOUT_MS,
    });
  }
}
