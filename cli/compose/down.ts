import { isSwarmError } from "../../src/base/errors.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { scoped } from "../../src/model/state/stack-names.ts";
import { claimedVolumes, wasOfOtherProject } from "../../src/model/volumes/owners.ts";
import { changeEach } from "../changes.ts";
import { dictOf } from "../compose-file/core/dict.ts";
import { volumeOf } from "../compose-file/core/model.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import type { CliContext } from "../context.ts";
import { waitForJobs } from "../releases/job-wait.ts";
import { localUser } from "../releases/provenance.ts";
import { removeAll, removeObjects, untilGone } from "../stack/removal.ts";
import type { ApiService } from "../types.ts";
import { backUpBeforeDown } from "./backup.ts";
import { anonymousTargets } from "./core/anonymous-volumes.ts";
import { isAnonymousVolume, mayBeVolumeOfPath } from "./core/names.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { inStages } from "./core/service-order.ts";
import { servicesOf } from "./core/services.ts";
import { giveGrace, type StopFlags } from "./grace.ts";
import { openOutline, type ProjectFlags } from "./open.ts";
import { readPaths } from "./remember.ts";
import { noteReset } from "./reset.ts";
import {
  type Deployed,
  openIfDeployed,
  openScope,
  select,
  servicesInFile,
  tellLeftOut,
  withHookJobs,
  withOrphans,
} from "./selection.ts";

export interface DownFlags extends StopFlags {
  readonly volumes?: boolean;
  readonly removeOrphans?: boolean;
  /** `all` or `local`. */
  readonly rmi?: string;
}

/** Scripts use `--rmi all` to get newer images with the next `up`. */
function keepsReleases({ volumes, rmi }: DownFlags): boolean {
  return volumes !== true && rmi !== "all";
}

/** For the volumes that the services of active profiles mount: whether each is external. */
function mountedVolumes({ name: stack, file }: Project): ReadonlyMap<string, boolean> {
  const used = servicesOf(file).flatMap(([, { volumes = [] }]) => volumes);
  return new Map(
    Object.entries(file.volumes)
      .filter(([key]) => used.some(({ source }) => source === key))
      .map(([key, dict]) => {
        const { name = "", external = false } = volumeOf(dictOf(dict));
        return [name || scoped(stack, key), external];
      }),
  );
}

/**
 * The named and anonymous volumes of the selected services, unless a service that stays mounts them. As
 * with docker compose, the data of the project's directories and of orphans stays. The name alone does not
 * tell: `shop_staging_db` may belong to the project `shop_staging`.
 */
function ownerTest(
  { stack, project, all, chosen }: Deployed,
  declaring: Project | null,
): (volume: VolumeView) => boolean {
  const isEverything = project === null;
  const isExternal = declaring && mountedVolumes(declaring);
  const services = new Set([
    ...(declaring ? [...declaring.selected].map(name => fullName(declaring, name)) : []),
    ...(isEverything ? chosen.map(({ Name }) => Name) : []),
  ]);
  const claimed = new Set(chosen.flatMap(claimedVolumes));
  const staying = all.filter(spec => !chosen.includes(spec));
  return ({ name, service }) => {
    if (isExternal?.get(name) || staying.some(spec => mountsVolume(spec, name))) return false;
    if (isExternal?.has(name)) return claimed.has(name) || !wasOfOtherProject(stack, name, service);
    if (isAnonymousVolume(name)) return services.has(service);
    return isEverything && claimed.has(name) && !mayBeVolumeOfPath(name);
  };
}

export function mountsVolume(spec: ServiceSpec, volume: string): boolean {
  const isNamed = readService(spec).mounts.some(({ Source }) => Source === volume);
  return isNamed || anonymousTargets(spec, volume).length > 0;
}

/** After an earlier `down`, only the file in this directory tells which volumes the project has. */
function withAllProfiles(context: CliContext, flags: ProjectFlags): Promise<Project | null> {
  return openOutline(context, { ...flags, profile: ["*"] }).catch((error: unknown) => {
    if (!isSwarmError(error, "not_found")) throw error;
    return null;
  });
}

