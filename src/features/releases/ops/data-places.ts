import { isIn } from "../../../base/lookups.ts";
import type { OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { isLimited, roleOn } from "../../../model/access/projects.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf, bucketOf } from "../../../model/volumes/backups.ts";
import { homesOf, hostOfVolume, recordOn } from "../../../model/volumes/homes.ts";
import { claimedVolumes, otherClaimant, wasOfOtherProject } from "../../../model/volumes/owners.ts";
import { isDormant } from "../../../model/volumes/superseded.ts";
import { keepsData, mountedNames } from "../../../model/volumes/users.ts";
import { answered, readyNodes, reportsOf } from "../../volumes/ops/volume-reports.ts";

/** Finds the hosts of a project's volumes before a deployment, and checks that the project may use them. */

/** The *kept* volumes of a service: those whose data must persist, and which so tie it to one host. */
export function keptVolumesOf(spec: NamedSpec): readonly string[] {
  return keepsData({ spec }) ? [...mountedNames({ id: "", spec }).keys()] : [];
}

/**
 * Refuses a volume of another project, unless the compose file declares it as external, or this project
 * already mounts it.
 */
export function checkOwners(view: StateView, stack: string, { Services }: NamedRequest): void {
  for (const name of new Set(Services.flatMap(claimedVolumes))) {
    const users = view.servicesMounting(name);
    if (users.some(({ spec }) => stackOf(spec.Labels) === stack)) continue;
    const earlier = users.length > 0 ? [] : homesOf(view, name).map(home => home.serviceName);
    const owner =
      otherClaimant(view, stack, name)?.spec.Name ??
      earlier.find(service => wasOfOtherProject(stack, name, service));
    if (owner === undefined) continue;
    refusePlainly(
      `volume ${name} has the data of ${owner}, of another project. To give ${stack} its own volume, ` +
        "put a variable into the volume's name in the file. To use that data, declare the volume as external",
    );
  }
}

interface FoundVolumes {
  /** The host of each volume; empty for a new volume. */
  readonly volumes: Readonly<Record<string, string>>;
  /** Descriptions of other programs' containers that still use the volumes. */
  readonly blockers: readonly string[];
}

/**
 * Finds the kept volumes of a project. The Engines are asked about volumes that no service has yet,
 * because docker compose may have created them. Throws if a volume cannot be taken over.
 */
export async function locateKeptVolumes(
  ctx: OperationContext,
  { Services, ExternalVolumes = [] }: NamedRequest,
): Promise<FoundVolumes> {
  const { view, person } = ctx;
  // Reveal nothing about volumes to which the user has no right. A later check refuses the deployment,
  // unless the services already mount them.
  const names = [...new Set(Services.flatMap(keptVolumesOf))]
    .filter(name => !isLimited(person) || roleOn(person, name) !== null)
    .sort();
  const unused = names.filter(name => view.servicesMounting(name).length === 0);
  const nodes = unused.length === 0 ? [] : readyNodes(ctx);
  // The 0 is the time to wait for sizes, which are not needed here.
  const reports = answered(await reportsOf(ctx, nodes, unused, 0));
  const blockers: string[] = [];
  // Returns the host of one volume, or "" for a new one. Also adds the containers that use it to
  // `blockers`.
  const hostFor = (name: string): string => {
    const copies = [...reports].flatMap(([id, { volumes }]) =>
      volumes
        .filter(volume => volume.name === name)
        .map(volume => ({ ...volume, nodeId: id, host: nodeHostname(view, id) })),
    );
    for (const { host, containers } of copies) {
      if (containers.length === 0) continue;
      blockers.push(`container ${containers.join(", ")} on ${host} uses volume ${name}`);
    }
    const [home] = homesOf(view, name);
    if (home !== undefined) return hostOfVolume(view, home);
    const old = copies.find(({ nodeId }) => recordOn(view, nodeId, name)?.isSuperseded);
    if (old !== undefined) refuseOldCopy(old.host, name);
    // The volume has no home. If the state has no record of it either, the copies that the Engines report
    // decide. Dormant records, of old copies on removed nodes, do not count. A copy with an `obstacle` is
    // one whose data swarmd cannot read.
    const unrecorded = view.volumesNamed(name).every(row => isDormant(view, row)) ? copies : [];
    const local = unrecorded.filter(({ obstacle }) => obstacle === "").map(({ host }) => host);
    if (local.length > 1) {
      refusePlainly(
        `volume ${name} exists on ${local.join(" and ")}. Choose the one with the data: ` +
          `swarmd volume use ${local[0]}/${name}`,
      );
    }
    const isMissing = isIn(unused, name) && copies.length === 0 && reports.size === nodes.length;
    if (isMissing && isIn(ExternalVolumes, name)) {
      refusePlainly(
        `volume ${name} is declared as external, but no host has it: docker volume create ${name}`,
      );
    }
    return unrecorded[0]?.host ?? "";
  };
  return { volumes: Object.fromEntries(names.map(name => [name, hostFor(name)])), blockers };
}

function refuseOldCopy(host: string, name: string): never {
  return refusePlainly(
    `${host} has returned with an old copy of volume ${name}, which was replaced or removed meanwhile. ` +
      `To start empty: swarmd volume rm ${host}/${name}. To use that data: swarmd volume use ${host}/${name}`,
  );
}

/** Warns if there is no bucket, or if a volume starts empty although the bucket has data of it. */
export function backupNotes(
  view: StateView,
  hosts: Readonly<Record<string, string>>,
): readonly string[] {
  const names = Object.keys(hosts);
  if (names.length > 0 && bucketOf(view) === undefined) {
    return ["the data has no backup, because the cluster has no bucket: swarmd bucket set"];
  }
  return names
    .filter(name => hosts[name] === "" && backupOf(view, name)?.last)
    .map(name => `the bucket has earlier data of ${name}: swarmd volume backup --list ${name}`);
}
