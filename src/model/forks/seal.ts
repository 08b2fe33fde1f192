import type { LeftOut } from "../answers/fork-views.ts";
import type { NamedRequest } from "../answers/stack-request.ts";
import type { Labels, NamedSpec, NetworkAttachmentConfig } from "../api/service-spec.ts";
import {
  withContainer,
  withLabel,
  withNetworks,
  withReplicas,
  withTask,
} from "../service/edit-spec.ts";
import { BACKUP_LABEL, OFF } from "../service/options/backup.ts";
import { networkOwnerOf } from "../service/options/companion.ts";
import { DATA_LABEL } from "../service/options/data.ts";
import { FORK_LABEL } from "../service/options/fork.ts";
import { labelsWith } from "../service/options/option.ts";
import { CRON_LABEL } from "../service/options/schedule.ts";
import { AFTER_LABEL, formatDependencies } from "../service/options/start-order.ts";
import { readService } from "../service/read-service.ts";
import { fullNames } from "../service/start-order.ts";
import { isPlacedNowhere, placedNowhere } from "../service/stopped-spec.ts";
import type { Fork } from "../state/fork-rows.ts";
import { predefinedName } from "../state/predefined-networks.ts";
import { STACK_LABEL, scoped, unscoped } from "../state/stack-names.ts";
import { whyEscapes } from "./escapes.ts";
import { forkRequest } from "./rename.ts";
import { rootsOf, sealMounts } from "./seal-mounts.ts";
import { firstSite, sealSites, siteUsersSecret } from "./seal-sites.ts";

/**
 * Turns any request for a fork into one that keeps its seal (docs/design/forks.md). Sealing twice changes
 * nothing, so production's file, its release and the fork's own specs all give the same services.
 */

/** The services that exist. A request may have only some of a project's. */
export interface Surroundings {
  readonly deployed: readonly NamedSpec[];
  readonly production: readonly NamedSpec[];
}

/** The drivers whose logs stay on the host. The default of the cluster or the Engine may be another one. */
export const LOCAL_LOG_DRIVERS: readonly string[] = ["json-file", "local", "none"];

const DROPPED_LABELS = [
  /^swarmd\.(?:backup\.|failover$|scale|near$|apart$|network\.|publish\.)/,
  // Production's proxies and schedulers would take the fork's containers for their own.
  /^(?:traefik\.|caddy(?:$|[._])|ofelia\.|swarm\.cronjob\.)/i,
];

export function isDroppedLabel(key: string): boolean {
  return DROPPED_LABELS.some(pattern => pattern.test(key));
}

export function nodeConstraint({ nodeId }: Fork): string {
  return `node.id==${nodeId}`;
}

/** `sent` must name its networks. It may have the names of production or those of the fork. */
export function sealRequest(
  sent: NamedRequest,
  fork: Fork,
  { deployed, production }: Surroundings,
): { readonly request: NamedRequest; readonly leftOut: readonly LeftOut[] } {
  const {
    Services: renamed = [],
    Networks = [],
    Secrets = [],
    Remounts,
    ContainerNames: _names,
    OnOneHost: _tied,
    HostPaths: _paths,
    ExternalVolumes: _external,
    ...rest
  } = forkRequest(sent, fork);
  const specs = renamed.map(spec => ({ ...spec, Name: spec.Name ?? "" }));
  const leftOut = leftOutOf(specs);
  const kept = specs.filter(({ Name }) => !leftOut.some(({ service }) => service === Name));
  const all = [...kept, ...deployed.filter(({ Name }) => !kept.some(spec => spec.Name === Name))];
  const project = {
    fork,
    names: new Set(all.map(({ Name }) => Name)),
    roots: rootsOf(fork, [...kept, ...production]),
    site: firstSite(all),
  };
  const Services = kept.map(spec => sealService(spec, project));
  // An external network is not in the request, and the fork gets its own all the same.
  const used = Services.flatMap(spec => readService(spec).networks.map(({ Target }) => Target));
  const names = new Set([...Networks.map(({ Name = "" }) => Name), ...used]);
  const sealNetwork = (Name: string) => {
    const { EnableIPv6, Options = {} } = Networks.find(spec => spec.Name === Name) ?? {};
    return {
      Name,
      Driver: "overlay",
      Internal: true,
      ...(EnableIPv6 && { EnableIPv6 }),
      Options: labelsWith(Options, key => key === "encrypted"),
      Labels: { [STACK_LABEL]: fork.id, [FORK_LABEL]: fork.of },
    };
  };
  const request = {
    ...rest,
    Services,
    // A file may have a secret of this name, with production's logins.
    Secrets: Secrets.filter(({ Name }) => fork.host === "" || Name !== siteUsersSecret(fork)),
    Networks: [...names].filter(name => predefinedName(name) === null).map(sealNetwork),
    ...(Remounts && {
      Remounts: Remounts.map(remount => ({
        ...remount,
        Mounts: sealMounts(remount.Mounts ?? [], fork, project.roots),
      })),
    }),
  };
  return { request, leftOut };
}

