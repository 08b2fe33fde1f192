import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Duplex, Readable } from "node:stream";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { joinStreams } from "../../tunnel/stream.ts";

/** Runs the programs that read and write the data of volumes. They may take hours. */

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** The beginning of an output says what went wrong. */
const OUTPUT_CHARS_MAX = 4_096;
const QUOTED_LINES_MAX = 3;

export interface ProgramOptions {
  readonly signal: AbortSignal;
  readonly env?: Readonly<Record<string, string>>;
  /** The program reads and writes it as file descriptor 3. */
  readonly stream?: Duplex;
}

export interface ProgramEnd {
  /** Null if a signal has ended it. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Resolves when the program has ended, and kills its children. The signal kills it, and then rejects. */
export async function runProgram(
  [program = "", ...args]: readonly string[],
  { signal, env, stream }: ProgramOptions,
): Promise<ProgramEnd> {
  signal.throwIfAborted();
  const child = spawn(program, args, {
    env: { PATH: `${process.env["PATH"] ?? ""}:${PATH}`, LC_ALL: "C", ...env },
    stdio: ["ignore", "pipe", "pipe", stream === undefined ? "ignore" : "pipe"],
    // A group of its own, so that its children can be killed with it.
    detached: true,
  });
  const kill = (): void => killGroup(child);
  signal.addEventListener("abort", kill);
  try {
    const output = Promise.all([textOf(child.stdout), textOf(child.stderr)]);
    if (stream !== undefined && child.pid !== undefined)
      joinStreams(stream, child.stdio[3] as Duplex);
    await once(child, "exit");
    // After an error, rsync leaves a child that holds its outputs open and waits for the stream.
    kill();
    const [stdout, stderr] = await output;
    signal.throwIfAborted();
    return { code: child.exitCode, stdout, stderr };
  } catch (error) {
    signal.throwIfAborted();
    throw new SwarmError("failed_precondition", `cannot run ${program}: ${errorMessage(error)}`);
  } finally {
    signal.removeEventListener("abort", kill);
  }
}

/** Returns the output of a program that must succeed. */
export async function outputOf(command: readonly string[], signal: AbortSignal): Promise<string> {
  const end = await runProgram(command, { signal });
  if (end.code !== 0) throw failureOf(command[0] ?? "", end);
  return end.stdout;
}

export function failureOf(program: string, { code, stderr }: ProgramEnd): SwarmError {
  const said = stderr.trim().split("\n").slice(0, QUOTED_LINES_MAX).join("; ");
  const text = said || `${program} ended with ${code === null ? "a signal" : `code ${code}`}`;
  return new SwarmError("failed_precondition", text);
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch (error) {
    // The group has ended by itself.
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function textOf(stream: Readable | null): Promise<string> {
  let text = "";
  stream?.setEncoding("utf8").on("data", (chunk: string) => {
    if (text.length < OUTPUT_CHARS_MAX) text += chunk;
  });
  return new Promise(resolve => {
    if (stream === null) resolve(text);
    else stream.on("close", () => resolve(text));
  });
}

/** Writes what programs have changed in the folder's file system to disk, also through mapped memory. */
export async function flush(dir: string, signal: AbortSignal): Promise<void> {
  await outputOf(["sync", "--file-system", dir], signal);
}
