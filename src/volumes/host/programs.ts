import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type Duplex, PassThrough, type Readable, type Writable } from "node:stream";
import { errorMessage, SwarmError, toSwarmError } from "../../base/errors.ts";
import { joinStreams } from "../../tunnel/stream.ts";

/** Runs the programs that read and write the data of volumes. They may take hours. */

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** The beginning of an output says what went wrong. */
const OUTPUT_CHARS_MAX = 4_096;
const QUOTED_LINES_MAX = 3;

/** Before a command: the kernel ends it with the daemon, so that it cannot meet the next daemon's. */
export const WITH_DAEMON = ["setpriv", "--pdeathsig", "KILL"];

export interface ProgramOptions {
  readonly signal: AbortSignal;
  readonly env?: Readonly<Record<string, string>>;
  /** The program reads and writes it as file descriptor 3. */
  readonly stream?: Duplex;
  readonly cwd?: string;
  /** Writes its input, without ending it. After an error the program is killed, and sees no end. */
  readonly write?: (input: Writable) => Promise<void>;
  /** Reads its output, which is then not in the result. */
  readonly read?: (output: Readable) => Promise<void>;
  readonly onStart?: (pid: number, kill: () => void) => void;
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
  { signal, env, stream, cwd, write, read, onStart }: ProgramOptions,
): Promise<ProgramEnd> {
  signal.throwIfAborted();
  const child = spawn(program, args, {
    env: { PATH: `${process.env["PATH"] ?? ""}:${PATH}`, LC_ALL: "C", ...env },
    cwd,
    stdio: [
      write === undefined ? "ignore" : "pipe",
      "pipe",
      "pipe",
      stream === undefined ? "ignore" : "pipe",
    ],
    // A group of its own, so that its children can be killed with it.
    detached: true,
  });
  const kill = (): void => killGroup(child);
  signal.addEventListener("abort", kill);
  if (child.pid !== undefined) onStart?.(child.pid, kill);
  try {
    const output = Promise.all([textOf(read ? null : child.stdout), textOf(child.stderr)]);
    const pipes = serve(child, { write, read });
    if (stream !== undefined && child.pid !== undefined)
      joinStreams(stream, child.stdio[3] as Duplex);
    await once(child, "exit");
    // After an error, rsync leaves a child that holds its outputs open and waits for the stream.
    kill();
    const [stdout, stderr] = await output;
    const broken = await pipes;
    signal.throwIfAborted();
    // If the program has failed by itself, that is why its pipes broke.
    if (broken !== null && !child.exitCode) throw broken;
    return { code: child.exitCode, stdout, stderr };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof SwarmError) throw error;
    throw new SwarmError("failed_precondition", `cannot run ${program}: ${errorMessage(error)}`);
  } finally {
    signal.removeEventListener("abort", kill);
  }
}

/** Resolves with the error of `write` or `read`, which kills the program. Null if there was none. */
async function serve(
  child: ChildProcess,
  { write, read }: { readonly [K in "write" | "read"]: ProgramOptions[K] },
): Promise<SwarmError | null> {
  const { stdin, stdout } = child;
  try {
    if (write && stdin) {
      // The exit code tells if the program has stopped reading.
      stdin.on("error", () => undefined);
      await Promise.race([write(stdin), once(child, "exit")]);
      stdin.end();
    }
    // Node.js drops what nobody is reading when the program ends.
    if (read && stdout) await read(stdout.pipe(new PassThrough()));
    return null;
  } catch (error) {
    killGroup(child);
    return toSwarmError(error);
  } finally {
    if (read) stdout?.unpipe().resume();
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
