import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait } from "../follow.ts";
import { verdictsOf } from "../service/verdicts.ts";
import type { ApiTask } from "../types.ts";
import { hasCrashed, needsMore } from "./restored-services.ts";

/** Programs often crash once or twice while their database starts. */
const CRASHES_MAX = 2;
/** A task that neither crashes nor passes its checks must not hold a script for ever. */
const START_LIMIT = "10m";

/** To be asked before a move. A service that is broken already must not fail it. */
export async function workingServices(context: CliContext): Promise<readonly NamedVerdict[]> {
  const all = (await verdictsOf(context.client())) ?? [];
  return all.filter(({ state, missing }) => missing === 0 && state !== "looping");
}

/** Waits until the services of the moves work as they did before, and throws if one fails. */
export async function untilWorking(
  context: CliContext,
  working: readonly NamedVerdict[],
  moves: readonly { readonly services: readonly string[] }[],
  wait: Wait,
): Promise<void> {
  const moved = working.filter(({ name }) => moves.some(move => move.services.includes(name)));
  const before = new Map(moved.map(({ id, state }) => [id, state]));
  if (before.size === 0) return;
  const client = context.client();
  let earlier: ReadonlySet<string> | undefined;
  await follow(context, { ...wait, timeout: wait.timeout ?? START_LIMIT }, async () => {
    // A task that has only just started may still crash.
    const open = (await client.own("GET /swarmd/v1/verdicts")).filter(
      ({ id, state, missing }) =>
        before.has(id) && (missing > 0 || state === "starting" || state === "looping"),
    );
    if (open.length === 0) return undefined;
    const filters = JSON.stringify({ service: open.map(({ id }) => id) });
    const tasks = await client.get<ApiTask[]>("/tasks", { filters });
    earlier ??= new Set(tasks.filter(hasCrashed).map(({ ID }) => ID));
    const broken = open.filter(({ id, state }) => {
      const own = tasks.filter(({ ID, ServiceID }) => ServiceID === id && !earlier?.has(ID));
      if (state === "short") return own.some(needsMore);
      if (state === "looping") return own.some(hasCrashed);
      // An update that was paused earlier keeps this verdict, whatever the tasks do.
      return (
        state === "failed" &&
        (before.get(id) !== state || own.filter(hasCrashed).length > CRASHES_MAX)
      );
    });
    if (broken.length === 0)
      return new Pending(
        open.map(({ name, reason }) => `${name} is starting: ${reason}`).join("; "),
      );
    const lines = broken.map(({ name, reason }) => `${name} does not run: ${reason}`);
    throw new CliError([...lines, wait.afterwards].join("\n"));
  });
}
