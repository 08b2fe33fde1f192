import type Docker from "dockerode";
import { orNull } from "../../base/errors.ts";
import { MS_PER_S } from "../../base/units.ts";
import type { Labels } from "../../model/api/service-spec.ts";
import type { Program, Stranger } from "../core/rivals.ts";

/** The `Config` of a container or an image. The Engine sends null for what is empty. */
interface ConfigAnswer {
  readonly Entrypoint?: string | readonly string[] | null | undefined;
  readonly Cmd?: readonly string[] | null;
  readonly Labels?: Labels | null;
  readonly StopTimeout?: number;
}

function programOf(config: ConfigAnswer | null): Program {
  const { Entrypoint, Cmd, Labels } = config ?? {};
  return { Entrypoint: [Entrypoint ?? []].flat(), Cmd: Cmd ?? [], Labels: Labels ?? {} };
}

/** The ids of the containers that run, are paused or restart, and can write to one of the volumes. */
export async function volumeWriters(
  docker: Docker,
  names: readonly string[],
): Promise<readonly string[]> {
  const users = await docker.listContainers({ filters: { volume: [...names] } });
  return users
    .filter(({ Mounts }) => Mounts.some(({ RW, Name = "" }) => RW && names.includes(Name)))
    .map(({ Id }) => Id);
}

/** Null if the container is gone. */
export async function examine(docker: Docker, id: string): Promise<Stranger | null> {
  const found = await orNull(docker.getContainer(id).inspect());
  if (found === null) return null;
  const image = await orNull(docker.getImage(found.Image).inspect());
  const { StopTimeout = -1 }: ConfigAnswer = found.Config;
  return {
    ...programOf(found.Config),
    id,
    name: found.Name.slice(1),
    isRunning: found.State.Running,
    stopGraceMs: StopTimeout < 0 ? null : StopTimeout * MS_PER_S,
    imageName: found.Config.Image,
    image: image && { ...programOf(image.Config), Volumes: image.Config?.Volumes ?? {} },
    env: found.Config.Env ?? [],
    writes: found.Mounts.flatMap(({ RW, Name, Destination }) =>
      RW && Name ? { volume: Name, target: Destination } : [],
    ),
  };
}
