import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { scoped } from "../../src/model/state/stack-names.ts";
import { claimedVolumes, wasOfOtherProject } from "../../src/model/volumes/owners.ts";
import { changeEach } from "../changes.ts";
import { dictOf } from "../compose-file/core/dict.ts";
import { volumeOf } from "../compose-file/core/model.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { type JobWaitFlags, waitForJobs } from "../releases/job-wait.ts";
import { removeAll, untilGone } from "../stack/removal.ts";
import type { ApiService } from "../types.ts";
import { backUpBeforeDown } from "./backup.ts";
import { isAnonymousVolume } from "./core/names.ts";
import type { Project } from "./core/project.ts";
import { openDeployed, openProject, type ProjectFlags, projectName, statusOf } from "./open.ts";

export interface DownFlags extends JobWaitFlags {
  readonly volumes?: boolean;
}

/**
 * The volumes that the file declares, and the anonymous ones of its services. As with docker compose, the
 * data of the project's directories stays. The name alone does not tell: `shop_staging_db` may belong to
 * the project `shop_staging`.
 */
function ownerTest(
  project: Project,
  deployed: readonly ServiceSpec[],
): (volume: VolumeView) => boolean {
  const { name: stack, file, unselected } = project;
  const isExternal = new Map(
    Object.entries(file.volumes).map(([key, dict]) => {
      const { name = "", external = false } = volumeOf(dictOf(dict));
      return [name || scoped(stack, key), external];
    }),
  );
  const services = new Set([
    ...Object.keys({ ...file.services, ...unselected }).map(name => scoped(stack, name)),
    ...deployed.map(({ Name }) => Name),
  ]);
  const claimed = new Set(deployed.flatMap(claimedVolumes));
  return ({ name, service }) =>
    isExternal.has(name)
      ? isExternal.get(name) === false &&
        (claimed.has(name) || !wasOfOtherProject(stack, name, service))
      : isAnonymousVolume(name) && services.has(service);
}

/** `swarmd compose down`. */
export async function down(
  context: CliContext,
  flags: ProjectFlags,
  services: readonly string[],
  options: DownFlags,
): Promise<void> {
  if (services.length > 0) return removeServices(context, flags, services, options);
  const client = context.client();
  const quietly = { input: context.input, warn: () => undefined };
  const project = options.volumes === true ? await openProject(quietly, flags) : null;
  const stack = project?.name ?? (await projectName(context, flags));
  await waitForJobs(context, stack, options);
  if (options.volumes !== true) {
    await backUpBeforeDown(context, stack);
    // Another user may have started a migration meanwhile.
    await waitForJobs(context, stack, options);
  }
  const { specs } = await statusOf(context, stack);
  const removed = await removeAll(context, stack);
  if (removed.length === 0) context.warn(`Nothing found in stack: ${stack}`);
  await untilGone(context, stack, options.timeout, removed);
  const all = await client.own("GET /swarmd/v1/volumes", { query: { all: true, quick: true } });
  const named = project === null ? [] : all.filter(ownerTest(project, specs));
  const own = named.filter(({ hasLostWrites }) => !hasLostWrites);
  for (const { name, hostname } of named.filter(one => !own.includes(one)))
    context.warn(`${hostname}/${name} stays, because it has the last writes before a failover`);
  const kept = all
    .filter(one => !own.includes(one) && specs.some(({ Name }) => Name === one.service))
    .map(({ name, hostname }) => `${name} on ${hostname}`);
  if (kept.length > 0) context.out(`Keeping volumes: ${kept.join(", ")}\n`);
  const volumes = new Map(own.map(volume => [`${volume.hostname}/${volume.name}`, volume]));
  await changeEach(context, [...volumes.keys()], async place => {
    const { nodeId: node = "", name = "" } = volumes.get(place) ?? {};
    context.out(`Removing volume ${place}\n`);
    await client.own("DELETE /swarmd/v1/volumes/{node}/{name}", { params: { node, name } });
  });
}

/** `swarmd compose down SERVICE…`. Other services may share their volumes, networks and secrets. */
async function removeServices(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
  options: DownFlags,
): Promise<void> {
  if (options.volumes === true) {
    const remedy = "Remove the services without it, and then their volumes: swarmd volume rm";
    throw new CliError(`--volumes is for the whole project. ${remedy}`, EXIT_USAGE);
  }
  const client = context.client();
  const { stack, chosen } = await openDeployed(context, flags, names);
  await waitForJobs(context, stack, options);
  const ids: string[] = [];
  for (const { Name } of chosen) {
    const { ID } = await client.get<ApiService>(`/services/${Name}`);
    context.out(`Removing service ${Name}\n`);
    await client.call("DELETE", `/services/${ID}`);
    ids.push(ID);
  }
  await untilGone(context, stack, options.timeout, ids, true);
}
