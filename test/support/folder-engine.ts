import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { SwarmError } from "../../src/base/errors.ts";
import type { EngineVolume } from "../../src/engine/volumes.ts";
import type { Engine } from "../../src/volumes/host/folders.ts";

/** The part of an Engine that keeps volumes, with real folders. test/e2e/data.test.ts has a real one. */
export class FolderEngine {
  readonly volumes = new Map<string, EngineVolume>();
  /** The volumes of running containers, by their names. */
  readonly containers = new Map<string, readonly string[]>();
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
    mkdirSync(join(root, "volumes"), { recursive: true });
  }

  /** Returns the folder of the volume, which is created if necessary. */
  folder(Name: string, Labels: Record<string, string> = {}): string {
    const Mountpoint = join(this.#root, "volumes", Name, "_data");
    mkdirSync(Mountpoint, { recursive: true });
    if (!this.volumes.has(Name))
      this.volumes.set(Name, { Name, Driver: "local", Mountpoint, Labels });
    return Mountpoint;
  }

  get engine(): Engine {
    const inspect = async (name: string): Promise<EngineVolume> => {
      const volume = this.volumes.get(name);
      if (volume === undefined) throw new SwarmError("not_found", `no such volume: ${name}`);
      return volume;
    };
    const docker = {
      info: async () => ({ DockerRootDir: this.#root }),
      listVolumes: async () => ({ Volumes: [...this.volumes.values()] }),
      createVolume: async ({ Name, Labels }: { Name: string; Labels: Record<string, string> }) =>
        this.folder(Name, Labels),
      getVolume: (name: string) => ({
        inspect: () => inspect(name),
        remove: async () => {
          rmSync(dirname((await inspect(name)).Mountpoint), { recursive: true });
          this.volumes.delete(name);
        },
      }),
      listContainers: async () =>
        [...this.containers].map(([name, volumes]) => {
          return { Names: [`/${name}`], Labels: {}, Mounts: volumes.map(Name => ({ Name })) };
        }),
    };
    return { docker: () => docker } as unknown as Engine;
  }
}
