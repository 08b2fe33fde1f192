import { isSwarmError, SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import { TABLE_NAMES } from "../model/state/rows.ts";
import { applyTransaction } from "../state/core/apply.ts";
import type { OperationContext } from "./context.ts";
import { copyOfState } from "./core/planning/state-copy.ts";

/** A context in which operations change a copy of the state, and nothing else. */
export async function dryRunContext(ctx: OperationContext): Promise<OperationContext> {
  const tables = TABLE_NAMES.filter(name => name !== "tasks");
  const copy = await copyOfState(ctx, tables);
  return {
    ...ctx,
    view: copy,
    exclusive: (_locks, work) => work(),
    submit: async changes => {
      const { result } = applyTransaction(copy, { nowMs: ctx.nowMs, changes }, copy.index + 1);
      if (!result.ok) throw new SwarmError(result.code, result.message);
    },
  };
}

const RADIX = 36;
/** Users and devices know objects by the beginnings of their ids, so these characters differ. */
const COUNTED_CHARS = 3;

/** The ids of all new objects of a request, which brings one random id. */
export function idsFrom(id: string): IdSource {
  let next = Number.parseInt(id.slice(0, COUNTED_CHARS), RADIX);
  return {
    newId: () => {
      next = (next + 1) % RADIX ** COUNTED_CHARS;
      return next.toString(RADIX).padStart(COUNTED_CHARS, "0") + id.slice(COUNTED_CHARS);
    },
  };
}

/** Says which of the request's objects is refused. */
export async function concerning<T>(what: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isSwarmError(error) || error.code === "out_of_sequence") throw error;
    const code = error.code === "not_found" ? "failed_precondition" : error.code;
    throw new SwarmError(code, `${what}: ${error.message}`, {}, error);
  }
}

const ATTEMPTS_MAX = 5;

/** Planners write the rows of services too, so a change of many may have to be made again. */
export async function againIfStale<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!isSwarmError(error, "out_of_sequence") || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
