import type { NamedSpec } from "../../../model/api/service-spec.ts";
import {
  commandOf,
  type DatabaseDirectory,
  databaseDirectories,
  isLoneServer,
  overlaps,
} from "../../../model/service/database-servers.ts";
import { DATA_LABEL } from "../../../model/service/options/data.ts";
import { readService } from "../../../model/service/read-service.ts";
import { activeScale } from "../../../model/service/replicas.ts";
import type { Node, Service } from "../../../model/state/rows.ts";
import { stackOf, unscoped } from "../../../model/state/stack-names.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { wouldKeep } from "../../../model/volumes/default-keep.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import {
  isKept,
  isRemote,
  keepsData,
  type Mounting,
  tasksAtOnce,
} from "../../../model/volumes/users.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";

/** Finds specs that would run two database servers on one directory (docs/design/volumes.md). */

/** A way in which two database servers would run on one directory, which destroys its data. */
export interface SecondServer {
  /** `volume NAME` or a path. */
  readonly place: string;
  /** The service of the other server. Null if it is another task of the same service. */
  readonly other: Service | null;
  /** The part of the message after "a second database server on PLACE, ", such as "in each update". */
  readonly how: string;
  readonly remedy: string;
}

function maxTasks(spec: NamedSpec): number {
  return activeScale(spec)?.max ?? tasksAtOnce({ service: { spec }, slot: null });
}

function nodesFor(view: StateView, spec: NamedSpec): readonly Node[] {
  return view.table("nodes").unordered().filter(readService(spec).placement.meets);
}

/** Whether all tasks share one directory, instead of each having a directory on its own host. */
function isOneDirectory(
  view: StateView,
  spec: NamedSpec,
  { place, mount }: DatabaseDirectory,
): boolean {
  const { Type, Source = "" } = mount;
  if (Type === "bind") return false;
  const isOnFileServer = place.startsWith("//");
  // All users of a kept volume run on the node with its data. A remote volume is the same on all nodes.
  return isOnFileServer || keepsData({ spec }) || isKept(view, Source) || isRemote(view, Source);
}

function placeText({ place }: DatabaseDirectory): string {
  return place.startsWith("/") ? place : `volume ${place}`;
}

function conflictsWithinService(
  view: StateView,
  spec: NamedSpec,
  directory: DatabaseDirectory,
): readonly SecondServer[] {
  const { startsFirst, isGlobal, placement } = readService(spec);
  const nodes = nodesFor(view, spec).length;
  const count = isGlobal ? nodes : maxTasks(spec);
  const mustShare =
    isOneDirectory(view, spec, directory) || (count > nodes && placement.maxReplicas !== 1);
  const base = { place: placeText(directory), other: null };
  const found: SecondServer[] = [];
  // A template in the name, such as {{.Task.Slot}}, gives each replica or each task its own directory.
  const isPerReplica = /\.(?:Task|Node)\./.test(directory.place);
  const isPerTask = /\.Task\.(?:ID|Name)/.test(directory.place);
  if (count > 1 && mustShare && !isPerReplica) {
    found.push({
      ...base,
      how: "in another replica",
      remedy: "Run one replica. For failover, add the label swarmd.data=standby",
    });
  }
  if (startsFirst && directory.isCertain && !isPerTask) {
    found.push({
      ...base,
      how: "in each update",
      remedy: "Remove order: start-first from the service",
    });
  }
  return found;
}

/** Whether two services have the same name without their stacks' prefixes, or the same image and command. */
function areCopies(a: NamedSpec, b: NamedSpec): boolean {
  const nameOf = ({ Name, Labels }: NamedSpec): string => unscoped(stackOf(Labels), Name);
  const [first, other] = [readService(a), readService(b)];
  return (
    nameOf(a) === nameOf(b) ||
    (first.image === other.image && commandOf(first) === commandOf(other))
  );
}

/** Whether both may run at once. If one is a project's job, that counts only while `other` has live tasks. */
function mayRunBeside(view: StateView, spec: NamedSpec, other: Service): boolean {
  const tasks = view.tasksOfService(other.id);
  if (tasks.some(({ status }) => !isTerminal(status.state))) return true;
  const isDeployedJob = (otherSpec: NamedSpec): boolean =>
    readService(otherSpec).isJob && readService(otherSpec).oneOff === null;
  if (isDeployedJob(spec) || isDeployedJob(other.spec)) return false;
  return readService(other.spec).isJob ? tasks.length === 0 : maxTasks(other.spec) > 0;
}

