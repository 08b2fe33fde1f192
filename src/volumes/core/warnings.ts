import { listed } from "../../base/text.ts";
import type { VolumeDetails } from "../../model/answers/slot-views.ts";
import { DATA_LABEL } from "../../model/service/options/data.ts";
import { readService } from "../../model/service/read-service.ts";
import { formatBytes } from "../../model/service/resources.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { formatDuration } from "../../model/text/quantities.ts";
import { homesOf, hostOfVolume } from "../../model/volumes/homes.ts";
import { volumesOfSlot } from "../../model/volumes/slot-volumes.ts";
import { isKept, isRemote, isSpread, mountedNames } from "../../model/volumes/users.ts";
import { volumesText } from "../../scheduler/core/home-wait.ts";

/** What the user must know about the volumes of a service that was just written. */

export function volumeWarnings(view: StateView, service: Service): readonly string[] {
  const { name, data, isGlobal, placement } = readService(service.spec);
  if (isGlobal) return [];
  const excluded = [...mountedNames(service).keys()].flatMap(volume => {
    const homes = isKept(view, volume) ? homesOf(view, volume) : [];
    return homes.flatMap(home => {
      const node = view.table("nodes").get(home.nodeId);
      if (node === undefined || placement.meets(node)) return [];
      return (
        `${name} will wait: volume ${volume} is on node ${hostOfVolume(view, home)}, which does not ` +
        `meet its constraints. Move it: swarmd volume move ${volume}`
      );
    });
  });
  const hasChoice = view.table("nodes").unordered().filter(placement.meets).length > 1;
  return [
    ...excluded.slice(0, 1),
    ...(data === "prefer" && hasChoice ? unlabeled(view, service) : []),
  ];
}

function unlabeled(view: StateView, service: Service): readonly string[] {
  const all = volumesOfSlot(service.spec, 1, service.id).filter(name => !isRemote(view, name));
  // A kept volume ties the tasks to their node, and so their other volumes too.
  if (all.length === 0 || all.some(name => isKept(view, name))) return [];
  const isSplit = isSpread(service) && all.some(name => mountedNames(service).get(name) === null);
  const risk = isSplit
    ? `replicas of ${service.spec.Name} on different nodes each get their own ${volumesText(all)}`
    : `${service.spec.Name} starts without the data of ${volumesText(all)} if its node is drained, ` +
      "full or down";
  return [
    `${risk}. Set the service label ${DATA_LABEL}=keep, or ${DATA_LABEL}=disposable for a cache`,
  ];
}

/** Names all copies of a volume that has several with data, and how to choose one. */
export function copiesWarning(
  name: string,
  volumes: readonly VolumeDetails[],
  nowMs: number,
): string | null {
  const copies = volumes.filter(one => one.name === name && one.size?.files !== 1);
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