/** `swarmd compose down`. */
export async function down(
  context: CliContext,
  flags: ProjectFlags,
  services: readonly string[],
  options: DownFlags,
): Promise<void> {
  if (services.length > 0) return downNamed(context, flags, services, options);
  const scope = await openScope(context, flags);
  const { stack, project } = scope;
  const declaring = project ?? (options.volumes ? await withAllProfiles(context, flags) : null);
  await waitForJobs(context, stack, options);
  if (options.volumes !== true) {
    await backUpBeforeDown(context, stack);
    // Another user may have started a migration meanwhile.
    await waitForJobs(context, stack, options);
  }
  const deployed = withOrphans(await select(context, scope, []), options);
  if (deployed.chosen.length < deployed.all.length) {
    await removeServices(context, deployed, options);
  } else {
    await giveGrace(
      context,
      stack,
      deployed.all.map(({ Name }) => Name),
      options,
    );
    await untilGone(context, stack, options.timeout, await removeProject(context, stack, options));
  }
  tellLeftOut(context, deployed, "down");
  await removeVolumes(
    context,
    deployed.chosen,
    options.volumes ? ownerTest(deployed, declaring) : () => false,
  );
  if (options.volumes) await tellKeptPaths(context, deployed, () => true);
}

/** Has the leader remove these services, or all, and keep the releases. Returns their ids. */
async function takeDown(
  context: CliContext,
  name: string,
  Services?: readonly string[],
): Promise<readonly string[]> {
  const input = {
    params: { name },
    query: { user: localUser() },
    body: Services ? { Services } : {},
  };
  const removed = await context.client().own("POST /swarmd/v1/stacks/{name}/down", input);
  for (const service of removed) context.out(`Removing service ${service.name}\n`);
  return removed.map(({ id }) => id);
}

/** Returns the ids of the removed objects. The secrets and configs stay as long as the releases. */
async function removeProject(
  context: CliContext,
  stack: string,
  options: DownFlags,
): Promise<readonly string[]> {
  if (!keepsReleases(options)) return removeAll(context, stack);
  const services = await takeDown(context, stack);
  // The services that are left are those of `compose run`.
  const removed = [...services, ...(await removeObjects(context, stack, ["services", "networks"]))];
  if (removed.length === 0) context.warn(`Nothing found in stack: ${stack}`);
  return removed;
}

function listVolumes(context: CliContext): Promise<readonly VolumeView[]> {
  return context.client().own("GET /swarmd/v1/volumes", { query: { all: true, quick: true } });
}

/** Also names the volumes of the removed services that stay. */
export async function removeVolumes(
  context: CliContext,
  specs: readonly ServiceSpec[],
  isChosen: (volume: VolumeView) => boolean,
): Promise<void> {
  const client = context.client();
  const all = await listVolumes(context);
  const named = all.filter(isChosen);
  const own = named.filter(({ hasLostWrites }) => !hasLostWrites);
  for (const { name, hostname } of named.filter(volume => !own.includes(volume)))
    context.warn(`${hostname}/${name} stays, because it has the last writes before a failover`);
  tellKept(
    context,
    specs,
    all.filter(volume => !own.includes(volume)),
  );
  const volumes = new Map(own.map(volume => [`${volume.hostname}/${volume.name}`, volume]));
  await changeEach(context, [...volumes.keys()], async place => {
    const { nodeId: node = "", name = "" } = volumes.get(place) ?? {};
    context.out(`Removing volume ${place}\n`);
    await client.own("DELETE /swarmd/v1/volumes/{node}/{name}", { params: { node, name } });
  });
}

