import type { Clock, Timer } from "../../base/clock.ts";
import type { LineProgram, LinePrograms } from "../../base/commands.ts";
import { SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { inodeOf, NETNS_DIR } from "./host-facts.ts";

/** Programs that read commands line by line. Each process stays in one namespace. */
export type NamespaceTool = "nft" | "ip";

const COMMANDS: Readonly<Record<NamespaceTool, readonly string[]>> = {
  nft: ["nft", "-i"],
  ip: ["ip", "-force", "-batch", "-"],
};
const TIMEOUT_MS = 20_000;
/** These programs read byte by byte, so a new process is faster for longer input. */
const MAX_REQUEST_CHARS = 16_384;
/** Limit of running programs. A new one replaces the one that has been idle longest. */
export const MAX_PROGRAMS = 64;
/** An idle program ends after this time. */
export const IDLE_MS = 60_000;
/** Commands before a restart, because `nft -i` keeps every line in memory. */
const MAX_REQUESTS = 2_000;
const MAX_OUTPUT_CHARS = 64 * 1024;
const MAX_QUOTED_CHARS = 1_000;
/**
 * The digits of a *mark*, which ends each request (see `PooledProgram`). All marks have the same length, so
 * that the errors about them do too.
 */
const MARK_DIGITS = 5;
/** Marks that are sent at the start without commands, to learn the output of a success. */
const OPENING_MARKS = 2;

export interface CommandPoolDeps {
  readonly programs: LinePrograms;
  /**
   * The inode of a namespace in NETNS_DIR; null if it does not exist. Absent: use the host's own.
   */
  readonly inodeOf?: (namespace: string) => Promise<number | null>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * One running program and its pending requests.
 *
 * These programs print nothing when a command succeeds, so nothing shows that a request is done. Therefore a
 * *mark* follows each request: an unknown command, whose error message ends the output. The text of this
 * message differs between versions. So the program first gets two marks in a row, and the output between them
 * is what it prints when no command has failed.
 */
class PooledProgram {
  readonly #program: LineProgram;
  /** Inode of the program's namespace. */
  readonly namespace: number;
  #output = "";
  #requests = 0;
  /** Number of marks that the program has reported. */
  #marks = 0;
  /** The output between two marks without a failure. */
  #successOutput = "";
  #waiting: PromiseWithResolvers<string> | null = null;
  /** Since when the program is idle; null while it works. */
  idleSinceMs: number | null;
  ended = false;
  hasAnswered = false;

  constructor(
    programs: LinePrograms,
    command: readonly string[],
    namespace: number,
    nowMs: number,
  ) {
    this.namespace = namespace;
    this.idleSinceMs = nowMs;
    this.#program = programs.start(command, {
      onOutput: text => this.#onOutput(text),
      onEnded: () => this.#onEnded(),
    });
    for (let i = 0; i < OPENING_MARKS; i += 1) this.#program.write(`${markOf(i)}\n`);
  }

  get mustRestart(): boolean {
    return this.ended || this.#requests >= MAX_REQUESTS;
  }

  /** Runs commands. Returns their errors; empty if all succeeded. */
  run(commands: string): Promise<string> {
    const mark = markOf(OPENING_MARKS + this.#requests);
    this.#requests += 1;
    const errors = Promise.withResolvers<string>();
    this.#waiting = errors;
    if (this.ended) this.#onEnded();
    else this.#program.write(`${commands}\n${mark}\n`);
    return errors.promise;
  }

  /** Resolves when the program has ended and no longer holds its namespace. */
  async end(): Promise<void> {
    await this.#program.kill();
  }

  #onOutput(text: string): void {
    this.#output = `${this.#output}${text}`.slice(-MAX_OUTPUT_CHARS);
    for (;;) {
      const mark = markOf(this.#marks);
      const at = this.#output.indexOf(mark);
      if (at < 0) return;
      const before = this.#output.slice(0, at);
      this.#output = this.#output.slice(at + mark.length);
      this.#marks += 1;
      if (this.#marks <= OPENING_MARKS) this.#successOutput = before;
      else this.#answer(errorsIn(before, this.#successOutput));
    }
  }

  #answer(errors: string): void {
    this.hasAnswered = true;
    this.#waiting?.resolve(errors);
    this.#waiting = null;
  }

  #onEnded(): void {
    this.ended = true;
    const errors = errorsIn(this.#output, this.#successOutput, { hasEnded: true });
    this.#waiting?.reject(new SwarmError("unavailable", errors || "it exited"));
    this.#waiting = null;
  }
}

/**
 * Keeps `nft` and `ip` running in namespaces that change, instead of starting them for each change.
 * Starting a program takes ten times as long as the change. Ending one that has deleted something is as slow,
 * because the kernel closes its socket only when no packet uses the deleted object any more (RCU).
 */
export class NamespaceCommandPool {
  readonly #deps: CommandPoolDeps;
  readonly #open = new Map<string, PooledProgram>();
  /** Tools that have worked once. A later failure is blamed on the namespace or a busy host, not the tool. */
  readonly #proven = new Set<NamespaceTool>();
  /** Programs that cannot be used this way on this host. */
  readonly #unusable = new Set<NamespaceTool>();
  #timer: Timer | null = null;
  #closed = false;

  constructor(deps: CommandPoolDeps) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Runs commands in a pooled program. Returns false if the pool cannot be used, and the caller must
   * start a program itself. Throws failed_precondition with the program's error. Do not call it twice
   * at the same time for one namespace.
   */
  async run(namespace: string, tool: NamespaceTool, commands: string): Promise<boolean> {
    if (this.#closed || this.#unusable.has(tool)) return false;
    if (commands.length > MAX_REQUEST_CHARS) return false;
    const key = `${tool} ${namespace}`;
    const program = await this.#programFor(key, namespace, tool);
    if (program === null) return false;
    program.idleSinceMs = null;
    const timer = this.#deps.clock.setTimer("namespace command", TIMEOUT_MS, () => {
      void program.end();
    });
    let errors: string;
    try {
      errors = await program.run(commands);
      this.#proven.add(tool);
    } catch (error) {
      this.#open.delete(key);
      if (program.hasAnswered) throw error;
      // The program ended before its first answer, so the caller runs the commands itself. If this tool has
      // never worked in the pool, it is not tried there again.
      if (this.#proven.has(tool)) return false;
      this.#unusable.add(tool);
      this.#deps.logger.info("a program is restarted for each change: it does not listen", {
        program: tool,
      });
      return false;
    } finally {
      timer.cancel();
      program.idleSinceMs = this.#deps.clock.monoMs();
    }
    if (errors === "") return true;
    throw new SwarmError("failed_precondition", `${tool}: ${errors.slice(0, MAX_QUOTED_CHARS)}`);
  }

  /** Ends the programs in the namespace, because the kernel keeps it as long as one runs there. */
  async forget(namespace: string): Promise<void> {
    const keys = [...this.#open.keys()].filter(key => key.split(" ")[1] === namespace);
    await Promise.all(keys.map(key => this.#end(key)));
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await Promise.all([...this.#open.keys()].map(key => this.#end(key)));
  }

  async #programFor(
    key: string,
    namespace: string,
    tool: NamespaceTool,
  ): Promise<PooledProgram | null> {
    const inode = await (this.#deps.inodeOf ?? inodeOf)(namespace);
    const known = this.#open.get(key);
    // A new namespace may have the same name.
    if (known !== undefined && (known.mustRestart || known.namespace !== inode))
      await this.#end(key);
    if (inode === null) return null;
    const same = this.#open.get(key);
    if (same !== undefined) return same;
    if (this.#open.size >= MAX_PROGRAMS && !(await this.#makeRoom())) return null;
    const command = ["nsenter", `--net=${NETNS_DIR}/${namespace}`, ...COMMANDS[tool]];
    const nowMs = this.#deps.clock.monoMs();
    const program = new PooledProgram(this.#deps.programs, command, inode, nowMs);
    this.#open.set(key, program);
    this.#timer ??= this.#sweepLater();
    return program;
  }

  async #makeRoom(): Promise<boolean> {
    let oldest: string | null = null;
    let sinceMs = Number.POSITIVE_INFINITY;
    for (const [key, { idleSinceMs }] of this.#open) {
      if (idleSinceMs === null || idleSinceMs >= sinceMs) continue;
      sinceMs = idleSinceMs;
      oldest = key;
    }
    if (oldest === null) return false;
    await this.#end(oldest);
    return true;
  }

  #sweepLater(): Timer {
    return this.#deps.clock.setTimer("idle programs", IDLE_MS, () => {
      const nowMs = this.#deps.clock.monoMs();
      for (const [key, { idleSinceMs }] of this.#open) {
        if (idleSinceMs !== null && nowMs - idleSinceMs >= IDLE_MS) void this.#end(key);
      }
      this.#timer = this.#open.size > 0 ? this.#sweepLater() : null;
    });
  }

  async #end(key: string): Promise<void> {
    const program = this.#open.get(key);
    this.#open.delete(key);
    await program?.end();
  }
}

function markOf(number: number): string {
  return `swarmd_mark_${String(number).padStart(MARK_DIGITS, "0")}_`;
}

/**
 * The output between two marks, or between the last mark and the program's end, without the lines
 * that appear when nothing failed.
 */
function errorsIn(output: string, successOutput: string, { hasEnded = false } = {}): string {
  const lines = output.split("\n");
  const usual = successOutput.split("\n");
  // `ip` includes the number of the line in its errors.
  const isUsual = (at: number): boolean =>
    lines[at]?.replace(/\d+/g, "") === usual[at]?.replace(/\d+/g, "");
  let start = 0;
  while (start < usual.length && isUsual(start)) start += 1;
  // The other usual lines follow the errors, unless the program ended before it printed them.
  const usualAtEnd = hasEnded ? 0 : usual.length - start;
  const errors = lines.slice(start, lines.length - usualAtEnd);
  return errors.join("\n").trim();
}
