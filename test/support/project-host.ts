import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { buffer, json } from "node:stream/consumers";
import { NO_MEMORY, type PathMemory, pathMemory } from "../../cli/compose/core/path-memory.ts";
import { volumesToRead } from "../../cli/compose/core/project-paths.ts";
import type { ReadyImage } from "../../cli/compose/core/sources.ts";
import { sourcesOf, translate } from "../../cli/compose/core/translate.ts";
import { checkUnsent, volumesToCompare } from "../../cli/compose/core/unsent-files.ts";
import type { WithheldFiles } from "../../cli/compose/core/withheld-files.ts";
import { packFiles } from "../../cli/compose/files-image.ts";
import { cachedInspector } from "../../cli/compose/path-content.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { DockerEngine } from "../../src/engine/docker-engine.ts";
import { ProjectFiles } from "../../src/features/project-files/host/project-files.ts";
import { tarEntries } from "../../src/images/tar-entries.ts";
import type { PathVolumeView } from "../../src/model/answers/path-volumes.ts";
import type { Remount } from "../../src/model/answers/stack-request.ts";
import type { Mount, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { fieldsOf } from "../../src/model/api/untrusted.ts";
import { innerPaths } from "../../src/model/node/path-volumes.ts";
import { PATH_LABEL } from "../../src/model/project-files/file-traits.ts";
import { isAtOrBelow } from "../../src/model/project-files/fill-plan.ts";
import { nameOnNode } from "../../src/model/service/options/cluster-image.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { containerConfig } from "../../src/worker/core/container-config.ts";
import { FakeEngine } from "./fake-engine.ts";
import { FROM_DISK, type Reading, readIn } from "./project-files.ts";
import { aTask } from "./tasks.ts";
import { VirtualClock } from "./virtual-clock.ts";

const { signal } = new AbortController();
const NODE = { clusterId: "c", nodeId: "n", hostname: "n", os: "linux", architecture: "x86_64" };

export interface Container {
  readonly taskId: string;
  readonly mounts: readonly Mount[];
}

/** The contents of the files below a directory. */
export function filesIn(dir: string): ReadonlyMap<string, string> {
  const paths = existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: "utf8" }) : [];
  const isFile = (path: string) => statSync(join(dir, path), { throwIfNoEntry: false })?.isFile();
  return new Map(paths.filter(isFile).map(path => [path, readFileSync(join(dir, path), "latin1")]));
}

/** The code of the command line and of a node for a project's paths. Volumes are real directories. */
export class ProjectHost {
  readonly #dir: string;
  readonly #engineVersion: string;
  readonly #fake = new FakeEngine();
  readonly #layers = new Map<string, Buffer>();
  readonly #files: ProjectFiles;
  /** The labels of each volume. */
  readonly volumes = new Map<string, unknown>();
  readonly #createdAtMs = new Map<string, number>();
  #reading = "";
  #tasks = 0;
  /** Of the last call of `specsOf`. */
  warnings: readonly string[] = [];
  withheld: readonly WithheldFiles[] = [];
  remounts: readonly Remount[] = [];
  deployed: readonly ServiceSpec[] = [];