/** With docker compose, `down` and `up` renew an anonymous volume, such as that of `node_modules`. */
function tellKept(
  context: CliContext,
  specs: readonly ServiceSpec[],
  volumes: readonly VolumeView[],
): void {
  const kept = volumes.filter(({ service }) => specs.some(({ Name }) => Name === service));
  const places = kept.map(({ name, hostname }) => `${name} on ${hostname}`);
  if (kept.length > 0) context.out(`Keeping volumes: ${places.join(", ")}\n`);
  const lines = volumes
    .filter(({ hasLostWrites }) => !hasLostWrites)
    .flatMap(({ name, hostname }) =>
      specs.flatMap(spec =>
        anonymousTargets(spec, name).map(
          path => `  ${path} of ${spec.Name}: swarmd volume rm ${hostname}/${name}\n`,
        ),
      ),
    );
  if (lines.length === 0) return;
  context.out(
    "Unlike with docker compose, the next up uses the anonymous volumes again. " +
      `To delete their data instead:\n${lines.join("")}`,
  );
}

/** `swarmd compose down SERVICE…`. */
async function downNamed(
  context: CliContext,
  flags: ProjectFlags,
  names: readonly string[],
  options: DownFlags,
): Promise<void> {
  const deployed = withOrphans(withHookJobs(await openIfDeployed(context, flags, names)), options);
  await waitForJobs(context, deployed.stack, options);
  // Before the first change, because the file may be invalid for a profile.
  const isOwn = options.volumes ? await ownerTestOfNamed(context, flags, deployed, names) : null;
  await removeServices(context, deployed, { ...options, volumes: false });
  await removeVolumes(context, deployed.chosen, isOwn ?? (() => false));
  if (options.volumes)
    await tellKeptPaths(context, deployed, name =>
      deployed.chosen.some(spec => mountsVolume(spec, name)),
    );
}

/** As `ownerTest`, as if the file had only the named services. */
async function ownerTestOfNamed(
  context: CliContext,
  flags: ProjectFlags,
  deployed: Deployed,
  names: readonly string[],
): Promise<(volume: VolumeView) => boolean> {
  if (deployed.project === null) return ownerTest(deployed, null);
  const inFile = servicesInFile(deployed.project).filter(service =>
    names.some(name => belongsTo(service, name)),
  );
  const project = await openOutline(context, flags, inFile);
  const own = Object.entries(project.file.services).filter(([name]) => inFile.includes(name));
  const file = { ...project.file, services: Object.fromEntries(own) };
  return ownerTest(deployed, { ...project, file, selected: new Set(inFile) });
}

/** Guides reset a project with `down -v` and `rm -rf ./data`, which does not reach the hosts. */
async function tellKeptPaths(
  context: CliContext,
  { stack: name, all, chosen }: Deployed,
  isConcerned: (volume: string) => boolean,
): Promise<void> {
  const staying = all.filter(spec => !chosen.includes(spec));
  const lines = (await readPaths(context, name))
    .filter(view => isConcerned(view.name) && !staying.some(spec => mountsVolume(spec, view.name)))
    .map(({ name, host, facts }) => {
      const path = (typeof facts === "object" && facts.path) || name;
      return `  ${path}: swarmd volume rm ${host}/${name}\n`;
    });
  if (lines.length === 0) return;
  await noteReset(context, name, true);
  context.out(
    "The hosts keep the data of the project's paths, even if you delete those here. " +
      `To delete it:\n${lines.join("")}`,
  );
}

/** The networks, secrets and configs stay, because other services and the releases may use them. */
export async function removeServices(
  context: CliContext,
  { stack, chosen }: Deployed,
  options: DownFlags,
): Promise<void> {
  const names = chosen.map(({ Name }) => Name);
  await giveGrace(context, stack, names, options);
  const ids =
    keepsReleases(options) && names.length > 0
      ? await takeDown(context, stack, names)
      : await removeOneByOne(context, chosen);
  await untilGone(context, stack, options.timeout, ids, true);
}

async function removeOneByOne(
  context: CliContext,
  specs: Deployed["chosen"],
): Promise<readonly string[]> {
  const client = context.client();
  const ids: string[] = [];
  for (const { Name } of inStages(specs).flat().toReversed()) {
    const { ID } = await client.get<ApiService>(`/services/${Name}`);
    context.out(`Removing service ${Name}\n`);
    await client.call("DELETE", `/services/${ID}`);
    ids.push(ID);
  }
  return ids;
}
