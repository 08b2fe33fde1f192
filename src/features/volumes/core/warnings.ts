import { listed } from "../../../base/text.ts";
import type { VolumeDetails } from "../../../model/answers/slot-views.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { DATA_LABEL, STANDBY_VALUE } from "../../../model/service/options/data.ts";
import { readService } from "../../../model/service/read-service.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { hostnameOf, type Node, type Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { formatDuration } from "../../../model/text/quantities.ts";
import { wouldKeep } from "../../../model/volumes/default-keep.ts";
import { homesOf, hostOfVolume, lineageOn } from "../../../model/volumes/homes.ts";
import { volumesOfSlot } from "../../../model/volumes/slot-volumes.ts";
import {
  groupOf,
  isKept,
  isRemote,
  isSpread,
  isTiedTo,
  mountedNames,
  usersOf,
} from "../../../model/volumes/users.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { volumesText } from "../../../scheduler/core/home-wait.ts";

/**
 * Warnings about where the data of volumes is. A volume is *kept* if one of its services keeps its data, by
 * default or by a label. Its tasks then run only on its *home*, the node that has the data.
 */

/** The warnings about the volumes of a service that was just created or updated. */
export function volumeWarnings(
  view: StateView,
  service: Service,
  before: ServiceSpec = {},
): readonly string[] {
  const { name, data, isGlobal, placement } = readService(service.spec);
  if (isGlobal) return [];
  const isExcluded = ({ nodeId }: { readonly nodeId: string }): boolean => {
    const node = view.table("nodes").get(nodeId);
    return node !== undefined && !placement.meets(node);
  };
  const excluded = [...mountedNames(service).keys()].flatMap(volume => {
    const homes = isTiedTo(view, service, volume) ? homesOf(view, volume) : [];
    return homes
      .filter(isExcluded)
      .map(
        home =>
          `${name} will wait: volume ${volume} is on node ${hostOfVolume(view, home)}, which does not ` +
          `meet its constraints. Move it: swarmd volume move ${volume}`,
      );
  });
  const hasChoice = view.table("nodes").unordered().filter(placement.meets).length > 1;
  return [
    ...excluded.slice(0, 1),
    ...droppedLabel(view, service, before),
    // `prefer` is the mode of a service without the label `swarmd.data`.
    ...(data === "prefer" && hasChoice ? unlabeledWarnings(view, service) : []),
  ];
}

/**
 * Warns if an update removes the label `swarmd.data`. That happens by accident if a command has set the
 * label, and a stack file without it is deployed.
 */
function droppedLabel(view: StateView, service: Service, before: ServiceSpec): readonly string[] {
  if (readService(before).data !== "keep") return [];
  const hasStandby = ({ Labels }: ServiceSpec): boolean => Labels?.[DATA_LABEL] === STANDBY_VALUE;
  const names = [...mountedNames(service).keys()].filter(name => !isRemote(view, name));
  const unkept = names.filter(name => !isKept(view, name));
  const uncopied = hasStandby(before)
    ? names.filter(name => !usersOf(view, name).some(user => hasStandby(user.service.spec)))
    : [];
  const losses = [
    ...(unkept.length > 0 ? [`no longer keeps or backs up ${volumesText(unkept)}`] : []),
    ...(uncopied.length > 0 ? [`no longer has a standby of ${volumesText(uncopied)}`] : []),
  ];
  if (losses.length === 0) return [];
  return [
    `${service.spec.Name} ${losses.join(", and ")}. If that is a mistake, set the service label ` +
      `${DATA_LABEL}=${before.Labels?.[DATA_LABEL] ?? "keep"}, in a stack file below deploy.labels`,
  ];
}

/** Warns that the users of these volumes will wait for other kept volumes, which stay on other nodes. */
export function splitWarnings(
  view: StateView,
  names: readonly string[],
  node: Node,
): readonly string[] {
  const host = hostnameOf(node) || node.id;
  const isElsewhere = (name: string): boolean =>
    isKept(view, name) && homesOf(view, name).some(({ nodeId }) => nodeId !== node.id);
  const others = groupOf(view, names, isElsewhere).names.filter(name => !names.includes(name));
  return others.map(name => {
    const users = usersOf(view, name).map(({ service }) => service.spec.Name);
    const isLost = homesOf(view, name).every(({ nodeId }) => isGone(nodeOf(view, nodeId)));
    const advice = isLost
      ? "its host is away, so restore or import it, or start it empty with swarmd service release"
      : `swarmd volume move ${name} ${host}, or swarmd volume import ${host}/${name}`;
    return `${users.join(", ")} will wait until volume ${name} is on node ${host}, too: ${advice}`;
  });
}

/** Warns that a service that keeps none of its volumes, as with several replicas, may start without them. */
function unlabeledWarnings(view: StateView, service: Service): readonly string[] {
  const all = volumesOfSlot(service.spec, 1, service.id).filter(name => !isRemote(view, name));
  // A kept volume ties the tasks to their node, and so their other volumes too.
  const willBeKept = (name: string): boolean =>
    isKept(view, name) || (wouldKeep(view, service, name) && homesOf(view, name).length <= 1);
  if (all.length === 0 || all.some(willBeKept)) return [];
  const isMountedByAllSlots = (name: string): boolean => mountedNames(service).get(name) === null;
  const isSplit = isSpread(service) && all.some(isMountedByAllSlots);
  const risk = isSplit
    ? `replicas of ${service.spec.Name} on different nodes each get their own ${volumesText(all)}`
    : `${service.spec.Name} starts without the data of ${volumesText(all)} if its node is drained, ` +
      "full or down";
  return [
    `${risk}. Set the service label ${DATA_LABEL}=keep, or ${DATA_LABEL}=disposable for a cache`,
  ];
}

/**
 * A warning that lists a volume's copies and says how to choose one, if an unused copy has data too.
 * Copies that a move has left behind are ignored, because they are known to be old.
 */
export function copiesWarning(
  view: StateView,
  name: string,
  volumes: readonly VolumeDetails[],
  nowMs: number,
): string | null {
  // A *rival* is a copy that may have other data. It is not empty (an empty volume counts as one file, its
  // own directory), and it has no lineage, which only copies that a move has made or left have.
  const isRival = ({ nodeId, size }: VolumeDetails): boolean =>
    size?.files !== 1 && lineageOn(view, nodeId, name) === null;
  const copies = volumes.filter(
    volume => volume.name === name && (volume.state === "in use" || isRival(volume)),
  );
  if (copies.length < 2) return null;
  const texts = copies.map(({ hostname, size, state }) => {
    const ageS = Math.max(0, Math.round((nowMs - (size?.changedAtMs ?? 0)) / 1000));
    const facts =
      size && `${formatBytes(size.bytes)}, last write ${formatDuration(ageS * 1e9)} ago, `;
    return `${hostname} (${facts ?? ""}${state})`;
  });
  return (
    `several nodes have volume ${name}: ${listed(texts.sort())}. The newest may be the empty one. ` +
    `To choose: swarmd volume use NODE/${name}`
  );
}
