import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import type { CliContext } from "../context.ts";
import { servicesOf } from "./core/services.ts";
import { down } from "./down.ts";
import { compareFiles, refuseHarms } from "./harms.ts";
import { isReachable, placedTasks } from "./hosts.ts";
import { scale, start } from "./lifecycle.ts";
import { openProject, type ProjectFlags, specNamed, statusOf } from "./open.ts";
import { byReplica } from "./replicas.ts";
import { select, shortNames, withOrphans } from "./selection.ts";
import { type UpFlags, up, withScales } from "./up.ts";

/** `--no-recreate`: deploys the new services. The others are only started and scaled. */
export async function upWithoutRecreating(
  context: CliContext,
  projectFlags: ProjectFlags,
  named: readonly string[],
  flags: UpFlags,
): Promise<void> {
  const quiet = { ...context, warn: () => undefined };
  const project = withScales(await openProject(quiet, projectFlags, named), flags.scale ?? []);
  const stack = project.name;
  // This command may start and scale services before `up` has looked at its files.
  if (flags.dryRun !== true)
    refuseHarms(compareFiles(project, projectFlags, (await statusOf(context, stack)).files).harms);
  const deployed = await select(context, { stack, project }, []);
  const isAlone = flags.deps === false && named.length > 0;
  const selected = [...project.selected].filter(
    service => !isAlone || named.some(name => belongsTo(service, name)),
  );
  const fresh = selected.filter(name => specNamed(stack, deployed.all, name) === undefined);
  const kept = servicesOf(project.file).flatMap(([name, { deploy }]) => {
    const spec = selected.includes(name) ? specNamed(stack, deployed.all, name) : undefined;
    return spec === undefined ? [] : { name, spec, replicas: deploy?.replicas ?? 1 };
  });
  if (kept.length > 0) {
    const names = kept.map(({ name }) => name).join(", ");
    context.out(`Keeping ${names} as deployed. Jobs that have completed are not run again\n`);
  }
  const isStarting = flags.dryRun !== true && flags.start !== false && flags.onlyCreates !== true;
  const resume = async (services: typeof kept): Promise<void> => {
    if (!isStarting) return;
    const scaled = services.filter(({ spec, replicas }) => {
      const { mode, main, scale: range, startedReplicas } = readService(spec);
      const isCounted = mode === "replicated" && runsContinuously(spec) && !main && !range;
      return isCounted && replicas !== startedReplicas;
    });
    const counts = scaled.map(({ name, replicas }) => `${name}=${replicas}`);
    const others = services.filter(service => service.replicas > 0 && !scaled.includes(service));
    const tasks = await placedTasks(
      context,
      stack,
      others.map(({ spec }) => spec.Name),
    );
    // `start` also waits for those that run already.
    const awaitsAll = flags.detach !== true || flags.wait === true;
    const lacksReplicas = (spec: NamedSpec): boolean =>
      runsContinuously(spec) &&
      byReplica(tasks.filter(task => task.service === spec.Name && isReachable(task))).length <
        readService(spec).replicas;
    const awaited = others
      .filter(({ spec }) => awaitsAll || showsStop(spec) || lacksReplicas(spec))
      .map(({ name }) => name);
    if (awaited.length > 0) await start(context, projectFlags, awaited, flags);
    if (counts.length > 0) await scale(context, projectFlags, counts, flags);
  };
  if (fresh.length === 0) {
    const orphans = shortNames(stack, withOrphans({ ...deployed, chosen: [] }, flags).chosen);
    if (orphans.length > 0 && flags.dryRun !== true && flags.start !== false)
      await down(context, projectFlags, orphans, flags);
    return resume(kept);
  }
  const { selected: needed } = await openProject(quiet, projectFlags, fresh);
  await resume(kept.filter(({ name }) => needed.has(name)));
  await up(context, projectFlags, named, { ...flags, only: fresh, keepsFiles: true });
  await resume(kept.filter(({ name }) => !needed.has(name)));
}
