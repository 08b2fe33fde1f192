import { SwarmError } from "../../base/errors.ts";
import { checkClaims } from "../../control/access/claims.ts";
import { checkRoutes } from "../../control/access/host-names.ts";
import { checkOperation } from "../../control/access/rules.ts";
import type { OperationContext } from "../../control/context.ts";
import { refusePlainly } from "../../control/core/errors.ts";
import { nodeHostname, servicesOfStack } from "../../control/core/lookup.ts";
import { isLimited, owns } from "../../model/access/projects.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { existingFork } from "../../model/forks/fork.ts";
import { firstSite } from "../../model/forks/seal-sites.ts";
import { claimsOf } from "../../model/service/claims.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { isRehearsalName } from "../../model/state/rehearsal-name.ts";
import { releasesOf } from "../../model/state/releases.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { whyNotYet } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import { isDormant } from "../../model/volumes/superseded.ts";
import { checkDataIsWhole } from "../releases/ops/apply-steps.ts";
import { ofVolume } from "../volumes/ops/access.ts";

/** Why a fork cannot be made. */

/** Without an underscore, because `shop_test_db` would be a name of the project `shop` too. */
const FORK_NAME = /^[a-z0-9][a-z0-9-]{0,49}$/;

export function checkProduction(view: StateView, of: string, isOfBackup: boolean): void {
  const tooEarly = whyNotYet(view, "0.9");
  if (tooEarly !== null) refusePlainly(tooEarly);
  const fork = view.table("forks").get(of);
  if (fork !== undefined) refusePlainly(`${of} is a fork itself: fork ${fork.of} instead`);
  const last = releasesOf(view, of).at(-1);
  if (last === undefined)
    throw new SwarmError("not_found", `there is no project ${of}: see swarmd compose ls`);
  const services = servicesOfStack(view, of);
  if (services.some(({ spec }) => !readService(spec).isCompose))
    refusePlainly(`${of} was not deployed by swarmd compose up, so it cannot be forked`);
  if (isOfBackup) return;
  checkDataIsWhole(view, of);
  if (services.length === 0) refusePlainly(`${of} is down. To fork one of its backups, add --at`);
  if (last.state === "deploying")
    refusePlainly(`release ${last.number} of ${of} is being deployed: try again when it has ended`);
}

/** Refuses a name under which anything exists that is not a fork of this production. */
export function checkName(view: StateView, name: string, of: string): void {
  if (!FORK_NAME.test(name) && !isRehearsalName(of, name)) {
    const rule = "use up to 50 lower-case letters, digits and hyphens";
    throw new SwarmError("invalid_argument", `'${name}' is not a valid name for a fork: ${rule}`);
  }
  const other = existingFork(view, name)?.of;
  if (other !== undefined) {
    if (other !== of) refusePlainly(`${name} is a fork of ${other}: choose another name`);
    return;
  }
  const taken = name === of ? `project ${of}` : objectUnder(view, name);
  if (taken !== undefined)
    refusePlainly(`${taken} exists, and is not a fork of ${of}: choose another name than ${name}`);
}

/** Any object that the project of this name would own, as text for users. */
function objectUnder(view: StateView, project: string): string | undefined {
  const release = view
    .table("releases")
    .unordered()
    .find(({ stack }) => owns(project, stack));
  if (release !== undefined) return `project ${release.stack}`;
  for (const noun of ["service", "network", "secret", "config"] as const) {
    for (const { spec } of view.table(`${noun}s` as const).unordered())
      if (owns(project, spec.Name) || stackOf(spec.Labels) === project)
        return `${noun} ${spec.Name}`;
  }
  const recorded = view
    .table("volumes")
    .unordered()
    .filter(row => !isDormant(view, row));
  // A remote volume has no record. The fork would keep its name, and so share it with its service.
  const mounted = view
    .table("services")
    .unordered()
    .flatMap(({ spec }) => claimsOf(spec).filter(({ kind }) => kind === "volume"));
  const volume = [...recorded, ...mounted].find(({ name }) => owns(project, name));
  return volume && `volume ${volume.name}`;
}

/** Why the fork's data cannot be removed, or null. */
export function whyOutOfReach(view: StateView, { id, nodeId }: Fork): string | null {
  if (view.table("nodes").get(nodeId)?.status.state !== "down") return null;
  const node = nodeHostname(view, nodeId);
  const remedy = `If it is permanently lost: swarmd node rm --force ${node}`;
  return `${node} has the data of ${id}, and is down. ${remedy}`;
}

/** A refresh must remove the earlier copy first. */
export function checkRefresh(view: StateView, fork: Fork): void {
  const why = whyOutOfReach(view, fork);
  if (why !== null) refusePlainly(why);
}

/** `specs` are the services of production that the fork gets. */
export function checkServices(of: string, specs: readonly NamedSpec[], wantsSite: boolean): void {
  if (specs.length === 0) refusePlainly(`each service of ${of} could escape from a fork`);
  if (wantsSite && firstSite(specs) === undefined)
    refusePlainly(
      `${of} has no site for that host name. To reach a port of the fork: swarmd forward`,
    );
}

export function checkHostIsFree(view: StateView, name: string, host: string): void {
  const user =
    view.servicesNaming(host).find(({ spec }) => stackOf(spec.Labels) !== name)?.spec.Name ??
    view
      .table("forks")
      .unordered()
      .find(other => other.id !== name && other.host === host)?.id;
  if (user !== undefined) refusePlainly(`the host name ${host} is in use by ${user}`);
}

/**
 * Whoever may deploy to a fork can read all that it has copied. So the user needs the rights with which
 * production's services could be deployed, and those to its volumes.
 */
export function checkRights(
  ctx: OperationContext,
  { volumes, host }: Pick<Fork, "volumes" | "host">,
  specs: readonly NamedSpec[],
): void {
  const { view, nowMs, person } = ctx;
  if (!isLimited(person)) return;
  const asked = { view, nowMs, person };
  for (const spec of specs) checkClaims(asked, spec, {}, "deploy");
  for (const { from } of volumes)
    checkOperation(ctx, { role: "deploy", on: ofVolume }, { name: from });
  if (host !== "") checkRoutes(asked, [host], "deploy");
}
