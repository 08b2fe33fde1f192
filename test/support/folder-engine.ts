import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { PassThrough } from "node:stream";
import { SwarmError } from "../../src/base/errors.ts";
import type { EngineVolume } from "../../src/engine/volumes.ts";
import type { Engine } from "../../src/features/volumes/host/folders.ts";

/** The part of an Engine that keeps volumes, with real folders. test/e2e/data.test.ts has a real one. */
export class FolderEngine {
  readonly volumes = new Map<string, EngineVolume>();
  /** The volumes of running containers, by their names. */
  readonly containers = new Map<string, readonly string[]>();
  readonly labels = new Map<string, Record<string, string>>();
  readonly paused = new Set<string>();
  /** Called before each question about containers or events. It may throw. */
  onCall: (call: string) => void = () => undefined;
  /** Called before a volume is created or removed. It may throw. */
  onVolume: (call: "create" | "remove", name: string) => unknown = () => undefined;
  /** It has not started yet, so it lists no volumes. */
  isStarting = false;
  /** No container is resumed before this has ended. */
  lock: Promise<unknown> = Promise.resolve();
  /** Its clock is behind the daemon's, so the end of a list of past events does not come. */
  isBehind = false;
  readonly #events: { readonly timeNano: number }[] = [];
  readonly #streams = new Set<PassThrough>();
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

  start(name: string, volumes: readonly string[]): void {
    for (const volume of volumes) this.#log("mount", volume, { container: name });
    this.containers.set(name, volumes);
  }

  /** As `docker stop` does, this resumes a container that is paused. */
  stop(name: string): void {
    this.#log("kill", name);
    this.paused.delete(name);
    this.containers.delete(name);
  }

  unpause(name: string): void {
    if (!this.paused.delete(name)) throw new SwarmError("internal", `${name} is not paused`);
    this.#log("unpause", name);
  }

  /** Later events push the present ones out of the Engine's memory. */
  forgetEvents(): void {
    this.#events.length = 0;
  }

  endStreams(): void {
    for (const stream of this.#streams) stream.end();
    this.#streams.clear();
  }

  #log(Action: string, ID: string, Attributes = {}): void {
    const event = { Action, Actor: { ID, Attributes }, timeNano: Date.now() * 1e6 };
    this.#events.push(event);
    for (const stream of this.#streams) stream.write(event);
  }

  #eventsOf({ since, until }: { since: number; until?: number }): PassThrough {
    this.onCall(until === undefined ? "events" : "past events");
    const stream = new PassThrough({ objectMode: true });
    for (const event of this.#events) if (event.timeNano > since * 1e9) stream.write(event);
    if (until === undefined || this.isBehind) this.#streams.add(stream);
    else stream.end();
    return stream;
  }

  get engine(): Engine {
    const inspect = async (name: string): Promise<EngineVolume> => {
      const volume = this.volumes.get(name);
      if (volume === undefined) throw new SwarmError("not_found", `no such volume: ${name}`);
      return volume;
    };
    const docker = {
      info: async () => ({ DockerRootDir: this.#root }),
      listVolumes: async () => {
        if (this.isStarting) throw new SwarmError("unavailable", "the Engine does not answer");
        return { Volumes: [...this.volumes.values()] };
      },
      createVolume: async ({ Name, Labels }: { Name: string; Labels: Record<string, string> }) => {
        await this.onVolume("create", Name);
        return this.folder(Name, Labels);
      },
      getVolume: (name: string) => ({
        inspect: () => inspect(name),
        remove: async () => {
          await this.onVolume("remove", name);
          rmSync(dirname((await inspect(name)).Mountpoint), { recursive: true });
          this.volumes.delete(name);
        },
      }),
      listContainers: async ({ filters }: { filters?: { volume: string[] } } = {}) =>
        [...this.containers]
          .filter(([, volumes]) => filters?.volume.some(name => volumes.includes(name)) ?? true)
          .map(([Id, volumes]) => {
            return {
              Id,
              Names: [`/${Id}`],
              Labels: this.labels.get(Id) ?? {},
              Mounts: volumes.map(Name => ({ Name })),
            };
          }),
      getContainer: (name: string) => ({
        inspect: async () => {
          this.onCall("inspect");
          const State = { Running: this.containers.has(name), Paused: this.paused.has(name) };
          return { Name: `/${name}`, State };
        },
        pause: async () => {
          this.onCall("pause");
          if (!this.containers.has(name))
            throw new SwarmError("already_exists", `${name} is not running`);
          this.paused.add(name);
        },
        unpause: () => this.lock.then(() => this.unpause(name)),
      }),
      getEvents: async (query: { since: number; until?: number }) => this.#eventsOf(query),
    };
    const messages = async (ask: (client: object) => Promise<PassThrough>, signal: AbortSignal) => {
      const stream = await ask(docker);
      if (signal.aborted) stream.destroy();
      else signal.addEventListener("abort", () => stream.destroy());
      return stream;
    };
    return { docker: () => docker, messages } as unknown as Engine;
  }
}
