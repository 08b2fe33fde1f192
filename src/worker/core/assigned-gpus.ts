import type { GenericResourceSpec } from "../../model/api/service-spec.ts";
import type { HostOptions } from "../../model/service/options/container-options.ts";

const GPU_KIND = /gpu/i;
/** NVIDIA's container runtime reads this variable. Without it, the container gets all GPUs. */
const VISIBLE_GPUS = "NVIDIA_VISIBLE_DEVICES";

/**
 * Ids of the GPUs that the scheduler assigned to a task as named generic resources, such as
 * `NVIDIA-GPU=GPU-45cbf7b3-…`.
 */
export function assignedGpus(resources: readonly GenericResourceSpec[]): readonly string[] {
  return resources
    .filter(({ NamedResourceSpec: named }) => GPU_KIND.test(named?.Kind ?? ""))
    .map(({ NamedResourceSpec: named }) => named?.Value)
    .filter(id => id !== undefined);
}

/** The variable that limits the container to these GPUs. The service's own value has priority. */
export function gpuEnv(ids: readonly string[], env: readonly string[]): readonly string[] {
  const isSet = env.some(entry => entry.startsWith(`${VISIBLE_GPUS}=`));
  return ids.length === 0 || isSet ? [] : [`${VISIBLE_GPUS}=${ids.join(",")}`];
}

/** Replaces the GPU count or ids of the service's device requests with these ids. CDI requests stay. */
export function withGpus(options: HostOptions, ids: readonly string[]): HostOptions {
  const { DeviceRequests = [] } = options;
  if (ids.length === 0 || DeviceRequests.length === 0) return options;
  return {
    ...options,
    DeviceRequests: DeviceRequests.map(request =>
      request.Driver === "cdi" ? request : { ...request, Count: 0, DeviceIDs: ids },
    ),
  };
}
