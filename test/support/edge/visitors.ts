import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { Lab } from "../../lab/lab.ts";
import { programCommand } from "../program.ts";

/** A request, or a long connection. While one is open, `endedMs` is 0. */
export interface Visit {
  readonly kind: "request" | "websocket" | "grpc";
  /** The address of the host that received it. */
  readonly addr: string;
  /** The host name of the container that has the long connection. */
  readonly task: string;
  readonly startedMs: number;
  readonly endedMs: number;
  /** Why it failed or ended; empty for a good request. */
  readonly why: string;
}

/** A host that lost power, until the visitors could use it again. A killed task has no address. */
export interface Outage {
  readonly addr: string;
  readonly fromMs: number;
  /** By now it was surely gone. */
  readonly goneMs: number;
  readonly toMs: number;
}

/** The proxy may use a connection to a task for this long, and sends no request twice. */
const REUSE_MS = 1_500;

/**
 * The visits that failed without a good reason. A long connection may end with its host or its
 * container. A request may fail if its host failed, or if it may have been sent to a container that
 * failed.
 */
export function lostVisits(
  visits: readonly Visit[],
  outages: readonly Outage[],
  runningTasks: ReadonlySet<string>,
): readonly Visit[] {
  return visits.filter(({ kind, addr, task, startedMs, endedMs, why }) => {
    if (why === "") return false;
    const isOpenAt = ({ fromMs, toMs }: Outage): boolean => startedMs <= toMs && endedMs >= fromMs;
    if (outages.some(outage => outage.addr === addr && isOpenAt(outage))) return false;
    if (kind !== "request") return runningTasks.has(task);
    return !outages.some(
      ({ fromMs, goneMs }) => startedMs <= goneMs + REUSE_MS && endedMs >= fromMs,
    );
  });
}

/** A program of this folder that runs outside the hosts, and prints lines of JSON. */
export class Reporter<T> {
  readonly lines: T[] = [];
  readonly #program: ChildProcess;

  private constructor(program: ChildProcess & { readonly stdout: Readable }) {
    this.#program = program;
    createInterface(program.stdout).on("line", line => this.lines.push(JSON.parse(line)));
  }

  static async start<T>(lab: Lab, file: string, options: object): Promise<Reporter<T>> {
    const program = await programCommand(join(import.meta.dirname, file));
    const [command = "", ...args] = lab.clientCommand([...program, JSON.stringify(options)]);
    return new Reporter(
      spawn(command, args, { stdio: ["ignore", "pipe", "inherit"], detached: true }),
    );
  }

  stop(): void {
    this.#program.stdout?.destroy();
    if (this.#program.pid !== undefined) process.kill(-this.#program.pid, "SIGKILL");
  }
}

/** Whether a new request by this host has succeeded since then. */
export function hasReached(visits: readonly Visit[], addr: string, sinceMs: number): boolean {
  return visits.some(visit => visit.addr === addr && visit.why === "" && visit.startedMs > sinceMs);
}
