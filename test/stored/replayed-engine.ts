import { mkdirSync, rmSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { dirname, join } from "node:path";
import { buffer, json } from "node:stream/consumers";
import type { ContainerInfo, ImageInfo } from "dockerode";
import type { EngineVolume } from "../../src/engine/volumes.ts";
import { FakeEngine } from "../support/fake-engine.ts";

type Filters = Readonly<Record<string, readonly string[]>>;
type Labeled = { readonly Labels?: Readonly<Record<string, string>> | null };

const REFUSAL = "a replayed Engine cannot do that";

/**
 * The Engine of a recorded host, with the containers that the release has left running. It repeats the
 * recorded answers. Volumes are real directories, and all other changes are refused.
 */
export class ReplayedEngine {
  /** The requests to change a recorded container, or to create one for a task. */
  readonly disturbances: string[] = [];
  /** The archives of images that it was given. */
  readonly loaded: Buffer[] = [];
  readonly #server = new FakeEngine();
  readonly #answers: Readonly<Record<string, unknown>>;
  readonly #containers: readonly ContainerInfo[];
  readonly #volumes: Map<string, EngineVolume>;
  readonly #root: string;

  /** @param answers - by their path, as the recorder has saved them. */
  constructor(answers: Readonly<Record<string, unknown>>, root: string) {
    const { Volumes } = answers["/volumes"] as { Volumes: EngineVolume[] | null };
    this.#answers = answers;
    this.#containers = (answers["/containers/json"] ?? []) as ContainerInfo[];
    this.#volumes = new Map(Volumes?.map(volume => [volume.Name, volume]));
    this.#root = root;
    for (const path of ["/info", "/version"]) this.#server.json(`GET ${path}`, answers[path]);
    this.#server.json("GET /networks", []);
    this.#server.all = async (request, response) => {
      const url = new URL(request.url ?? "", "http://docker");
      const path = decodeURIComponent(url.pathname.replace(/^\/v[\d.]+/, ""));
      // Nothing happens to the containers, so these requests never end.
      if (path === "/events" || path.endsWith("/wait")) return response.flushHeaders();
      if (request.method === "GET") return reply(response, this.#read(path, url.searchParams));
      return this.#change(path, request, response);
    };
  }

  get socketPath(): string {
    return this.#server.socketPath;
  }

  start(): Promise<void> {
    return this.#server.start();
  }

  close(): Promise<void> {
    return this.#server.close();
  }

  #read(path: string, query: URLSearchParams): unknown {
    const filters = JSON.parse(query.get("filters") ?? "{}") as Filters;
    const [, kind, name = ""] = /^\/(\w+)\/?(.*?)(?:\/json)?$/.exec(path) ?? [];
    const images = (this.#answers["/images/json"] ?? []) as ImageInfo[];
    if (path === "/containers/json") {
      const hasAll = ["1", "true"].includes(query.get("all") ?? "");
      return this.#containers.filter(
        one => (hasAll || one.State === "running") && fits(one, filters),
      );
    }
    if (path === "/images/json") return images.filter(image => hasLabels(image, filters));
    if (path === "/volumes")
      return { Volumes: [...this.#volumes.values()].filter(one => hasLabels(one, filters)) };
    if (kind === "volumes") return this.#volumes.get(name);
    if (!path.endsWith("/json")) return undefined;
    if (kind === "containers")
      return this.#answers[`/containers/${this.#container(name)?.Id}/json`];
    const image = images.find(({ Id, RepoTags, RepoDigests }) =>
      [Id, ...(RepoTags ?? []), ...(RepoDigests ?? [])].includes(engineName(name)),
    );
    return this.#answers[`/images/${image?.Id}/json`];
  }

  async #change(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [, kind, name = ""] = path.split("/");
    if (path === "/volumes/create") {
      const { Name, Labels } = (await json(request)) as EngineVolume;
      const Mountpoint = join(this.#root, "volumes", Name, "_data");
      mkdirSync(Mountpoint, { recursive: true });
      const volume = { Name, Driver: "local", Mountpoint, Labels: Labels ?? {} };
      return reply(response, this.#volumes.getOrInsert(Name, volume));
    }
    if (path === "/images/load") {
      this.loaded.push(await buffer(request));
      return reply(response, { stream: "Loaded\n" });
    }
    const volume = kind === "volumes" ? this.#volumes.get(name) : undefined;
    if (volume !== undefined) {
      this.#volumes.delete(name);
      rmSync(dirname(volume.Mountpoint), { recursive: true });
      return reply(response, {});
    }
    // A backup pauses containers. An older release made none of some volumes.
    if (path.endsWith("pause")) return reply(response, { message: REFUSAL }, 500);
    const labels =
      path === "/containers/create" ? ((await json(request)) as Labeled) : this.#container(name);
    if (labels?.Labels?.["com.docker.swarm.task.id"] !== undefined)
      this.disturbances.push(`${request.method} ${request.url}`);
    reply(response, { message: REFUSAL }, 500);
  }

  #container(name: string): ContainerInfo | undefined {
    return this.#containers.find(({ Id, Names }) => Id === name || Names.includes(`/${name}`));
  }
}

function reply(
  response: ServerResponse,
  body: unknown,
  status = body === undefined ? 404 : 200,
): void {
  response.writeHead(status, { "Content-Type": "application/json" });
  response.end(JSON.stringify(body ?? { message: "no such object" }));
}

/** The Engine lists an image without its default registry, and a digest without the tag. */
function engineName(reference: string): string {
  return reference.replace(/^docker\.io\//, "").replace(/:[^:/]+@/, "@");
}

function hasLabels({ Labels }: Labeled, { label = [] }: Filters): boolean {
  const present = Object.entries(Labels ?? {}).flatMap(([key, value]) => [key, `${key}=${value}`]);
  return label.every(wanted => present.includes(wanted));
}

function fits(container: ContainerInfo, filters: Filters): boolean {
  const { Id, Names, Mounts, State } = container;
  const { id, name, volume, status } = filters;
  return (
    hasLabels(container, filters) &&
    (id?.includes(Id) ?? true) &&
    (status?.includes(State) ?? true) &&
    (name?.some(pattern => Names.some(one => new RegExp(pattern).test(one))) ?? true) &&
    (volume?.some(wanted => Mounts.some(({ Name }) => Name === wanted)) ?? true)
  );
}
