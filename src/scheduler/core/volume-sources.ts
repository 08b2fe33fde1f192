import type { Mount, NamedSpec } from "../../model/api/service-spec.ts";
import { PATH_LABEL } from "../../model/project-files/file-traits.ts";
import { filesOf } from "../../model/service/options/project-files.ts";
import { readService } from "../../model/service/read-service.ts";
import { replicasOf } from "../../model/service/replicas.ts";
import { allDependencies } from "../../model/service/start-order.ts";
import type { Service, VolumeSource } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";

/** The limit of services to consider. Each costs the node a container, and the task's row some bytes. */
const USERS_MAX = 20;

/**
 * The images whose files may fill a project's new volume, dependencies first. This imitates docker
 * compose, which creates all containers before it starts any. Empty if only the task's own image has
 * files for the volume, because the Engine copies those itself.
 */
export function volumeSources(
  view: StateView,
  spec: NamedSpec,
  volume: string,
): readonly VolumeSource[] {
  if (!readService(spec).sharesProjectData) return [];
  const sources = view
    .servicesMounting(volume)
    .slice(0, USERS_MAX)
    .filter(
      service => stackOf(service.spec.Labels) === stackOf(spec.Labels) && hasContainers(service),
    )
    .map(service => ({
      own: sourcesIn(service.spec, volume),
      // A service has more direct and indirect dependencies than any service that it depends on.
      rank: allDependencies(view, service).length,
    }))
    .sort((a, b) => a.rank - b.rank)
    .flatMap(({ own }) => own);
  const [own] = sourcesIn(spec, volume);
  const isOwn = ({ image, path }: VolumeSource): boolean =>
    image === own?.image && path === own.path;
  return sources.every(isOwn) ? [] : sources;
}

function hasContainers(service: Service): boolean {
  const { oneOff, mode } = readService(service.spec);
  return oneOff === null && (mode !== "replicated" || replicasOf(service) > 0);
}

function sourcesIn(spec: NamedSpec, volume: string): readonly VolumeSource[] {
  const { image, mounts } = readService(spec);
  return mounts
    .filter(mount => mount.Source === volume && getsImageFiles(mount))
    .map(({ Target: path = "" }) => ({ volume, image, path }));
}

/** Whether the Engine fills the mount from the image. Volumes for a project's paths have their own rules. */
function getsImageFiles(mount: Mount): boolean {
  const { NoCopy, Subpath, Labels } = mount.VolumeOptions ?? {};
  return !NoCopy && !Subpath && Labels?.[PATH_LABEL] === undefined && filesOf(mount) === null;
}
