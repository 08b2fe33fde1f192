import { errnoOf, errorMessage, SwarmError } from "../base/errors.ts";
import { fieldsOf, jsonOf } from "../model/api/untrusted.ts";

/** Errors that mean "not now": the Engine is busy with the container, or shutting down. */
const TEMPORARY = [
  /is already in progress/,
  /is marked for removal/,
  /is being removed/,
  /daemon is shutting down/i,
  /context canceled/,
  /containerd[^:]*: (?:connection refused|connection error|no such file)/,
  /transport is closing/,
  // The Engine was replaced. The next call asks for its version.
  /^client version \S+ is too (?:old|new)/,
];

const SOCKET_ERRORS: ReadonlySet<string> = new Set([
  "ECONNREFUSED",
  "ECONNRESET",
  "ENOENT",
  "EPIPE",
  "EACCES",
  "ENOTDIR",
  "ENOTSOCK",
  "ETIMEDOUT",
  "ERR_STREAM_PREMATURE_CLOSE",
]);

/** The program in an error of runc, such as `exec: "sleep 10": executable file not found`. */
const PROGRAM = /exec: "([^"]*)"/;

/** Converts an error of a call to the Engine into a SwarmError: `unavailable` if it was not reached. */
export function engineError(error: unknown, socketPath: string): SwarmError {
  if (error instanceof SwarmError) return error;
  if (!(error instanceof Error)) return new SwarmError("internal", String(error));
  const text = `the Docker Engine does not answer at ${socketPath}: ${errorMessage(error)}`;
  const isUnreachable =
    SOCKET_ERRORS.has(errnoOf(error)) || /socket hang up|aborted/.test(error.message);
  return new SwarmError(isUnreachable ? "unavailable" : "internal", text, {}, error);
}

/** Converts an answer of the Engine that reports a failure into a SwarmError with its text. */
export function refusalError(status: number, body: string): SwarmError {
  const message = withoutArguments(messageOf(body).trim());
  const details = { status };
  if (status === 503 || TEMPORARY.some(pattern => pattern.test(message))) {
    return new SwarmError("unavailable", message, details);
  }
  if (status === 404) {
    return new SwarmError("not_found", message, { ...details, missing: missingThing(message) });
  }
  if (status === 409) return new SwarmError("already_exists", message, details);
  return new SwarmError(status >= 500 ? "internal" : "invalid_argument", message, details);
}

function messageOf(body: string): string {
  const { message } = fieldsOf(jsonOf(body));
  // A proxy in front of the Engine answers in plain text.
  return typeof message === "string" ? message : body;
}

/**
 * Removes a command's arguments from an error. If a user gives a whole command as the program's name,
 * the Engine repeats it, and the error would show any password in it to more users.
 */
function withoutArguments(message: string): string {
  const [, program = ""] = PROGRAM.exec(message) ?? [];
  const [name = ""] = program.split(/\s/, 1);
  return name === program ? message : message.replaceAll(program, `${name} …`);
}

function missingThing(message: string): string {
  if (/no such image/i.test(message)) return "image";
  return /no such container/i.test(message) ? "container" : "other";
}
