import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Test } from "tap";
import { plainEnv } from "../lab/run.ts";
import { eventually } from "./eventually.ts";
import { programCommand } from "./program.ts";

const MAIN = resolve(import.meta.dirname, "daemon-main.ts");

type LogLine = Readonly<Record<string, unknown>> & { readonly msg: string };

/** Starts the daemon. `command` ends with the program and its arguments. */
type Starter = (command: readonly string[]) => readonly string[];

/** `swarmd daemon` as a separate program, without an Engine and outside a cluster. */
export class DaemonProgram {
  readonly dir: string;
  readonly socketPath: string;
  readonly #child: ChildProcess;
  #log = "";

  private constructor(dir: string, child: ChildProcess) {
    this.dir = dir;
    this.socketPath = join(dir, "run/swarmd.sock");
    this.#child = child;
    child.stderr?.on("data", (chunk: Buffer) => {
      this.#log += chunk.toString();
    });
  }

  /** Ends the daemon and removes its folder after the test. */
  static async start(
    t: Test,
    settings: object = {},
    starter: Starter = command => command,
  ): Promise<DaemonProgram> {
    // The path of a socket must be short.
    const dir = mkdtempSync(join(tmpdir(), "swarmd-daemon-"));
    writeSettings(dir, settings);
    const program = await programCommand(MAIN);
    const [file = "", ...args] = starter([...program, "--config", join(dir, "swarmd.yaml")]);
    const child = spawn(file, args, { env: plainEnv(), stdio: ["ignore", "ignore", "pipe"] });
    const daemon = new DaemonProgram(dir, child);
    t.teardown(async () => {
      daemon.signal("SIGTERM");
      await daemon.ended();
      rmSync(dir, { recursive: true, force: true });
    });
    return daemon;
  }

  /** All that the daemon has written to standard error. */
  get log(): string {
    return this.#log;
  }

  writeSettings(settings: object): void {
    writeSettings(this.dir, settings);
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Waits for the line with this message, and returns it. Counts from 1. */
  logged(message: string, count = 1): Promise<LogLine> {
    return eventually(
      () => {
        if (this.#hasEnded) throw new Error(`the daemon has stopped:\n${this.#log}`);
        const lines = this.#log.split("\n").filter(line => line.startsWith("{"));
        const found = lines.map(line => JSON.parse(line) as LogLine);
        return found.filter(({ msg }) => msg === message)[count - 1];
      },
      { what: `the daemon logs '${message}'` },
    );
  }

  /** Resolves with the exit code. */
  async ended(): Promise<number | null> {
    if (!this.#hasEnded) await once(this.#child, "close");
    return this.#child.exitCode;
  }

  get #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }
}

function writeSettings(dir: string, settings: object): void {
  const own = {
    "data-dir": join(dir, "data"),
    socket: join(dir, "run/swarmd.sock"),
    "docker-host": join(dir, "docker.sock"),
    "network-plugin": "none",
  };
  // JSON is YAML.
  writeFileSync(join(dir, "swarmd.yaml"), JSON.stringify({ ...own, ...settings }));
}
