import type { OldDirectory } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import {
  isEngineVolumeName,
  needsVolumeCheck,
  unkeptVolumeText,
} from "../../src/model/service/image-volumes.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { isReachable, placedTasks } from "./hosts.ts";

interface Container {
  readonly Mounts?: readonly {
    readonly Name?: string;
    readonly Source: string;
    readonly Destination: string;
  }[];
}

/**
 * STORED(0.6): see `mayHaveUnkeptVolumes`. Returns a message if the next containers of these deployed
 * services would start without the data of the present ones.
 *
 * @param copied - what the command copies into volumes first.
 */
export async function unkeptVolumes(
  context: CliContext,
  stack: string,
  specs: readonly NamedSpec[],
  copied: readonly OldDirectory[] = [],
): Promise<readonly string[]> {
  const names = specs.filter(needsVolumeCheck).map(({ Name }) => Name);
  if (names.length === 0) return [];
  const named = specs.flatMap(spec => readService(spec).mounts).map(({ Source }) => Source);
  const tasks = (await placedTasks(context, stack, names)).filter(isReachable);
  for (const { Status, service, host } of tasks) {
    const id = Status.ContainerStatus?.ContainerID;
    if (!id) continue;
    const { Mounts = [] } = await context.client().get<Container>(`/containers/${id}/json`);
    const lost = Mounts.find(
      ({ Name = "", Source }) =>
        isEngineVolumeName(Name) &&
        !named.includes(Name) &&
        !copied.some(({ path }) => path === Source),
    );
    if (lost === undefined) continue;
    const { Name: volume = "", Destination: target } = lost;
    return [unkeptVolumeText({ service: unscoped(stack, service), target, volume, host })];
  }
  return [];
}
