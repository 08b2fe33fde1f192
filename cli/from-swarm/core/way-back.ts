import { deepEqual } from "../../../src/base/deep-equal.ts";
import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import { publishedKey } from "../../../src/model/service/service-port.ts";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { FORMER_ID_LABEL } from "../../../src/model/state/old-swarm.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import type { ApiService, ApiTask } from "../../types.ts";
import { serviceCopy, withDataLabels } from "./copies.ts";
import { blocker, type Finding, note } from "./findings.ts";
import {
  namesakeIn,
  type Place,
  type Present,
  placesOf,
  takeoverHoldOf,
  withHold,
} from "./holds.ts";
import { replicasOf } from "./slots.ts";
import { type Choices, type OldSwarm, settingsOf, type Workload } from "./swarm.ts";

/** What stands in the way of a return to the swarm, or should be known before. */
export function findingsOfReturn(
  old: OldSwarm,
  present: Present,
  choices: Pick<Choices, "socket" | "without" | "allowEmpty">,
): readonly Finding[] {
  const places = placesOf(old, present, choices.allowEmpty);
  const added = present.services.filter(service => namesakeIn(old, service) === undefined);
  const changed = old.services.filter(service => {
    const copy = namesakeIn(present, service);
    if (takeoverHoldOf(service.Spec) !== null || choices.without.includes(service.Spec.Name))
      return false;
    if (copy === undefined) return true;
    const own = serviceCopy(service, old, choices);
    const returned = settingsOf(service).isJob ? own : withDataLabels(own, copy.Spec);
    return !sameService(returned, normalizeServiceSpec(copy.Spec));
  });
  const names = (services: readonly ApiService[]): string =>
    services.map(({ Spec }) => Spec.Name).join(", ");
  const differs = `these services were changed or removed, and run as the swarm has them: ${names(changed)}`;
  const again = "Deploy your stack files to the swarm afterwards";
  return [
    ...(changed.length > 0 ? [note(differs, again)] : []),
    ...(added.length > 0
      ? [note(`only swarmd has these services, and they stop: ${names(added)}`)]
      : []),
    ...added.flatMap(service => ofPorts(service, old)),
    ...old.services.flatMap(service => ofGlobalJob(service, old, present)),
    ...present.volumes.flatMap(volume => ofVolume(volume, old, present, places)),
    ...places.flatMap(place => ofPlace(place, old, present) ?? []),
  ];
}

/** A service of swarmd keeps its ports while it has no task. */
function ofPorts(service: ApiService, old: Workload): readonly Finding[] {
  const keysOf = ({ Endpoint }: ApiService): string[] =>
    (Endpoint?.Ports ?? []).flatMap(port => publishedKey(port) ?? []);
  const other = old.services.find(otherService =>
    keysOf(otherService).some(key => keysOf(service).includes(key)),
  );
  if (other === undefined) return [];
  const { Name } = service.Spec;
  const text = `service ${Name} publishes a port that the swarm's ${other.Spec.Name} needs`;
  return [blocker(text, `Remove that port, or run: swarmd service rm ${Name}`)];
}

function formerId({ nodes }: Workload, id = ""): string | undefined {
  return nodes.find(({ ID }) => ID === id)?.Spec.Labels?.[FORMER_ID_LABEL];
}

/**
 * The swarm does not know what has run in swarmd. And at each election, it forgets the results of global
 * jobs on drained nodes (SwarmKit's FixTask).
 */
function ofGlobalJob(service: ApiService, old: Workload, present: Workload): readonly Finding[] {
  const { name, mode } = settingsOf(service);
  if (mode !== "global-job") return [];
  const completeIn = (side: Workload, job = service): readonly ApiTask[] =>
    replicasOf(
      job,
      side.tasks.filter(({ ServiceID }) => ServiceID === job.ID),
    )
      .flatMap(({ tasks }) => tasks)
      .filter(({ Status }) => Status.State === "complete");
  const own = completeIn(old);
  const remembered = own
    .filter(task => task.DesiredState === "complete")
    .map(({ NodeID }) => NodeID);
  const inSwarmd = completeIn(present, namesakeIn(present, service)).map(task =>
    formerId(present, task.NodeID),
  );
  if ([...own.map(({ NodeID }) => NodeID), ...inSwarmd].every(id => !id || remembered.includes(id)))
    return [];
  const remedy = `It is complete, so remove it on a manager: docker service rm ${name}`;
  return [blocker(`the swarm would run the global job ${name} again`, remedy)];
}

function ofVolume(
  volume: VolumeView,
  old: Workload,
  present: Workload,
  places: readonly Place[],
): readonly Finding[] {
  const { name, hostname, state, nodeId } = volume;
  const service = old.services.find(({ Spec }) => Spec.Name === volume.service);
  if (service === undefined || state === "left") return [];
  if (state === "left behind") {
    const text = `${volume.service} has left ${name} on ${hostname} behind, and uses another copy`;
    return [note(text, `To use that one, first run: swarmd volume use ${hostname}/${name}`)];
  }
  const ran = old.tasks.filter(({ ServiceID, NodeID }) => ServiceID === service.ID && NodeID);
  const isKnown = ran.some(({ NodeID }) => NodeID === formerId(present, nodeId));
  if (isKnown || places.some(place => place.service === service)) return [];
  const text = `volume ${name} is on ${hostname} now, and the swarm may start ${volume.service} elsewhere`;
  return [note(text, `Before its next run, give it the constraint node.hostname==${hostname}`)];
}

function ofPlace(place: Place, old: Workload, present: Present): Finding | null {
  const { service, nodes, hasGaps, isUnknown } = place;
  const { name } = settingsOf(service);
  const anywhere = `To start it anywhere, perhaps without its data, add --allow-empty ${name}`;
  if (isUnknown) {
    return blocker(
      `it is not known on which host service ${name} has its data`,
      `Run it in swarmd first. ${anywhere}`,
    );
  }
  const outside = present.nodes.find(({ ID }) => nodes.includes(ID))?.Description?.Hostname;
  if (outside !== undefined) {
    const text = `service ${name} has its data on ${outside}, which is not in the swarm`;
    return blocker(text, `Run: swarmd node drain ${outside} --move-data`);
  }
  if (hasGaps) {
    return blocker(
      `some slots of service ${name} are missing, so the swarm would give the others wrong volumes`,
      `Scale it so that all slots from 1 on run. ${anywhere}`,
    );
  }
  const constraintsOf = ({ Spec }: ApiService): readonly string[] =>
    withHold(Spec, null).TaskTemplate?.Placement?.Constraints ?? [];
  const ranThere = (id: string): boolean =>
    old.tasks.some(task => task.ServiceID === service.ID && task.NodeID === id);
  const copy = namesakeIn(present, service) ?? service;
  const own = constraintsOf(service);
  if (own.length === 0 || nodes.every(ranThere) || deepEqual(own, constraintsOf(copy))) return null;
  return blocker(
    `service ${name} has moved to another host, with other constraints than it has in the swarm`,
    `On a manager, remove those or make them the same: docker service update -d --constraint-rm … ${name}`,
  );
}
