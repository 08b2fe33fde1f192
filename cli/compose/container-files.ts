import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { isStopped } from "../../src/model/service/stopping.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { namedPaths } from "../../src/model/volumes/fill-plan.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import { type FileChange, likelyData } from "./core/container-changes.ts";
import { hasDatabaseName } from "./databases.ts";
import { isReachable, type PlacedTask, placedTasks } from "./hosts.ts";

/** A restart may be meant to repair a host that is slow. */
const CHANGES_TIMEOUT_MS = 5_000;

/**
 * `restart` and `stop` of docker compose keep the containers, so its users do not expect to lose their
 * files. Names those that look like data, and asks in a terminal.
 */
export async function checkContainerFiles(
  context: CliContext,
  stack: string,
  specs: readonly NamedSpec[],
): Promise<void> {
  const names = specs
    .filter(one => runsContinuously(one) && !isStopped(one))
    .map(({ Name }) => Name);
  if (names.length === 0) return;
  context.warn("The containers are removed, with the files that they have outside volumes.");
  const tasks = (await placedTasks(context, stack, names)).filter(isReachable);
  const found = await Promise.all(tasks.map(task => warningsFor(context, stack, task)));
  const lines = new Set(found.flat());
  if (lines.size === 0) return;
  for (const line of lines) context.warn(`warning: ${line}`);
  context.warn("To keep such files, save them with swarmd compose cp, and mount a volume there");
  // Nobody would see the question in a file.
  if (context.streams.stdin.isTTY === true && context.stdoutIsTty)
    await confirm(context, "Continue?");
}

async function warningsFor(
  context: CliContext,
  stack: string,
  { Spec, Status, service }: PlacedTask,
): Promise<readonly string[]> {
  const [id, name] = [Status.ContainerStatus?.ContainerID, unscoped(stack, service)];
  if (!id) return [];
  try {
    const signal = AbortSignal.timeout(CHANGES_TIMEOUT_MS);
    const changes = await context
      .client()
      .call<FileChange[] | null>("GET", `/containers/${id}/changes`, { signal });
    const { mounts, secrets, configs } = readService({ TaskTemplate: Spec });
    const files = [...secrets, ...configs].map(({ File }) => File?.Name ?? "");
    const paths = likelyData(
      changes ?? [],
      [...mounts.map(({ Target = "" }) => Target), ...files],
      hasDatabaseName,
    );
    return paths.length === 0 ? [] : [`${name} would lose ${namedPaths(paths)}`];
  } catch (error) {
    context.interrupt.throwIfAborted();
    return [`cannot tell which files ${name} would lose: ${faultText(error)}`];
  }
}
