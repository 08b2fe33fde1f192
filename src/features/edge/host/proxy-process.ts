import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, sleep } from "../../../base/clock.ts";
import type { Commands } from "../../../base/commands.ts";
import { errnoOf } from "../../../base/errors.ts";
import { CONFIG_FILE } from "../core/haproxy.ts";
import type { AdminSocket } from "./admin-socket.ts";

const PROGRAM = "/usr/sbin/haproxy";
const PID_FILE = "haproxy.pid";
const POLL_MS = 10;
/** The time limit of a reload, not counting the time in which HAProxy reads its certificates. */
const RELOAD_TIMEOUT_MS = 10_000;

export interface ProxyProcessDeps {
  readonly socket: AdminSocket;
  readonly commands: Commands;
  readonly clock: Clock;
}

/**
 * Starts, reloads and stops HAProxy: a master with one worker, and old workers that finish their
 * connections. The current worker is identified by the admin socket, because the master's pid file and
 * command line are missing at times during a reload. SIGUSR1 stops a process gracefully, and SIGUSR2
 * makes a master reload.
 */
export class ProxyProcess {
  readonly #dir: string;
  readonly #config: string;
  readonly #deps: ProxyProcessDeps;
  /** How long the last `check` took, which tells how long HAProxy needs to read its certificates. */
  #checkMs = 0;

  constructor(dir: string, deps: ProxyProcessDeps) {
    this.#dir = dir;
    this.#config = join(dir, CONFIG_FILE);
    this.#deps = deps;
  }

  /** When the program was installed; 0 if it is missing. */
  async installedMs(): Promise<number> {
    return (await stat(PROGRAM).catch(() => null))?.mtimeMs ?? 0;
  }

  /** Rejects with HAProxy's message if it cannot use the files. */
  async check(): Promise<void> {
    const { commands, clock } = this.#deps;
    const beganMs = clock.monoMs();
    await commands.run([PROGRAM, "-c", "-f", this.#config]);
    this.#checkMs = clock.monoMs() - beganMs;
  }

  /** Reloads or starts HAProxy. Calls `follow` until the new worker has taken over, and returns its pid. */
  async load(follow: () => Promise<void>): Promise<number> {
    const { socket, commands, clock } = this.#deps;
    let before = await socket.workerPid();
    let parents = await proxyParents(this.#dir);
    // Just after a reload, an old worker may answer and then exit, so that its master is not found. Ask
    // again, or the code below would stop that master as a second proxy.
    if (!parents.has(before)) {
      before = await socket.workerPid();
      parents = await proxyParents(this.#dir);
    }
    const master = parents.get(before);
    // Any other master would share the ports, and keep its old configuration.
    for (const pid of mastersIn(parents)) if (pid !== master) sendSignal(pid, "SIGUSR1");
    await follow();
    if (master !== undefined) sendSignal(master, "SIGUSR2");
    else {
      const pidFile = join(this.#dir, PID_FILE);
      await commands.run([PROGRAM, "-W", "-D", "-f", this.#config, "-p", pidFile]);
    }
    const untilMs = clock.monoMs() + RELOAD_TIMEOUT_MS + 4 * this.#checkMs;
    let failure: unknown = new Error("HAProxy has not loaded its new configuration");
    while (clock.monoMs() < untilMs) {
      await follow();
      try {
        const pid = await socket.workerPid();
        if (pid !== 0 && pid !== before) return pid;
      } catch (error) {
        // The old worker may end while it is asked.
        failure = error;
      }
      await sleep(clock, POLL_MS, new AbortController().signal);
    }
    throw failure;
  }

  /** Frees the ports. Open connections are served to their end. */
  async stop(): Promise<void> {
    // Signals the workers too: a master may miss the signal just after a reload, but exits after its workers.
    for (const pid of (await proxyParents(this.#dir)).keys()) sendSignal(pid, "SIGUSR1");
  }

  /** Resolves when the processes have ended, so that the ports are free. */
  async kill(): Promise<void> {
    const { clock } = this.#deps;
    for (const pid of (await proxyParents(this.#dir)).keys()) sendSignal(pid, "SIGKILL");
    const untilMs = clock.monoMs() + RELOAD_TIMEOUT_MS;
    do await sleep(clock, POLL_MS);
    while (clock.monoMs() < untilMs && (await proxyParents(this.#dir)).size > 0);
  }
}

/** Maps the pid of each HAProxy process with the configuration in `dir` to its parent's pid. */
export async function proxyParents(dir: string): Promise<ReadonlyMap<number, number>> {
  const parents = new Map<number, number>();
  const own = new Set<number>();
  // Reads as empty if the process has exited meanwhile.
  const read = (pid: string, file: string): Promise<string> =>
    readFile(`/proc/${pid}/${file}`, "utf8").catch(() => "");
  for (const pid of (await readdir("/proc")).filter(name => /^\d+$/.test(name))) {
    const [, parent] = /^\d+ \(haproxy\) \S (\d+) /.exec(await read(pid, "stat")) ?? [];
    if (parent === undefined) continue;
    parents.set(Number(pid), Number(parent));
    // The command line tells this proxy from other HAProxy processes. A master has none while it reloads,
    // so it is recognized as the parent of its worker.
    if ((await read(pid, "cmdline")).includes(join(dir, CONFIG_FILE)))
      own.add(Number(pid)).add(Number(parent));
  }
  return new Map([...parents].filter(([pid]) => own.has(pid)));
}

function mastersIn(parents: ReadonlyMap<number, number>): readonly number[] {
  return [...parents].filter(([, parent]) => !parents.has(parent)).map(([pid]) => pid);
}

function sendSignal(pid: number, signal: "SIGUSR1" | "SIGUSR2" | "SIGKILL"): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (errnoOf(error) !== "ESRCH") throw error;
  }
}
