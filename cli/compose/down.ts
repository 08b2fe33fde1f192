import { isSwarmError } from "../../src/base/errors.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { isAnonymousVolume } from "../../src/model/service/anonymous-volumes.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { scoped } from "../../src/model/state/stack-names.ts";
import { claimedVolumes, wasOfOtherProject } from "../../src/model/volumes/owners.ts";
import { changeEach } from "../changes.ts";
import { dictOf } from "../compose-file/core/dict.ts";
import { volumeOf } from "../compose-file/core/model.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { dateText } from "../format/backup-times.ts";
import { afterJobs } from "../releases/job-wait.ts";
import { localUser } from "../releases/provenance.ts";
import { forgetReleases, removeObjects, untilGone } from "../stack/removal.ts";
import { anonymousTargets } from "./core/anonymous-volumes.ts";
import { mayBeVolumeOfPath } from "./core/names.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { servicesOf } from "./core/services.ts";
import { findFork, removeFork } from "./fork.ts";
import { openOutline, type ProjectFlags } from "./open.ts";
import { type PlanFlags, printPlan, requestFor } from "./plans.ts";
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

export interface DownFlags extends PlanFlags {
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
  if (options.volumes && (await findFork(context, scope.stack))) {
    context.out(`Removing fork ${scope.stack}, with all its data\n`);
    return options.dryRun ? undefined : removeFork(context, scope.stack, options);
  }
  const declaring =
    scope.project ?? (options.volumes ? await withAllProfiles(context, flags) : null);
  const deployed = withOrphans(await select(context, scope, []), options);
  await takeDown(context, deployed, options);
  tellLeftOut(context, deployed, "down");
  await removeVolumes(
    context,
    deployed.chosen,
    options.volumes ? ownerTest(deployed, declaring) : () => false,
    options,
  );
  if (options.volumes && !options.dryRun) await tellKeptPaths(context, deployed, () => true);
}

/** Has the daemon remove the chosen services, and waits until their tasks have stopped. */
export async function takeDown(
  context: CliContext,
  deployed: Deployed,
  options: DownFlags,
): Promise<void> {
  const { stack: name, all, chosen, isNamed } = deployed;
  const body = {
    ...requestFor(deployed, options),
    ...(!keepsReleases(options) && { Forget: true }),
    ...(options.volumes && { NoBackup: true }),
  };
  const query = { plan: options.dryRun, interruptJobs: options.interruptJobs, user: localUser() };
  // Ctrl-C during the backup ends the request before it removes anything.
  const input = { params: { name }, query, body, signal: context.interrupt };
  const outcome = await afterJobs(context, name, options, () =>
    context.client().own("POST /swarmd/v1/stacks/{name}/down", input),
  );
  if (outcome.backedUpAtMs !== undefined) {
    const time = dateText(outcome.backedUpAtMs);
    context.out(
      outcome.isUploading
        ? `Saved the data of ${time} on the hosts. To wait for its upload: swarmd bucket backup\n`
        : `${name} is backed up, as it was at ${time}.\n`,
    );
  }
  printPlan(context, outcome, options);
  if (options.dryRun) return;
  const isPart = isNamed || chosen.length < all.length;
  // The secrets and configs stay as long as the releases.
  const rest =
    isPart || keepsReleases(options)
      ? []
      : await removeObjects(context, name, ["secrets", "configs"]);
  if (!isPart && !keepsReleases(options)) await forgetReleases(context.client(), name);
  if (outcome.failures.length > 0) throw new CliError(outcome.failures.join("\n"));
  if (!isPart && outcome.changes.length + outcome.losses.length + rest.length === 0)
    context.warn(`Nothing found in stack: ${name}`);
  await untilGone(context, name, options.timeout, outcome.removed, isPart);
}

function listVolumes(context: CliContext): Promise<readonly VolumeView[]> {
  return context.client().own("GET /swarmd/v1/volumes", { query: { all: true, quick: true } });
}

/** Also names the volumes of the removed services that stay. */
export async function removeVolumes(
  context: CliContext,
  specs: readonly ServiceSpec[],
  isChosen: (volume: VolumeView) => boolean,
  { dryRun }: PlanFlags = {},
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
    if (dryRun) return;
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
  // Before the first change, because the file may be invalid for a profile.
  const isOwn = options.volumes ? await ownerTestOfNamed(context, flags, deployed, names) : null;
  await takeDown(context, deployed, { ...options, volumes: false });
  await removeVolumes(context, deployed.chosen, isOwn ?? (() => false), options);
  if (options.volumes && !options.dryRun)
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
