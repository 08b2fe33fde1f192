import { type ChildProcess, spawn } from "node:child_process";
import { performance } from "node:perf_hooks";

export interface Finished {
  readonly code: number;
  /** Standard output and standard error, in order of arrival. */
  readonly output: string;
  readonly ms: number;
}

/** Waits in tests end earlier, and print the reason. */
const SILENT_MINUTES = 10;

interface Options {
  readonly env?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  readonly silentMinutes?: number;
}

/**
 * Runs a program and resolves with any exit code. Ends the processes that it has left. Kills it on
 * `signal`, or if it prints nothing for too long. A slow machine needs no other limit.
 */
export function runProgram(
  command: readonly string[],
  { silentMinutes = SILENT_MINUTES, ...options }: Options,
): Promise<Finished> {
  const [program = "", ...args] = command;
  const startedMs = performance.now();
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...options.env },
      detached: true,
    });
    const kill = (): void => killGroup(child);
    options.signal.addEventListener("abort", kill);
    const chunks: Buffer[] = [];
    const silence = setTimeout(() => {
      chunks.push(Buffer.from(`\nstopped: silent for ${silentMinutes} minutes\n`));
      kill();
    }, silentMinutes * 60_000);
    const keep = (chunk: Buffer): void => {
      chunks.push(chunk);
      silence.refresh();
    };
    child.stdout.on("data", keep);
    child.stderr.on("data", keep);
    child.on("error", reject);
    child.on("close", code => {
      clearTimeout(silence);
      kill();
      options.signal.removeEventListener("abort", kill);
      const output = Buffer.concat(chunks).toString("utf8");
      resolve({ code: code ?? 1, output, ms: performance.now() - startedMs });
    });
  });
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {
    // The process has ended meanwhile.
  }
}
