import { sleep } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { composeCommand } from "../../model/text/compose-commands.ts";
import { isUsersContainer } from "../engine/remote-containers.ts";
import type { Exchange } from "../exchange.ts";

const POLL_MS = 200;
/** The host may have to get the image, or to wait for a dependency. */
const START_MS = 120_000;

/**
 * Handles `docker start NAME` for a service that `compose create` or `compose stop` has left stopped, and for
 * a replica whose task has ended after `docker stop`. Both need a new task, and this waits until that has a
 * process. Returns false if the request is for the Engine.
 */
export async function startServiceByName(exchange: Exchange): Promise<boolean> {
  const ref = exchange.param("ref");
  const { deps, signal } = exchange;
  const found = await exchange.controlOrNull()?.call("service.startable", { ref }, signal);
  if (!found || (await isUsersContainer(deps.engine, ref, signal))) return false;
  const { id, spec } = await exchange.run("service.get", { ref: found.id });
  const tasks = () => exchange.run("task.list", { filters: { service: [id] } });
  const earlier = new Set((await tasks()).map(({ task }) => task.id));
  await exchange.run("service.startByName", { ref });
  const hint = `See ${composeCommand(stackOf(spec.Labels), "ps -a")}`;
  for (const untilMs = deps.clock.monoMs() + START_MS; deps.clock.monoMs() < untilMs;) {
    const newTasks = (await tasks()).filter(({ task }) => !earlier.has(task.id));
    const states = newTasks.map(({ task }) => task.status);
    if (states.some(({ pid, state }) => pid > 0 || state === "complete")) return true;
    const failed = states.find(({ state }) => isTerminal(state));
    if (failed !== undefined)
      throw new SwarmError(
        "failed_precondition",
        `${spec.Name} has failed: ${failed.err}. ${hint}`,
      );
    await sleep(deps.clock, POLL_MS, signal);
  }
  throw new SwarmError(
    "deadline_exceeded",
    `${spec.Name} is started, but does not run yet. ${hint}`,
  );
}
