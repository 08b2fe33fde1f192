import type { Labels, Mount, ServiceSpec } from "../../model/api/service-spec.ts";
import type { AssignedTask } from "../../model/node/assignment.ts";
import { composeServiceOf } from "../../model/node/compose-mounts.ts";
import {
  type DatabaseDirectory,
  databaseDirectories,
  isToolImage,
  overlaps,
} from "../../model/service/database-servers.ts";
import { withContainer, withMounts } from "../../model/service/edit-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Rival } from "../../model/state/stray-containers.ts";
import { replaces } from "../../model/volumes/predecessors.ts";
import { volumesOfSlot } from "../../model/volumes/slot-volumes.ts";
import { CLUSTER_LABEL, SERVICE_NAME_LABEL, TASK_LABEL } from "./container-config.ts";

/** Decides what a container means for a task whose volume it mounts (docs/design/containers.md). */

/** What a container runs, or what an image would run. */
export type Program = {
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly Labels: Labels;
};

/** A container that no task of this node knows by its id. */
export interface Stranger extends Program {
  readonly id: string;
  readonly name: string;
  readonly isRunning: boolean;
  readonly stopGraceMs: number | null;
  readonly imageName: string;
  /** Null if the Engine no longer has the image. */
  readonly image: (Program & { readonly Volumes: object }) | null;
  readonly env: readonly string[];
  /** The volumes that it can write to. */
  readonly writes: readonly { readonly volume: string; readonly target: string }[];
}

/**
 * The task for which a swarmd has created the container, or null. `docker commit` copies a task's labels
 * to an image, and so to a user's containers. Only a task id that the image lacks was given by swarmd.
 */
function creatorOf({ Labels, image }: Stranger): string | null {
  const { [TASK_LABEL]: id = null } = Labels;
  return CLUSTER_LABEL in Labels && image?.Labels[TASK_LABEL] !== id ? id : null;
}

/** The task of this cluster that has certainly created the container. The proof needs the image. */
export function provenCreatorOf(stranger: Stranger, clusterId: string): string | null {
  const isOfCluster = stranger.Labels[CLUSTER_LABEL] === clusterId;
  return isOfCluster && stranger.image !== null ? creatorOf(stranger) : null;
}

/** The mounts of the local volumes that the task writes to, by the volumes' names. */
export function writtenVolumes({ spec, task }: AssignedTask): ReadonlyMap<string, Mount> {
  const { mounts, data } = readService(spec);
  const written = data === "disposable" ? [] : mounts.filter(({ ReadOnly }) => !ReadOnly);
  return new Map(
    written.flatMap(mount =>
      volumesOfSlot(withMounts(spec, [mount]), task.slot, task.serviceId).map(
        name => [name, mount] as const,
      ),
    ),
  );
}

/** Null if the container may run beside the task, as a backup tool may. */
export function rivalOf(stranger: Stranger, assigned: AssignedTask): Rival | null {
  if (!stranger.isRunning) return null;
  const { spec, task } = assigned;
  const volumes = writtenVolumes(assigned);
  const shared = stranger.writes.filter(({ volume }) => volumes.has(volume));
  const rival = { name: stranger.name, service: task.serviceName };
  if (shared[0] !== undefined && isOfService(stranger, spec))
    return { ...rival, volume: shared[0].volume, is: "old container" };
  const own = certainDirectories(spec);
  const contested = shared.find(({ volume, target }) => {
    // The task's own words for the volume, such as a template, make the two places comparable.
    const { Source = "", VolumeOptions: { DriverConfig = {} } = {} } = volumes.get(volume) ?? {};
    const mount: Mount = {
      Type: "volume",
      Source,
      Target: target,
      VolumeOptions: { DriverConfig },
    };
    return readingsOf(stranger, mount)
      .flatMap(certainDirectories)
      .some(({ place }) => own.some(other => overlaps(place, other.place)));
  });
  return contested ? { ...rival, volume: contested.volume, is: "database server" } : null;
}

/** Whether docker compose, or a swarmd of any cluster, has created the container for this service. */
function isOfService(stranger: Stranger, spec: ServiceSpec): boolean {
  if (creatorOf(stranger) !== null) return stranger.Labels[SERVICE_NAME_LABEL] === spec.Name;
  const old = composeServiceOf(stranger.Labels, stranger.image?.Labels);
  return old !== null && replaces(spec, old);
}

function certainDirectories(spec: ServiceSpec): readonly DatabaseDirectory[] {
  return databaseDirectories(spec).filter(({ isCertain }) => isCertain);
}

/**
 * The container as the specs that would run it. The whole command shows a server in an image of any name.
 * The user's part alone shows one that a script of a database's image starts, as with only flags.
 */
function readingsOf(stranger: Stranger, mount: Mount): readonly ServiceSpec[] {
  const { Entrypoint, Cmd, image, imageName, env } = stranger;
  const specOf = (Args: readonly string[]): ServiceSpec =>
    withContainer({}, { Image: imageName, Args, Env: env, Mounts: [mount] });
  const whole = specOf([...Entrypoint, ...Cmd]);
  if (image === null || isToolImage(image) || Entrypoint.join() !== image.Entrypoint.join())
    return [whole];
  return [whole, specOf(Cmd.join() === image.Cmd.join() ? [] : Cmd)];
}