  constructor(dir: string, engineVersion: string) {
    this.#dir = dir;
    this.#engineVersion = engineVersion;
    const clock = new VirtualClock();
    const deps = { engine: new DockerEngine(this.#fake, { clock }), clock, logger: silentLogger };
    this.#files = new ProjectFiles({ dir: join(dir, "unpacked") }, deps);
    this.#fake.json("GET /version", { Version: engineVersion, ApiVersion: "1.43" });
    this.#fake.all = async (request, response) => {
      const { pathname } = new URL(request.url ?? "", "http://engine");
      const [, , kind, name = "", action] = decodeURIComponent(pathname).split("/");
      const answer = (body: unknown): unknown =>
        response.writeHead(body ? 200 : 404).end(JSON.stringify(body || { message: "none" }));
      // An image such as `as-1000` has that user.
      if (kind === "images")
        return answer({ Id: name, Config: { User: /^as-(\d+)/.exec(name)?.[1] } });
      if (action === "archive") {
        const layer = this.#layers.get(this.#reading);
        return layer === undefined ? answer(null) : response.end(layer);
      }
      if (name === "create") {
        const { Name = "", Labels, Image = "" } = (await json(request)) as Record<string, string>;
        if (kind === "volumes") this.#createVolume(Name, Labels);
        else this.#reading = Image;
      } else if (kind === "volumes") {
        const found = { Driver: "local", Mountpoint: this.directoryOf(name) };
        return answer(this.volumes.has(name) && { ...found, Labels: this.volumes.get(name) });
      }
      return answer({ Id: "c1" });
    };
  }

  start(): Promise<unknown> {
    return this.#fake.start();
  }

  close(): Promise<unknown> {
    return this.#fake.close();
  }

  directoryOf(volume: string): string {
    return join(this.#dir, "volumes", volume, "_data");
  }

  #createVolume(name: string, labels: unknown): void {
    if (this.volumes.has(name)) return;
    this.volumes.set(name, labels);
    mkdirSync(this.directoryOf(name), { recursive: true });
    this.#createdAtMs.set(name, Math.floor(statSync(this.directoryOf(name)).mtimeMs));
  }

  async memory(withContent: readonly string[]): Promise<PathMemory> {
    const views: PathVolumeView[] = [];
    const mounts = this.deployed.flatMap(spec => readService(spec).mounts);
    const pathOf = (name: string) => String(fieldsOf(this.volumes.get(name))[PATH_LABEL] ?? "");
    const isEmpty = (name: string) => readdirSync(this.directoryOf(name)).length === 0;
    const unused = [...this.#createdAtMs]
      .filter(([name]) => isEmpty(name) || !mounts.some(({ Source }) => Source === name))
      .map(([name, sinceMs]) => ({ path: pathOf(name), sinceMs }));
    for (const name of this.volumes.keys()) {
      const inner = innerPaths(pathOf(name), unused);
      const asked = withContent.includes(name) && { offset: 0 };
      const question = { kind: "path-volume", name, inner, ...asked } as const;
      const {
        facts,
        content,
        occupied = [],
      } = await this.#files.answers["path-volume"](question, signal);
      const engine = this.#engineVersion;
      if (facts !== null)
        views.push({
          name,
          host: "n",
          engine,
          facts,
          occupied,
          ...(asked && { content }),
        });
    }
    return views.length + this.deployed.length === 0 ? NO_MEMORY : pathMemory(this.deployed, views);
  }

  /** The specs that a checkout gives. Their files are on the host afterwards. */
  async specsOf(directory: string, reading: Reading = {}): Promise<readonly ServiceSpec[]> {
    const project = await readIn(directory, reading);
    const known = await this.memory([]);
    const needed = volumesToRead(project, known);
    const memory = needed.length === 0 ? known : await this.memory(needed);
    const inspect = cachedInspector(directory);
    const ready = new Map<string, ReadyImage>();
    for (const source of sourcesOf(project, inspect, undefined, memory).files) {
      const { image, labels, archive } = await packFiles(source, directory, "amd64");
      for await (const { header, content } of tarEntries(Readable.from(await archive())))
        if (header.name === "layer.tar") this.#layers.set(nameOnNode(image), await buffer(content));
      ready.set(source.name, { image, labels, platforms: [], volumes: [] });
    }
    const { request, paths } = translate(project, inspect, ready, FROM_DISK, memory);
    const more = volumesToCompare(paths, ready);
    const compared = more.length === 0 ? memory : await this.memory([...needed, ...more]);
    ({ warnings: this.warnings, withheld: this.withheld } = checkUnsent(paths, compared, ready));
    this.remounts = request.Remounts ?? [];
    return request.Services ?? [];
  }

  async startTask(spec: ServiceSpec): Promise<Container> {
    this.#tasks += 1;
    const taskId = `task${this.#tasks}`;
    const assigned = { ...aTask({ id: taskId }), spec };
    const work = { node: NODE, files: [], registryAuth: "", assigned };
    const { body } = await this.#files.prepare(work, containerConfig(work, []), signal);
    const mounts = body.HostConfig.Mounts ?? [];
    for (const { Type, Source = "", VolumeOptions } of mounts)
      if (Type === "volume") this.#createVolume(Source, VolumeOptions?.Labels);
    await this.#files.fill(work, signal);
    return { taskId, mounts };
  }

  endTask({ taskId }: Container): Promise<void> {
    return this.#files.finish(taskId);
  }

  #sourceOf({ Type, Source = "", VolumeOptions }: Mount): string {
    return Type === "bind" ? Source : join(this.directoryOf(Source), VolumeOptions?.Subpath ?? "");
  }

  /** Creates a volume as `swarmd volume import` does. */
  importArchive(volume: string, input: Buffer): void {
    this.#createVolume(volume, {});
    execFileSync("tar", ["-xf", "-"], { input, cwd: this.directoryOf(volume) });
  }

  /** Where the host has a path of the container. */
  pathOnHost({ mounts }: Container, path: string): string {
    const [mount = {}] = mounts
      .filter(({ Target = "" }) => isAtOrBelow(Target, path))
      .sort((a, b) => (b.Target?.length ?? 0) - (a.Target?.length ?? 0));
    return join(this.#sourceOf(mount), path.slice(mount.Target?.length));
  }

  /** As `pathOnHost`, for writing: its directory is created, as `mkdir -p` would. */
  placeOf(container: Container, path: string): string {
    const place = this.pathOnHost(container, path);
    mkdirSync(dirname(place), { recursive: true });
    return place;
  }

  /** The files that a container sees, by their paths in it. */
  seenBy({ mounts }: Container): ReadonlyMap<string, string> {
    const seen = new Map<string, string>();
    const visible = mounts.filter(({ Target }) => !Target?.startsWith("/.swarmd"));
    for (const mount of visible.sort((a, b) => (a.Target?.length ?? 0) - (b.Target?.length ?? 0))) {
      const [source, target = ""] = [this.#sourceOf(mount), mount.Target];
      for (const path of seen.keys()) if (isAtOrBelow(target, path)) seen.delete(path);
      if (statSync(source).isFile()) seen.set(target, readFileSync(source, "latin1"));
      else for (const [path, text] of filesIn(source)) seen.set(`${target}/${path}`, text);
    }
    return seen;
  }
}
