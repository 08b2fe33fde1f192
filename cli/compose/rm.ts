import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import { agrees } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { JobWaitFlags } from "../releases/job-wait.ts";
import { anonymousTargets } from "./core/anonymous-volumes.ts";
import { mountsVolume, removeVolumes, takeDown } from "./down.ts";
import { isAtRest, tasksWithWarnings } from "./hosts.ts";
import { stopChosen } from "./lifecycle.ts";
import type { ProjectFlags } from "./open.ts";
import { type Deployed, openIfDeployed, select, shortNames, withHookJobs } from "./selection.ts";

export interface RmFlags extends JobWaitFlags {
  readonly force?: boolean;
  readonly stop?: boolean;
  readonly volumes?: boolean;
}

/** `swarmd compose rm`: a `down` for the services that do not run. */
export async function rm(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  { force = false, stop = false, volumes = false, ...wait }: RmFlags,
): Promise<void> {
  const opened = await openIfDeployed(context, project, names);
  const refuseToAsk = (): void => {
    if (!force && context.streams.stdin.isTTY !== true)
      throw new CliError("there is no terminal to ask at: add --force", EXIT_USAGE);
  };
  if (stop) {
    refuseToAsk();
    await stopChosen(context, opened, wait);
  }
  const deployed = stop ? await select(context, opened, names) : opened;
  const { stack } = deployed;
  const tasks = await tasksWithWarnings(
    context,
    stack,
    deployed.chosen.map(({ Name }) => Name),
  );
  const isHook = (spec: NamedSpec): boolean =>
    deployed.all.some(other => other !== spec && belongsTo(spec.Name, other.Name));
  const chosen = deployed.chosen.filter(spec => !isHook(spec) && isAtRest(spec, tasks));
  if (chosen.length === 0) return context.warn("No stopped containers");
  refuseToAsk();
  const what = shortNames(stack, chosen).join(", ");
  const question = `Remove ${what}${volumes ? ", with the data in anonymous volumes" : ""}?`;
  if (!force) {
    if (!(await agrees(context, question))) return;
    // A service may have started while the question was open.
    return rm(context, project, shortNames(stack, chosen), { ...wait, volumes, force: true });
  }
  const removed = withHookJobs({ ...deployed, chosen, isNamed: true });
  // A running job loses nothing with services that do not run.
  await takeDown(context, removed, { ...wait, interruptJobs: true });
  await removeVolumes(context, removed.chosen, volume => volumes && isOwn(removed, volume));
}

/** docker compose removes only the anonymous volumes of present containers, unless others share them. */
function isOwn({ all, chosen }: Deployed, { name, service, slot }: VolumeView): boolean {
  const spec = chosen.find(({ Name }) => Name === service);
  if (spec === undefined || anonymousTargets(spec, name).length === 0) return false;
  const { mode, startedReplicas } = readService(spec);
  if (mode === "replicated" && slot > startedReplicas) return false;
  return all.every(other => chosen.includes(other) || !mountsVolume(other, name));
}
