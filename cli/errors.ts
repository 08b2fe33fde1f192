import { isSuppressing } from "../src/base/errors.ts";

/** A failure that the user can correct. Its message is printed unchanged. */
export class CliError extends Error {
  readonly exitCode: number;

  constructor(message: string, exitCode = 1) {
    super(message);
    this.name = "CliError";
    this.exitCode = exitCode;
  }
}

/** Exit codes: 0 done, 1 the daemon refused or something failed, 2 the command was misused. */
export const EXIT_USAGE = 2;

/** The exit code of a program in a container. The program has printed its error itself. */
export class ExitCode extends Error {
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`exit code ${exitCode}`);
    this.name = "ExitCode";
    this.exitCode = exitCode;
  }
}

/** Node's words for a connection that ended early: "aborted", "socket hang up", "write EPIPE". */
const BROKEN_OFF = new Set<unknown>(["ECONNRESET", "EPIPE"]);

export function isBrokenOff(error: unknown): boolean {
  return error instanceof Error && "code" in error && BROKEN_OFF.has(error.code);
}

/** The error of a request whose answer was lost. Such a request may have changed something. */
export function unanswered(method: string, error: Error): Error {
  return method === "GET" ? error : Object.assign(error, { isUnanswered: true });
}

/** The message for an error that ends a command. */
export function faultText(error: unknown): string {
  if (isSuppressing(error)) return faultText(error.suppressed);
  if (!(error instanceof Error)) return String(error);
  const text = isBrokenOff(error)
    ? `the connection was lost (${error.message}): the daemon has stopped, or a node is down`
    : error.message;
  return "isUnanswered" in error
    ? `${text}\nThe daemon may have carried out the request: check before you repeat it`
    : text;
}

/** Ctrl-C causes this too, because it also ends ssh. */
export class NoConnectionError extends CliError {}
