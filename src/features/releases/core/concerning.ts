import { isSwarmError, SwarmError } from "../../../base/errors.ts";

/** Runs `work`, and prefixes its error with `what`, the object of the request that is refused. */
export async function concerning<T>(what: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isSwarmError(error) || error.code === "out_of_sequence") throw error;
    const code = error.code === "not_found" ? "failed_precondition" : error.code;
    throw new SwarmError(code, `${what}: ${error.message}`, {}, error);
  }
}
