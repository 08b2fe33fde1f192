import type { ServiceProgress } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { saysWaiting } from "../../src/model/state/update-text.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { withDependencies } from "./core/service-order.ts";
import { downLines, type PlacedTask, placedTasks } from "./hosts.ts";
import { statusOf } from "./open.ts";

/**
 * Waits until these services work. Throws when the only ones left have failed, or cannot run without a
 * host that is down.
 */
export function untilReady(
  context: CliContext,
  stack: string,
  names: readonly string[],
  { timeout }: WaitFlags,
): Promise<void> {
  const afterwards = "The cluster continues without this command: swarmd compose ps";
  return follow(context, { afterwards, timeout }, async progress => {
    const { services: all, specs } = await statusOf(context, stack);
    const removed = names.find(name => !all.some(one => one.name === name));
    if (removed !== undefined) throw new CliError(`service ${removed} was removed`);
    const tasks = await placedTasks(
      context,
      stack,
      all.map(({ name }) => name),
    );
    const services = all.filter(({ name }) => names.includes(name));
    for (const { name, state, text } of services)
      progress.tell(`${unscoped(stack, name)}: ${text}${state === "ready" ? ", ready" : ""}`, name);
    const isHopeless = ({ Name }: NamedSpec): boolean =>
      all.some(({ name, state }) => name === Name && state === "failed") ||
      waitsForHost(tasks.filter(({ service }) => service === Name));
    const isAwaited = ({ name, text }: ServiceProgress): boolean => {
      const own = specs.filter(({ Name }) => Name === name);
      return !(saysWaiting(text) ? withDependencies(own, specs) : own).some(isHopeless);
    };
    const open = services.filter(({ state }) => state !== "ready");
    const awaited = open.filter(isAwaited);
    if (awaited.length > 0)
      return new Pending(awaited.map(({ name, text }) => `${name}: ${text}`).join(", "));
    const down = downLines(stack, tasks);
    if (open.length === 0) {
      for (const line of down) context.warn(`warning: ${line}`);
      return;
    }
    const lines = open.map(({ name, text }) => `${unscoped(stack, name)} is not ready: ${text}`);
    const logs = `See the logs: swarmd compose logs ${unscoped(stack, open[0]?.name ?? "")}`;
    throw new CliError([...lines, ...(down.length > 0 ? down : [logs])].join("\n"));
  });
}

/** The scheduler has found no other place for a task of a host that is down. */
function waitsForHost(tasks: readonly PlacedTask[]): boolean {
  const isUnplaced = ({ Status, DesiredState }: PlacedTask): boolean =>
    Status.State === "pending" && Boolean(Status.Err) && DesiredState !== "shutdown";
  return tasks.some(({ isLost }) => isLost) && tasks.some(isUnplaced);
}
