import { sleep } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { isUsersContainer } from "../engine/remote-containers.ts";
import type { Exchange } from "../exchange.ts";
import { boolParam } from "../http/query.ts";

const POLL_MS = 200;
const STOP_MS = 120_000;

/**
 * Handles `docker rm NAME` for a container from `compose run -d --name NAME`, which is the task of a job,
 * by removing that job. It waits for the container to stop, because the next line of a script may start a
 * server on the same data. Returns false if the request is for the Engine.
 */
export async function removeRunByName(exchange: Exchange): Promise<boolean> {
  const ref = exchange.param("ref");
  const { deps, query, signal } = exchange;
  const run = await exchange.controlOrNull()?.call("task.namedRun", { ref }, signal);
  if (!run || (await isUsersContainer(deps.engine, ref, signal))) return false;
  if (!run.hasEnded && !boolParam(query, "force"))
    throw new SwarmError("failed_precondition", `container ${ref} is running: use docker rm -f`);
  await exchange.run("service.remove", { ref: run.serviceId });
  for (const untilMs = deps.clock.monoMs() + STOP_MS; deps.clock.monoMs() < untilMs;) {
    const left = await exchange.run("task.list", { filters: { id: [run.taskId] } });
    if (left.every(({ task }) => isTerminal(task.status.state))) return true;
    await sleep(deps.clock, POLL_MS, signal);
  }
  throw new SwarmError(
    "deadline_exceeded",
    `the job of ${ref} is removed, but its container has not stopped yet. See swarmd status`,
  );
}
