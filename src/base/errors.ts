/**
 * Errors that a caller can expect and handle. A broken invariant is not one of them: it fails an
 * `assert` and ends the process. docs/design/errors.md has the gRPC and HTTP status of each code, and
 * advice.
 */
export const ERROR_CODES = [
  /** The request itself is wrong. Repeating it does not help. */
  "invalid_argument",
  /** The named object does not exist. */
  "not_found",
  /** Another object has that name. */
  "already_exists",
  /**
   * The present state of the object or the cluster forbids the request (status 400 in Docker's
   * API).
   */
  "failed_precondition",
  /** The object has changed since the caller read it (Docker's "update out of sequence"). */
  "out_of_sequence",
  /** The caller's certificate or role does not allow the call. */
  "permission_denied",
  /** The credential (token, key, certificate) is missing or wrong. */
  "unauthenticated",
  /** This node is not the leader. `details.leader` may contain the leader's address. */
  "not_leader",
  /** No quorum or no leader answers. Nothing was written. Try again later. */
  "unavailable",
  /** Raft has the write, but its result is unknown. Read before repeating it. */
  "unknown_outcome",
  /** A queue or limit is full. Nothing was done. Try again later. */
  "resource_exhausted",
  /** The answer did not arrive in time. */
  "deadline_exceeded",
  /** The caller no longer waits. */
  "canceled",
  /** Swarm mode has no such operation. */
  "unimplemented",
  /** Stored data is damaged. The details name the file and the place. */
  "data_loss",
  /** A bug. */
  "internal",
] as const;

export type ErrorCode = (typeof ERROR_CODES)[number];

export type ErrorDetails = Readonly<Record<string, string | number | boolean | null>>;

export class SwarmError extends Error {
  readonly code: ErrorCode;
  readonly details: ErrorDetails;

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "SwarmError";
    this.code = code;
    this.details = details;
  }
}

/** Whether `error` is a SwarmError, with this code if one is given. */
export function isSwarmError(error: unknown, code?: ErrorCode): error is SwarmError {
  return error instanceof SwarmError && (code === undefined || error.code === code);
}

/**
 * Whether the work in a scope with `using` has failed, and then the release too. The first error,
 * `suppressed`, is the cause. The class is not used, because some browsers lack it.
 */
export function isSuppressing(error: unknown): error is SuppressedError {
  return error instanceof Error && error.name === "SuppressedError";
}

/** The message of any thrown value. */
export function errorMessage(error: unknown): string {
  if (isSuppressing(error)) return errorMessage(error.suppressed);
  return error instanceof Error ? error.message : String(error);
}

/** Converts any error to a SwarmError. No other function guesses the meaning of a foreign error. */
export function toSwarmError(error: unknown, fallback: ErrorCode = "internal"): SwarmError {
  if (error instanceof SwarmError) return error;
  if (isSuppressing(error)) return toSwarmError(error.suppressed, fallback);
  if (error instanceof Error && error.name === "AbortError") {
    return new SwarmError("canceled", "the request was canceled", {}, error);
  }
  return new SwarmError(fallback, errorMessage(error), {}, error);
}

/** A broken invariant. It ends the process. Never use it for errors that can be expected. */
export class InvariantError extends Error {
  constructor(message: string) {
    super(`invariant broken: ${message}`);
    this.name = "InvariantError";
  }
}

/** Checks an invariant, also in production. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/** The errno of a failed system call, or an empty string. */
export function errnoOf(error: unknown): string {
  if (isSuppressing(error)) return errnoOf(error.suppressed);
  const code = error instanceof Error && "code" in error ? error.code : "";
  return typeof code === "string" ? code : "";
}

/** Null if the work fails with this code: by default, because its object does not exist. */
export async function orNull<T>(
  work: Promise<T>,
  code: ErrorCode = "not_found",
): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (isSwarmError(error, code)) return null;
    throw error;
  }
}

/** Null if the system call fails with one of `errnos`: by default, because its path does not exist. */
export function orMissing<T>(call: Promise<T>, errnos = ["ENOENT"]): Promise<T | null> {
  return call.catch((error: unknown) =>
    errnos.includes(errnoOf(error)) ? null : Promise.reject(error),
  );
}

/** Null if `read` refuses its input with a SwarmError. */
export function ifValid<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (isSwarmError(error)) return null;
    throw error;
  }
}

/**
 * Whether the error or one of its causes means a full disk. The message is searched too, because LevelDB, the
 * Engine and other programs report no errno.
 */
export function isDiskFull(error: unknown): boolean {
  if (isSwarmError(error) && error.details["isDiskFull"] === true) return true;
  const text = `${errnoOf(error)} ${errorMessage(error)}`;
  if (/ENOSPC|EDQUOT|no space left on device|disk quota exceeded/i.test(text)) return true;
  return error instanceof Error && error.cause !== undefined && isDiskFull(error.cause);
}

/** Whether the error means a read-only file system. Linux remounts one read-only after disk errors. */
export function isReadOnlyDisk(error: unknown): boolean {
  if (/read-only file system/i.test(errorMessage(error))) return true;
  return error instanceof Error && error.cause !== undefined && isReadOnlyDisk(error.cause);
}

/** Whether the disk is full or read-only, which can be fixed while the daemon waits. */
export function isDiskRefusal(error: unknown): boolean {
  return isDiskFull(error) || isReadOnlyDisk(error);
}
