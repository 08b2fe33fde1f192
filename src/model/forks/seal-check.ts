import type { Labels, Mount, NamedSpec } from "../api/service-spec.ts";
import { claimsOf } from "../service/claims.ts";
import { OFF } from "../service/options/backup.ts";
import { networkOwnerOf } from "../service/options/companion.ts";
import { FORK_LABEL } from "../service/options/fork.ts";
import { readService } from "../service/read-service.ts";
import type { Fork } from "../state/fork-rows.ts";
import type { Network } from "../state/rows.ts";
import { scoped, stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import { whyEscapes } from "./escapes.ts";
import { isDroppedLabel, LOCAL_LOG_DRIVERS, nodeConstraint } from "./seal.ts";
import { isSealedMount } from "./seal-mounts.ts";
import { siteUsersSecret } from "./seal-sites.ts";

/** Tells whether an object keeps the seal of its fork. All that `sealRequest` returns does. */

function owns({ id }: Fork, name: string): boolean {
  return name.startsWith(scoped(id, ""));
}

/** The fork under whose prefix an object has this name. */
export function forkOwning(view: StateView, name: string): Fork | undefined {
  return view
    .table("forks")
    .unordered()
    .find(fork => owns(fork, name));
}

function isMarked(fork: Fork, name: string, labels: Labels = {}): boolean {
  return owns(fork, name) && stackOf(labels) === fork.id && labels[FORK_LABEL] === fork.of;
}

export function isSealedNetwork(spec: Network["spec"], fork: Fork): boolean {
  const { Name, Labels, Internal, Attachable, Ingress, IPAM } = spec;
  const isClosed = Internal === true && !Attachable && !Ingress;
  return isMarked(fork, Name, Labels) && isClosed && (IPAM?.Config ?? []).length === 0;
}

function whyOpenNetwork(view: StateView, spec: NamedSpec, fork: Fork): string | null {
  const { networks, labels } = readService(spec);
  // The Engine would put its containers on the host's bridge.
  if (networks.length === 0 && networkOwnerOf(labels) === null) return "has no network of the fork";
  for (const { Target } of networks.filter(network => network.Target !== "none")) {
    const network = view.table("networks").get(Target)?.spec;
    if (network === undefined || !isSealedNetwork(network, fork))
      return `joins network ${network?.Name ?? Target}`;
  }
  return null;
}

function whyReachable(spec: NamedSpec, fork: Fork): string | null {
  const { ports, hostRoutes, hostGuard, isInternal } = readService(spec);
  if (ports.length > 0) return "publishes a port";
  const other = hostRoutes.find(({ host }) => host !== fork.host);
  if (other !== undefined) return `has the host name ${other.host}`;
  const isGuarded = isInternal && hostGuard.users === siteUsersSecret(fork);
  return hostRoutes.length === 0 || isGuarded ? null : "lacks the guards of the fork's site";
}

function whyShares(spec: NamedSpec, fork: Fork): string | null {
  const claim = claimsOf(spec).find(
    ({ kind, name }) => ["volume", "secret", "config"].includes(kind) && !owns(fork, name),
  );
  if (claim !== undefined) return `uses ${claim.kind} ${claim.name}`;
  const isShared = (mount: Mount): boolean => !isSealedMount(mount, fork);
  const mount = readService(spec).mounts.find(isShared);
  return mount === undefined ? null : `shares the storage at ${mount.Target}`;
}

function whyActsLikeProduction(spec: NamedSpec, fork: Fork): string | null {
  const { labels, container, placement, logDriver, backup, hasStandby } = readService(spec);
  const label = Object.keys({ ...labels, ...container.Labels }).find(isDroppedLabel);
  if (label !== undefined) return `has the label ${label}`;
  if (backup.schedule !== OFF || hasStandby) return "would get backups or a standby";
  if (!LOCAL_LOG_DRIVERS.includes(logDriver.Name ?? "")) return "could send its logs elsewhere";
  const isPlaced =
    networkOwnerOf(labels) !== null || placement.constraintTexts.includes(nodeConstraint(fork));
  return isPlaced ? null : "could leave the fork's node";
}

/** How a service would break the seal, as words that follow its name. Its networks must be resolved. */
export function whyUnsealed(view: StateView, spec: NamedSpec, fork: Fork): string | null {
  return (
    whyEscapes(spec) ??
    whyOpenNetwork(view, spec, fork) ??
    whyReachable(spec, fork) ??
    whyShares(spec, fork) ??
    (isMarked(fork, spec.Name, spec.Labels) ? null : "is not sealed") ??
    whyActsLikeProduction(spec, fork)
  );
}
