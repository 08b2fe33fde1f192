import type { Readable, Writable } from "node:stream";
import type { ApiClient } from "./client.ts";

/** The parts of a terminal that are used. A pipe has fewer. */
export interface StandardStreams {
  readonly stdin: Readable & {
    readonly isTTY?: boolean;
    setRawMode?(isRaw: boolean): unknown;
    unref?(): unknown;
  };
  readonly stdout: Writable & {
    readonly fd?: number;
    readonly rows?: number;
    readonly columns?: number;
  };
  readonly stderr: Writable;
}

/** Everything that a command needs. Commands use nothing else to reach the outside. */
export interface CliContext {
  client(): ApiClient;
  /** Writes text to standard output. Control characters in it become visible. */
  out(text: string): void;
  /** Writes unchanged to standard output or standard error, for example the logs of containers. */
  raw(text: string | Uint8Array, stream?: "stdout" | "stderr"): void;
  /** Returns all bytes of standard input. */
  input(): Promise<Uint8Array>;
  /**
   * Returns the first line of standard input. At a terminal, it asks for the line and does not show
   * it.
   */
  secret(prompt: string): Promise<string>;
  /** Writes a line to standard error. */
  warn(line: string): void;
  /** Present during `withHeartbeat`. Null: the command waits for the user, who needs no reminder. */
  waitsFor?(reason: string | null): void;
  /** The standard streams themselves, for programs in containers and for files. */
  readonly streams: StandardStreams;
  readonly stdoutIsTty: boolean;
  readonly columns: number;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Aborts on Ctrl-C, and when nobody reads the output any more (`| head -1`). For streams. */
  readonly signal: AbortSignal;
  /** Aborts only on Ctrl-C. For commands that change something, and their waits. */
  readonly interrupt: AbortSignal;
}

/** The context of the command, for a daemon other than that of its flags. */
export function withClient(context: CliContext, client: ApiClient): CliContext {
  return { ...context, client: () => client };
}
