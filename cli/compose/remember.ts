import type { PathVolumeView } from "../../src/model/answers/path-volumes.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { CliContext } from "../context.ts";
import { type PathMemory, pathMemory } from "./core/path-memory.ts";
import type { Project } from "./core/project.ts";
import { volumesToRead } from "./core/project-paths.ts";

/** Asks the cluster about the volumes of a project's paths. */
export class PathVolumes {
  readonly #context: CliContext;
  readonly #project: Project;
  readonly #read = new Map<string, Promise<PathVolumeView | undefined>>();
  #views: Promise<readonly PathVolumeView[]> | undefined;

  constructor(context: CliContext, project: Project) {
    this.#context = context;
    this.#project = project;
  }

  /** @param more - volumes whose content is needed, besides those that the layout needs. */
  async memory(
    deployed: readonly ServiceSpec[],
    more: readonly string[] = [],
  ): Promise<PathMemory> {
    this.#views ??= readPaths(this.#context, this.#project.name);
    const views = await this.#views;
    const needed = [...volumesToRead(this.#project, pathMemory(deployed, views)), ...more];
    const full = views.map(async view =>
      needed.includes(view.name) ? { ...view, ...(await this.withContent(view.name)) } : view,
    );
    return pathMemory(deployed, await Promise.all(full));
  }

  /** Undefined if there is no such volume. Its host reads all files that it has sent there. */
  withContent(name: string): Promise<PathVolumeView | undefined> {
    return this.#read.getOrInsertComputed(name, () =>
      readPaths(this.#context, this.#project.name, name).then(views => views[0]),
    );
  }
}

/** `content` names the volume whose files are needed, or is empty. */
export function readPaths(
  context: CliContext,
  name: string,
  content = "",
): Promise<readonly PathVolumeView[]> {
  const input = { params: { name }, query: { content } };
  return context.client().own("GET /swarmd/v1/stacks/{name}/paths", input);
}
