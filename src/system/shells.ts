import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import type { Clock, Timer } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import { unprotected } from "./files/oom-score.ts";

/** Exit code and output of a program. */
export interface ProgramResult {
  /** As a shell reports it: 128 plus the signal's number if a signal ended the program. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ShellsOptions {
  readonly env: NodeJS.ProcessEnv;
  /** A program that runs longer is killed. */
  readonly timeoutMs: number;
  /** A program with more output is killed. */
  readonly maxOutputBytes: number;
}

/** Maximum number of shells. They live as long as this process. Further programs are spawned directly. */
const MAX_SHELLS = 8;
/** A shell reads input slowly, so programs with longer input are started directly. */
export const MAX_INPUT_CHARS = 16_384;
/** How much of the end of the output is searched for the end mark. */
const TAIL_BYTES = 128;

/** One output stream of a program. It ends with a line that has the end mark (see `Shell`). */
class Output {
  readonly #chunks: Buffer[] = [];
  #tail = "";
  bytes = 0;

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.bytes += chunk.length;
    const end = chunk.subarray(-TAIL_BYTES).toString("latin1");
    this.#tail = `${this.#tail}${end}`.slice(-TAIL_BYTES);
  }

  /**
   * The text after the end mark on its line: the exit code on stdout, and nothing on stderr. Null if that
   * line has not arrived yet.
   */
  endOf(mark: string): string | null {
    const at = this.#tail.lastIndexOf(`\n${mark} `);
    return at >= 0 && this.#tail.endsWith("\n") ? this.#tail.slice(at + mark.length + 2, -1) : null;
  }

  textBefore(mark: string): string {
    const all = Buffer.concat(this.#chunks);
    return all.subarray(0, all.lastIndexOf(`\n${mark} `)).toString();
  }
}

interface Job {
  readonly mark: string;
  readonly stdout: Output;
  readonly stderr: Output;
  readonly outcome: PromiseWithResolvers<ProgramResult>;
  readonly timer: Timer;
}

/**
 * A shell that runs one program at a time. After each program, it prints a line with a unique *end mark*
 * on stdout and stderr, which shows where the output ends. On stdout, the exit code follows the mark.
 */
class Shell {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #options: ShellsOptions;
  readonly #clock: Clock;
  #job: Job | null = null;
  #jobs = 0;
  #endReason = "its shell exited";
  #isKilled = false;
  ended = false;

  constructor(options: ShellsOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    // A process group of its own, so that its programs can be killed with it.
    this.#child = unprotected(() =>
      spawn("/bin/sh", [], { env: options.env, stdio: "pipe", detached: true }),
    );
    this.#child.stdout.on("data", (chunk: Buffer) => this.#onOutput("stdout", chunk));
    this.#child.stderr.on("data", (chunk: Buffer) => this.#onOutput("stderr", chunk));
    // The end of the shell is reported separately.
    this.#child.stdin.on("error", () => undefined);
    this.#child.once("error", error => this.#onEnded(error.message));
    this.#child.once("close", () => this.#onEnded(this.#endReason));
  }

  get isFree(): boolean {
    return this.#job === null && !this.ended && !this.#isKilled;
  }

  run(command: readonly string[], input: string): Promise<ProgramResult> {
    this.#jobs += 1;
    const mark = `swarmd_end_${process.pid}_${this.#jobs}`;
    const outcome = Promise.withResolvers<ProgramResult>();
    const { timeoutMs } = this.#options;
    const timer = this.#clock.setTimer("command", timeoutMs, () => this.#kill("it took too long"));
    this.#job = { mark, stdout: new Output(), stderr: new Output(), outcome, timer };
    this.#keepAlive({ isBusy: true });
    this.#child.stdin.write(scriptOf(command, input, mark));
    return outcome.promise;
  }

  #onOutput(where: "stdout" | "stderr", chunk: Buffer): void {
    const job = this.#job;
    if (job === null) return;
    job[where].add(chunk);
    if (job[where].bytes > this.#options.maxOutputBytes) this.#kill("its output is too large");
    const code = job.stdout.endOf(job.mark);
    if (code === null || job.stderr.endOf(job.mark) === null) return;
    this.#job = null;
    job.timer.cancel();
    this.#keepAlive({ isBusy: false });
    const stdout = job.stdout.textBefore(job.mark);
    const stderr = job.stderr.textBefore(job.mark);
    job.outcome.resolve({ code: Number(code), stdout, stderr });
  }

  #onEnded(why: string): void {
    this.ended = true;
    const job = this.#job;
    this.#job = null;
    job?.timer.cancel();
    job?.outcome.reject(new SwarmError("unavailable", why));
  }

  #kill(why: string): void {
    const { pid } = this.#child;
    if (pid === undefined || this.ended || this.#isKilled) return;
    this.#endReason = why;
    this.#isKilled = true;
    // A negative pid names the process group: the shell and its program.
    process.kill(-pid, "SIGKILL");
  }

  /**
   * Lets the shell keep this process alive only while it is busy. An idle shell exits when its input
   * closes.
   */
  #keepAlive({ isBusy }: { readonly isBusy: boolean }): void {
    const { stdin, stdout, stderr } = this.#child;
    for (const handle of [this.#child, ...[stdin, stdout, stderr].map(pipe => pipe as Socket)]) {
      if (isBusy) handle.ref();
      else handle.unref();
    }
  }
}

/**
 * Starts programs through shells that keep running. If Node.js starts a program itself, the kernel
 * copies the page tables of the whole process (fork). With 100 MB of memory this blocks the event
 * loop for milliseconds. A shell is a hundred times smaller.
 */
export class Shells {
  readonly #options: ShellsOptions;
  readonly #clock: Clock;
  #shells: Shell[] = [];

  constructor(options: ShellsOptions, deps: { readonly clock: Clock }) {
    this.#options = options;
    this.#clock = deps.clock;
  }

  /**
   * Runs a program in a free shell. Returns null if the caller should spawn it directly instead.
   * Rejects with `unavailable` if the program had to be killed.
   */
  run(command: readonly string[], input: string): Promise<ProgramResult> | null {
    if (input.length > MAX_INPUT_CHARS) return null;
    return this.#free()?.run(command, input) ?? null;
  }

  #free(): Shell | null {
    this.#shells = this.#shells.filter(shell => !shell.ended);
    const free = this.#shells.find(shell => shell.isFree);
    if (free !== undefined) return free;
    if (this.#shells.length >= MAX_SHELLS) return null;
    const shell = new Shell(this.#options, this.#clock);
    this.#shells.push(shell);
    return shell;
  }
}

/** The script that runs the command with its input as a here-document, and then prints both end marks. */
function scriptOf(command: readonly string[], input: string, mark: string): string {
  const words = command.map(shellWord).join(" ");
  const ended = input === "" || input.endsWith("\n") ? input : `${input}\n`;
  const withInput = input === "" ? `${words} </dev/null` : `${words} <<'${mark}'\n${ended}${mark}`;
  return `${withInput}\nprintf '\\n%s %s\\n' ${mark} $?; printf '\\n%s %s\\n' ${mark} >&2\n`;
}

export function shellWord(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
