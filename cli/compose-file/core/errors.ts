import { SwarmError } from "../../../src/base/errors.ts";

/** The error for a faulty compose file. `message` is docker's. */
export function composeError(message: string, cause?: unknown): SwarmError {
  return new SwarmError("invalid_argument", message, {}, cause);
}

/** Writes a string like Go's %q. This is enough for the characters in names and templates. */
export function quoted(text: string): string {
  return JSON.stringify(text);
}
