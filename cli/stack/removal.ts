import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import { isTerminal, type TaskState } from "../../src/model/state/task-state.ts";
import { type ApiClient, ApiError, filtersQuery } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { freeForkName } from "../releases/forks.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { stackApi } from "./api.ts";
import { type Kinds, removeStack } from "./requests/remove.ts";

export function ofStack(stack: string, more: readonly string[] = []): string | undefined {
  return filtersQuery([...more, `label=${STACK_LABEL}=${stack}`]);
}

/**
 * Tasks of a removed service exist until their nodes have stopped them. A node that is down cannot,
 * so the wait ends when only such tasks are left.
 *
 * @param removed - the ids of the removed objects. With `isPart`, the other services of the stack stay.
 */
export function untilGone(
  context: CliContext,
  stack: string,
  timeout: string | undefined,
  removed: readonly string[],
  isPart = false,
): Promise<void> {
  const client = context.client();
  const query = { filters: ofStack(stack) };
  const afterwards = "The services are removed, and their tasks stop in the background.";
  return follow(context, { afterwards, timeout }, async () => {
    const tasks = await client.get<ApiTask[]>("/tasks", query);
    const live = tasks
      .filter(({ ServiceID }) => !isPart || removed.includes(ServiceID))
      .filter(({ Status }) => !isTerminal(Status.State as TaskState));
    if (live.length === 0) return;
    // The tasks of another user's deployment would never stop.
    const services = isPart ? [] : await client.get<ApiService[]>("/services", query);
    const again = services.find(({ ID }) => !removed.includes(ID));
    if (again !== undefined)
      throw new CliError(
        `${again.Spec.Name} was deployed meanwhile: swarmd stack history ${stack}`,
      );
    const nodes = await client.get<ApiNode[]>("/nodes");
    const down = nodes.filter(({ Status }) => Status.State === "down");
    const isLost = ({ NodeID }: ApiTask): boolean => down.some(({ ID }) => ID === NodeID);
    if (live.every(isLost)) throw new CliError(lostText(stack, live, down));
    const text = `${live.length} tasks of stack ${stack} have not stopped`;
    const problems = new Set(live.flatMap(({ Status }) => Status.Err || []));
    return new Pending(text, [`${text} within ${timeout}`, ...problems].join("\n"));
  });
}

function lostText(stack: string, live: readonly ApiTask[], down: readonly ApiNode[]): string {
  const places = new Set(live.map(({ NodeID }) => NodeID));
  const hosts = down.filter(({ ID }) => places.has(ID));
  const names = hosts.map(({ ID, Description }) => Description?.Hostname ?? ID).join(" ");
  return (
    `${live.length} tasks of stack ${stack} may still run on hosts that are down: ${names}\nThey ` +
    `stop when the hosts return. If the hosts are permanently lost: swarmd node rm --force ${names}`
  );
}

/** Removes the releases that `compose down` has kept. Returns whether there were any. */
export async function forgetReleases(
  client: Pick<ApiClient, "own">,
  name: string,
): Promise<boolean> {
  const { releases } = await client.own("DELETE /swarmd/v1/stacks/{name}/releases", {
    params: { name },
  });
  return releases > 0;
}

/** Removes all that a stack has, except for volumes. Returns the ids of its objects. */
export async function removeAll(context: CliContext, stack: string): Promise<readonly string[]> {
  const removed = await removeObjects(context, stack);
  const hadReleases = await forgetReleases(context.client(), stack);
  if (removed.length > 0) return removed;
  if (hadReleases) context.out(`Removing the releases of ${stack}\n`);
  else if (await freeForkName(context, stack))
    context.out(`${stack} is no longer the name of a fork\n`);
  else context.warn(`Nothing found in stack: ${stack}`);
  return removed;
}

/** Returns the ids of the removed objects. */
export async function removeObjects(
  context: CliContext,
  stack: string,
  kinds?: Kinds,
): Promise<readonly string[]> {
  let failed = 0;
  const found: string[] = [];
  await removeStack(
    stackApi(context.client()),
    stack,
    ({ kind, id, name }) => {
      found.push(id);
      context.out(`Removing ${kind} ${name}\n`);
    },
    ({ kind, id }, error) => {
      if (!(error instanceof ApiError)) throw error;
      context.warn(`Failed to remove ${kind} ${id}: ${error.message}`);
      failed += 1;
    },
    kinds,
  );
  if (failed > 0) throw new CliError(`failed to remove some resources from stack: ${stack}`);
  return found;
}
