import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NODE_FLAGS } from "../../packaging/node-flags.ts";
import { LabError } from "../lab/errors.ts";
import { type Answer, accepts, type RequestOptions, request } from "../lab/http.ts";
import { type HostRole, labTag } from "../lab/plan.ts";
import { isRunning, readStat, signal, untilEnded } from "../lab/proc.ts";
import { describeFailure, plainEnv, type RunOptions, type RunResult, run } from "../lab/run.ts";
import { tail } from "../lab/service.ts";
import { eventually } from "../support/eventually.ts";

export interface ProcessHostPlan {
  readonly name: string;
  readonly role: HostRole;
  readonly addr: string;
  readonly clusterPort: number;
}

/**
 * The host's folder in memory, like `/run`. It is lost with the power, because the daemon keeps
 * secrets in memory only. On each Linux, all users can write to the tmpfs at `/dev/shm`.
 */
export function runDirOf(labDir: string, host: string): string {
  return `/dev/shm/swarmd-${process.getuid?.() ?? 0}-${labTag(labDir)}-${host}`;
}

/** The programs that hosts run. */
export interface HostPrograms {
  readonly swarmd: string;
  readonly engine: string;
}

interface Service {
  readonly name: "swarmd" | "engine";
  readonly command: readonly string[];
  readonly socket: string;
}

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 60_000;

/**
 * A host without isolation: a folder, an address on loopback, an Engine of processes and a swarmd.
 */
export class ProcessHost {
  readonly name: string;
  readonly role: HostRole;
  readonly addr: string;
  readonly clusterPort: number;
  readonly dir: string;
  readonly runDir: string;
  readonly #programs: HostPrograms;

  constructor(labDir: string, plan: ProcessHostPlan, programs: HostPrograms) {
    this.name = plan.name;
    this.role = plan.role;
    this.addr = plan.addr;
    this.clusterPort = plan.clusterPort;
    this.dir = join(labDir, plan.name);
    this.runDir = runDirOf(labDir, plan.name);
    this.#programs = programs;
  }

  get socketPath(): string {
    return join(this.runDir, "swarmd.sock");
  }

  get dockerSocketPath(): string {
    return join(this.dir, "docker.sock");
  }

  get logPath(): string {
    return this.#logOf("swarmd");
  }

  async create(): Promise<void> {
    mkdirSync(this.dir, { recursive: true });
    const settings = {
      "data-dir": join(this.dir, "data"),
      socket: this.socketPath,
      "docker-host": this.dockerSocketPath,
      "network-plugin": "none",
      "listen-addr": `${this.addr}:${this.clusterPort}`,
      "advertise-addr": this.addr,
    };
    // JSON is YAML.
    writeFileSync(this.#configPath, `${JSON.stringify(settings, null, 2)}\n`);
    await this.poweron();
  }

  async pid(): Promise<number | null> {
    return this.#pidOf("swarmd");
  }

  async enginePid(): Promise<number | null> {
    return this.#pidOf("engine");
  }

  isPoweredOn(): boolean {
    return this.#pidOf("engine") !== null;
  }

  /** Runs a command with this host's daemon, and returns the result for any exit code. */
  trySwarmd(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    const env = plainEnv({ SWARMD_HOST: `unix://${this.socketPath}` });
    return run([...this.#swarmdCommand, ...args], { env, ...options });
  }

  /** Does the same and returns the standard output. Throws unless the exit code is 0. */
  async swarmd(args: readonly string[], options: RunOptions = {}): Promise<string> {
    const result = await this.trySwarmd(args, options);
    if (result.code === 0) return result.stdout;
    throw new LabError(describeFailure(this.name, ["swarmd", ...args], result));
  }

  /** Sends a request to this host's swarmd. */
  request(method: string, path: string, body?: unknown, options?: RequestOptions): Promise<Answer> {
    return request(this.socketPath, method, path, body, options);
  }

  /** Starts swarmd and waits until it answers. */
  async start(flags: readonly string[] = []): Promise<void> {
    const command = [...this.#swarmdCommand, "daemon", "--config", this.#configPath, ...flags];
    await this.#start({ name: "swarmd", command, socket: this.socketPath });
  }

  /** Sends SIGTERM to swarmd and waits for its end. */
  async stop(): Promise<void> {
    await this.#end("swarmd", "SIGTERM");
  }

  /** Sends SIGKILL to swarmd. */
  async kill(): Promise<void> {
    await this.#end("swarmd", "SIGKILL");
  }

  /** Ends all programs of the host at once and removes its memory. The disk remains. */
  async poweroff(): Promise<void> {
    if ((await this.pid()) !== null) await this.kill();
    if (this.isPoweredOn()) await this.#end("engine", "SIGTERM");
    rmSync(this.runDir, { recursive: true, force: true });
  }

  async poweron(): Promise<void> {
    if (this.isPoweredOn()) throw new LabError(`${this.name} is powered on already`);
    mkdirSync(this.runDir, { mode: 0o700 });
    const command = [
      ...[process.execPath, this.#programs.engine, "--name", this.name, "--host", this.addr],
      ...["--dir", join(this.dir, "engine"), "--socket", this.dockerSocketPath],
    ];
    await this.#start({ name: "engine", command, socket: this.dockerSocketPath });
    await this.start();
  }

  get #configPath(): string {
    return join(this.dir, "swarmd.yaml");
  }

  get #swarmdCommand(): readonly string[] {
    const { swarmd } = this.#programs;
    return swarmd.endsWith(".js") ? [process.execPath, ...NODE_FLAGS, swarmd] : [swarmd];
  }

  #logOf(name: Service["name"]): string {
    return join(this.dir, `${name}.log`);
  }

  async #start({ name, command, socket }: Service): Promise<void> {
    const log = openSync(this.#logOf(name), "a");
    rmSync(socket, { force: true });
    const [program = "", ...args] = command;
    const child = spawn(program, args, {
      env: plainEnv(),
      detached: true,
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    child.unref();
    const what = `${this.name}: ${name}`;
    const pid = await startedPid(child, what);
    writeFileSync(join(this.dir, `${name}.pid`), `${pid} ${readStat(pid)?.startTicks ?? 0}\n`);
    const state = await eventually(
      async () => {
        if (await accepts(socket)) return "up";
        return isRunning(pid) ? null : "ended";
      },
      { what: `${what} answers`, timeoutMs: START_TIMEOUT_MS },
    );
    if (state === "up") return;
    throw new LabError(
      `${what} ended at its start; its log ends:\n${await tail(this.#logOf(name))}`,
    );
  }

  async #end(name: Service["name"], how: "SIGTERM" | "SIGKILL"): Promise<void> {
    const pid = this.#pidOf(name);
    if (pid === null) throw new LabError(`${this.name}: ${name} does not run`);
    signal(pid, how);
    await untilEnded(pid, `${this.name}: ${name} after ${how}`, STOP_TIMEOUT_MS);
  }

  /** Returns null if the program does not run, also if another process has its number now. */
  #pidOf(name: Service["name"]): number | null {
    let text = "";
    try {
      text = readFileSync(join(this.dir, `${name}.pid`), "utf8");
    } catch {
      return null; // It was never started.
    }
    const [pid = 0, startTicks] = text.split(" ").map(Number);
    return isRunning(pid) && readStat(pid)?.startTicks === startTicks ? pid : null;
  }
}

function startedPid(child: ChildProcess, what: string): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", error => reject(new LabError(`${what}: ${error.message}`, error)));
    if (child.pid !== undefined) resolve(child.pid);
  });
}