/** The services that could escape, with their companions and hooks. */
export function leftOutOf(specs: readonly NamedSpec[]): readonly LeftOut[] {
  const reasons = new Map(specs.map(spec => [spec.Name, whyEscapes(spec)]));
  return specs.flatMap(spec => {
    const { labels, preStartOf } = readService(spec);
    const owner = networkOwnerOf(labels) ?? preStartOf ?? "";
    const ofOwner = reasons.get(owner) && `runs with ${unscoped(labels[STACK_LABEL] ?? "", owner)}`;
    const why = reasons.get(spec.Name) ?? ofOwner;
    return why ? { service: spec.Name, why } : [];
  });
}

interface Project {
  readonly fork: Fork;
  /** The services that the fork has after the request. */
  readonly names: ReadonlySet<string>;
  readonly roots: readonly string[];
  readonly site: string | undefined;
}

function sealService(given: NamedSpec, project: Project): NamedSpec {
  const { fork, roots } = project;
  const spec = withOwnSchedule(given);
  const { labels, mounts, container, logDriver, placement, resources } = readService(spec);
  const { Reservations: _, ...Resources } = resources;
  const { Ports: _ports, ...EndpointSpec } = spec.EndpointSpec ?? {};
  const sharesNetwork = networkOwnerOf(labels) !== null;
  const placed = withTask(
    { ...spec, Labels: sealLabels(spec, project), EndpointSpec },
    {
      // A fork reserves nothing, so that the scheduler always has its node's room for production.
      Resources,
      Placement: {
        ...(placement.platforms.length > 0 && { Platforms: placement.platforms }),
        ...(!sharesNetwork && { Constraints: [nodeConstraint(fork)] }),
      },
      LogDriver: LOCAL_LOG_DRIVERS.includes(logDriver.Name ?? "")
        ? logDriver
        : { Name: "json-file" },
    },
  );
  const sealed = withContainer(
    withNetworks(placed, sharesNetwork ? [] : attachmentsOf(spec, fork)),
    {
      Labels: labelsWith(container.Labels ?? {}, key => !isDroppedLabel(key)),
      Mounts: sealMounts(mounts, fork, roots),
      ...(container.OomScoreAdj && { OomScoreAdj: 0 }),
    },
  );
  return isPlacedNowhere(spec) ? placedNowhere(sealed) : sealed;
}

function sealLabels(spec: NamedSpec, { fork, names, site }: Project): Labels {
  const { startsAfter, hasStandby } = readService(spec);
  const awaited = startsAfter.filter(({ name }) =>
    fullNames(spec, name).some(full => names.has(full)),
  );
  return {
    ...labelsWith(sealSites(spec, fork, site), key => !isDroppedLabel(key) && key !== AFTER_LABEL),
    ...(awaited.length > 0 && { [AFTER_LABEL]: formatDependencies(awaited) }),
    ...(hasStandby && { [DATA_LABEL]: "keep" }),
    [BACKUP_LABEL]: OFF,
    [FORK_LABEL]: fork.of,
  };
}

/** Adds the names that the service has in production, because its settings and data may contain them. */
function attachmentsOf(spec: NamedSpec, { id, of }: Fork): readonly NetworkAttachmentConfig[] {
  const { networks, oneOff } = readService(spec);
  if (networks.length === 0) return [{ Target: "none" }];
  const short = unscoped(id, spec.Name);
  const usual = oneOff === null ? [scoped(of, short), `${of}-${short}-1`] : [];
  return networks.map(({ Target, Aliases }) =>
    predefinedName(Target) === null
      ? { Target, Aliases: [...Aliases.filter(alias => !usual.includes(alias)), ...usual] }
      : { Target },
  );
}

/**
 * Without the labels of swarm-cronjob, its services would run at once. With a schedule of swarmd, which is
 * never due in a fork, they wait for a user.
 */
function withOwnSchedule(spec: NamedSpec): NamedSpec {
  const { schedule, isJob, mode } = readService(spec);
  if (schedule?.isForeign !== true) return spec;
  const scheduled = withLabel(spec, CRON_LABEL, "@yearly");
  if (isJob) return scheduled;
  const idle = mode === "replicated" ? withReplicas(scheduled, 0) : scheduled;
  return withTask(idle, { RestartPolicy: { Condition: "none" } });
}
