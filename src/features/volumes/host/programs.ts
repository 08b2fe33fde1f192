import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { type Duplex, PassThrough, type Readable, type Writable } from "node:stream";
import { programEnv } from "../../../base/commands.ts";
import { errorMessage, SwarmError, toSwarmError } from "../../../base/errors.ts";
import { firstOf } from "../../../base/first-of.ts";
import { joinStreams } from "../../../rpc/tunnel/stream.ts";
import { unprotected } from "../../../system/files/oom-score.ts";

/** Runs the programs that read and write the data of volumes. They may take hours. */

/** How much of a program's output is kept. The beginning is kept, because it says what went wrong. */
const OUTPUT_CHARS_MAX = 4_096;
const QUOTED_LINES_MAX = 3;

/** The time between SIGINT and SIGKILL, in which restic removes its lock. */
const GRACE_MS = 2_000;

/**
 * A prefix for a command of `runProgram` that kills the command when the daemon dies, so that it cannot
 * overlap with a command of the next daemon. File descriptor 4 is a pipe from the daemon, to which nothing
 * is written. A background shell waits for its EOF, and then kills the process group. (`setpriv
 * --pdeathsig` would do, but RHEL 8 lacks it.)
 */
export const WITH_DAEMON = [
  "sh",
  "-c",
  '(read _ <&4; kill -s KILL -- -$$) >/dev/null 2>&1 3>&- & exec "$@" 4<&-',
  "sh",
];

export interface ProgramOptions {
  readonly signal: AbortSignal;
  readonly env?: Readonly<Record<string, string>>;
  /** A stream that the program reads and writes as file descriptor 3. */
  readonly stream?: Duplex;
  /** A socket that becomes the program's stdin. This process closes its own copy. */
  readonly socket?: Socket;
  readonly cwd?: string;
  /** Writes the program's stdin without closing it. On an error, the program is killed before it sees EOF. */
  readonly write?: (input: Writable) => Promise<void>;
  /** Reads the program's stdout, which is then not in the result. */
  readonly read?: (output: Readable) => Promise<void>;
  readonly onStart?: (pid: number, kill: () => void) => void;
}

export interface ProgramEnd {
  /** Null if a signal has ended the program. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program to its end, and then kills its remaining children. If `signal` aborts, the program
 * gets SIGINT, then SIGKILL after a grace period, and the call rejects.
 */
export async function runProgram(
  [program = "", ...args]: readonly string[],
  { signal, env, stream, socket, cwd, write, read, onStart }: ProgramOptions,
): Promise<ProgramEnd> {
  signal.throwIfAborted();
  const child = unprotected(() =>
    spawn(program, args, {
      env: { ...programEnv(process.env["PATH"]), ...env },
      cwd,
      stdio: [
        socket ?? (write === undefined ? "ignore" : "pipe"),
        "pipe",
        "pipe",
        stream === undefined ? "ignore" : "pipe",
        "pipe",
      ],
      // Use a new process group, so that the program's children can be killed with it.
      detached: true,
    }),
  );
  socket?.destroy();
  const kill = (): void => killGroup(child);
  let grace: AbortSignal | undefined;
  const interrupt = (): void => {
    // Signal only the program, not its group: restic needs its ssh child to remove the lock.
    child.kill("SIGINT");
    grace = AbortSignal.timeout(GRACE_MS);
    grace.addEventListener("abort", kill);
  };
  signal.addEventListener("abort", interrupt);
  if (child.pid !== undefined) onStart?.(child.pid, kill);
  try {
    const output = Promise.all([textOf(read ? null : child.stdout), textOf(child.stderr)]);
    const pipes = serve(child, { write, read }, signal);
    if (stream !== undefined && child.pid !== undefined)
      joinStreams(stream, child.stdio[3] as Duplex);
    await once(child, "exit");
    // After an error, rsync leaves a child that holds its outputs open and waits for the stream.
    kill();
    const [stdout, stderr] = await output;
    const broken = await pipes;
    signal.throwIfAborted();
    // `broken` is the error of `write` or `read`. If the program has exited with an error of its own, that
    // is the real cause, and the caller gets the exit code instead.
    if (broken !== null && !child.exitCode) throw broken;
    return { code: child.exitCode, stdout, stderr };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof SwarmError) throw error;
    throw new SwarmError("failed_precondition", `cannot run ${program}: ${errorMessage(error)}`);
  } finally {
    signal.removeEventListener("abort", interrupt);
    grace?.removeEventListener("abort", kill);
  }
}

/** Runs `write` and `read`. If either fails, kills the program and returns the error; otherwise null. */
async function serve(
  child: ChildProcess,
  { write, read }: { readonly [K in "write" | "read"]: ProgramOptions[K] },
  signal: AbortSignal,
): Promise<SwarmError | null> {
  const { stdin, stdout } = child;
  try {
    if (write && stdin) {
      // Ignore write errors: if the program has stopped reading, its exit code says why.
      stdin.on("error", () => undefined);
      await firstOf([write(stdin), once(child, "exit")]);
      // After an abort the input may be incomplete, and the program would take EOF for success.
      signal.throwIfAborted();
      stdin.end();
    }
    // Buffer the output, because Node.js drops unread output when the program ends.
    if (read && stdout) await read(stdout.pipe(new PassThrough()));
    return null;
  } catch (error) {
    // After an abort, the program has got SIGINT and may clean up. But kill it at once if its stdin is
    // already closed, because it would take that EOF for the end of a complete input. Any other error kills
    // it too.
    if (!signal.aborted || stdin?.writable === false) killGroup(child);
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

/** Splits the output into records, with one character for each byte: a file's name need not be UTF-8. */
export async function* recordsOf(output: Readable, end = "\0"): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of output.setEncoding("latin1")) {
    const records = `${rest}${chunk}`.split(end);
    rest = records.pop() ?? "";
    yield* records;
  }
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
