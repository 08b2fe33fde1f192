import type { NamedSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { allDependencies } from "../../model/service/start-order.ts";
import type { Service, VolumeSource } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";

/** Each source costs the node a container, and the task's row some bytes. */
const SOURCES_MAX = 20;

/**
 * The images of the project's other services that may fill these new volumes, dependencies first.
 * docker compose creates all containers before it starts one, so no service writes before that.
 */
export function volumeSources(
  view: StateView,
  spec: NamedSpec,
  volumes: readonly string[],
): readonly VolumeSource[] {
  if (!readService(spec).isCompose) return [];
  const isPeer = ({ spec: other }: Service): boolean => {
    const { oneOff, mode, replicas } = readService(other);
    const hasContainers = oneOff === null && (mode !== "replicated" || replicas > 0);
    return (
      hasContainers && other.Name !== spec.Name && stackOf(other.Labels) === stackOf(spec.Labels)
    );
  };
  return volumes
    .flatMap(volume =>
      view
        .servicesMounting(volume)
        .filter(isPeer)
        .flatMap(service => sourcesIn(service, volume).map(source => ({ service, source }))),
    )
    .slice(0, SOURCES_MAX)
    .map(({ service, source }) => ({ source, rank: allDependencies(view, service).length }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ source }) => source);
}

function sourcesIn({ spec }: Service, volume: string): readonly VolumeSource[] {
  const { image, mounts } = readService(spec);
  return mounts
    .filter(({ Source, VolumeOptions: it }) => Source === volume && !it?.NoCopy && !it?.Subpath)
    .map(({ Target: path = "" }) => ({ volume, image, path }));
}