/** The services among which `secondServers` looks. */
export function databaseServices(view: StateView): readonly Service[] {
  return [...visibleServices(view)].filter(({ spec }) => databaseDirectories(spec).length > 0);
}

/** Finds each way in which the service would run a second database server on one directory. */
export function secondServers(
  view: StateView,
  { id, spec }: Mounting,
  all: readonly Service[],
): readonly SecondServer[] {
  if (maxTasks(spec) === 0) return [];
  return databaseDirectories(spec).flatMap(own => {
    const collides = (other: Service, theirs: DatabaseDirectory): boolean => {
      // An external volume has the same name but no driver options, so its place looks different.
      const isSamePlace = overlaps(own.place, theirs.place) || isSameMount(own, theirs);
      // A template such as {{.Service.Name}} gives each service its own directory.
      if (!isSamePlace || own.place.includes(".Service.")) return false;
      // Without `isCertain`, only the mount's target suggests a server: it may be a backup tool.
      const areServers = (own.isCertain && theirs.isCertain) || areCopies(spec, other.spec);
      if (!areServers || !mayRunBeside(view, spec, other)) return false;
      // A stopped service counts too, because its start is not checked.
      const suitsOther = readService(other.spec).placement.meets;
      return isOneDirectory(view, spec, own) || nodesFor(view, spec).some(suitsOther);
    };
    const others = all.filter(
      other =>
        other.id !== id &&
        databaseDirectories(other.spec).some(directory => collides(other, directory)),
    );
    const remedy =
      readService(spec).oneOff === null
        ? "Give each its own volume, or first remove the other or scale it to 0. " +
          "If one of them is not a server, set its command"
        : "Use swarmd compose exec, or stop the service first";
    return [
      ...conflictsWithinService(view, spec, own),
      ...others.map(other => ({
        place: placeText(own),
        other,
        how: `beside ${other.spec.Name}`,
        remedy,
      })),
    ];
  });
}

/** Whether both mounts name one volume, and exactly one of them has driver options. */
function isSameMount({ mount: a }: DatabaseDirectory, { mount: b }: DatabaseDirectory): boolean {
  return a.Source === b.Source && !a.VolumeOptions?.DriverConfig !== !b.VolumeOptions?.DriverConfig;
}

/**
 * Refuses a second server if one of the two belongs to a compose project. Existing conflicts are
 * accepted, and so are conflicts between stacks, as in swarm mode. `swarmd status` reports both.
 */
export function checkSecondServers(
  view: StateView,
  { id, spec }: Mounting,
  present?: NamedSpec,
): void {
  if (databaseDirectories(spec).length === 0) return;
  const all = databaseServices(view);
  // With more tasks than before, every conflict counts as new.
  const old =
    present === undefined || maxTasks(spec) > maxTasks(present)
      ? []
      : secondServers(view, { id, spec: present }, all);
  for (const { place, other, how, remedy } of secondServers(view, { id, spec }, all)) {
    if (old.some(server => server.place === place && server.how === how)) continue;
    if (!readService(spec).isCompose && !readService(other?.spec).isCompose) continue;
    throw rpcError(
      "failed_precondition",
      `${spec.Name} would run a second database server on ${place}, ${how}, which destroys data. ${remedy}`,
    );
  }
}

/**
 * Refuses the second replica of a database whose volume is kept by default. The volume would be neither
 * kept nor backed up, and the replicas would share its directory or each have other data. Swarm mode
 * allows that, so only a server that cannot replicate its data is refused.
 */
export function checkStaysKept(view: StateView, { id, spec }: Mounting, present: NamedSpec): void {
  if (maxTasks(present) !== 1 || maxTasks(spec) <= 1) return;
  const service = readService(spec);
  if (service.data !== "prefer" || !isLoneServer(service)) return;
  const volume = databaseDirectories(spec)
    .map(({ mount }) => mount.Source ?? "")
    .find(name => wouldKeep(view, { id }, name) && homesOf(view, name).length === 1);
  if (volume === undefined) return;
  throw rpcError(
    "failed_precondition",
    `a second replica of ${spec.Name} would damage its database or start with an empty one, and would end ` +
      `the backups of volume ${volume}. For failover, add the label ${DATA_LABEL}=standby. ` +
      `If the data does not matter, add ${DATA_LABEL}=disposable`,
  );
}
