import { BUILD_TAG, isBuiltImage } from "../../../src/model/service/options/project-files.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { byText, type Dict, dictOf, isDict, listOf, textOf } from "../../compose-file/core/dict.ts";
import { composeError, quoted } from "../../compose-file/core/errors.ts";
import { Faults } from "../../compose-file/core/faults.ts";
import { checkImage, taggedImage } from "../../compose-file/core/names.ts";
import { baseServices, buildOf } from "./build.ts";
import { innerName, repositoryName } from "./names.ts";
import type { Project } from "./project.ts";
import type { ImageSource } from "./sources.ts";

type Pull = ImageSource["pull"];

export interface ProjectImages {
  readonly sources: readonly ImageSource[];
  /** The name of each service's source. */
  readonly names: ReadonlyMap<string, string>;
}

/** The most eager one comes first. */
const PULLS: readonly Pull[] = ["always", "missing", "never"];

function pullOf({ pull_policy: policy = "" }: Dict): Pull {
  if (policy === "never") return policy;
  return /^(?:always|daily|weekly|every_.*)$/.test(textOf(policy)) ? "always" : "missing";
}

function imageOf(service: Dict): string {
  return textOf(service["image"] ?? "");
}

function builds(service: Dict): boolean {
  return (
    isDict(service["build"]) && (service["pull_policy"] !== "always" || imageOf(service) === "")
  );
}

/** All services count here, so that the names of images do not depend on the selection. */
class ImagePlan {
  readonly #project: Project;
  readonly #services: ReadonlyMap<string, Dict>;
  /** For each service whose image is built, the first service with the same build. */
  readonly #builders = new Map<string, string>();
  /** By builder: the name that its image has in the cluster already. */
  readonly #keptNames = new Map<string, string>();
  readonly #sources = new Map<string, ImageSource>();

  constructor(project: Project) {
    this.#project = project;
    const all = Object.entries({ ...project.unselected, ...dictOf(project.resolved["services"]) });
    this.#services = new Map(
      all.sort(([a], [b]) => byText(a, b)).map(([name, service]) => [name, dictOf(service)]),
    );
    const byBuild = new Map<string, string>();
    const byImage = new Map<string, string>();
    for (const [name, service] of [...this.#services].filter(([, candidate]) =>
      builds(candidate),
    )) {
      const key = JSON.stringify([service["build"], service["platform"]]);
      const builder = byBuild.get(key) ?? name;
      byBuild.set(key, builder);
      this.#builders.set(name, builder);
      for (const tag of this.#tagsOf(name)) byImage.set(taggedImage(tag), builder);
    }
    for (const [name, service] of this.#services) {
      const builder = byImage.get(taggedImage(imageOf(service)));
      if (builder !== undefined && !this.#builders.has(name)) this.#builders.set(name, builder);
    }
    for (const [name, builder] of this.#builders) this.#keepName(name, builder);
  }

  /** An image is named after its first service. A new first service must not restart the others. */
  #keepName(service: string, builder: string): void {
    const { name: project, deployedImages } = this.#project;
    const name = deployedImages?.get(scoped(project, innerName(project, service))) ?? "";
    const isTaken = [...this.#builders.values()].some(
      other => other !== builder && this.#nameOf(other) === name,
    );
    if (isBuiltImage(name) && !isTaken && !this.#keptNames.has(builder))
      this.#keptNames.set(builder, name);
  }

  #nameOf(builder: string): string {
    return (
      this.#keptNames.get(builder) ?? `${repositoryName(this.#project.name, builder)}:${BUILD_TAG}`
    );
  }

  get sources(): readonly ImageSource[] {
    return [...this.#sources.values()];
  }

  /** Adds the image of a service, and returns the name of its source. */
  add(name: string, pull: Pull | undefined): string {
    const builder = this.#builders.get(name);
    const source = builder === undefined ? this.#pulled(name, pull) : this.#built(builder, []);
    const { name: project } = this.#project;
    const services = [...source.services, scoped(project, innerName(project, name))];
    this.#sources.set(source.name, { ...source, services });
    return source.name;
  }

  #service(name: string): Dict {
    return this.#services.get(name) ?? {};
  }

  #platform(name: string): { readonly platform?: string } {
    const { platform } = this.#service(name);
    return platform ? { platform: textOf(platform) } : {};
  }

  /** The names that `docker compose` gives the result of a service's build. */
  #tagsOf(name: string): readonly string[] {
    const service = this.#service(name);
    const own = imageOf(service) || `${this.#project.name}-${name}`.toLowerCase();
    return [own, ...listOf(dictOf(service["build"])["tags"]).map(textOf)];
  }

  #pulled(name: string, wanted: Pull | undefined): ImageSource {
    const service = this.#service(name);
    const image = imageOf(service);
    if (image === "") throw composeError(`service ${name} needs an image or a build`);
    checkImage(name, image);
    const known = this.#sources.get(image);
    const { platform = known?.platform } = this.#platform(name);
    if (platform !== (known?.platform ?? platform)) {
      throw composeError(`service ${name}: another service uses ${image} with another platform`);
    }
    const pull =
      wanted ??
      PULLS.find(policy => policy === pullOf(service) || policy === known?.pull) ??
      "missing";
    return { name: image, services: [], ...known, ...this.#platform(name), pull };
  }

  /** The name in the builder's Docker of an image that a build starts from. */
  #base(name: string, trail: readonly string[]): string {
    const builder = this.#builders.get(name);
    if (builder !== undefined) return this.#built(builder, trail).build?.tags[0] ?? "";
    if (this.#services.has(name)) return imageOf(this.#service(name));
    throw composeError(`build: additional_contexts: the file has no service ${quoted(name)}`);
  }

  #built(builder: string, trail: readonly string[]): ImageSource {
    const name = this.#nameOf(builder);
    const known = this.#sources.get(name);
    if (known !== undefined) return known;
    if (trail.includes(builder)) throw composeError(`the image of ${builder} is built from itself`);
    const said = dictOf(this.#service(builder)["build"]);
    const bases = new Map(
      baseServices(said).map(base => [base, this.#base(base, [...trail, builder])]),
    );
    const same = [...this.#builders].filter(
      ([service, first]) => first === builder && builds(this.#service(service)),
    );
    const tags = [...new Set(same.flatMap(([service]) => this.#tagsOf(service)))].filter(isTag);
    const build = {
      ...buildOf(said, this.#project, service => bases.get(service) ?? service),
      tags: tags.length > 0 ? tags : [name],
    };
    const source: ImageSource = {
      name,
      services: [],
      build,
      ...this.#platform(builder),
      pull: "never",
    };
    this.#sources.set(name, source);
    return source;
  }
}

function isTag(name: string): boolean {
  return /^[a-z0-9](?:[\w.:/-]*\w)?$/.test(name) && !/[_.]-|-[_.]|\.\./.test(name);
}

/**
 * The images of the selected services. `order` has each service after its dependencies, whose images its
 * Dockerfile may start from. `pull` replaces the policies of the file.
 */
export function projectImages(
  project: Project,
  order: readonly string[],
  pull?: Pull,
): ProjectImages {
  const plan = new ImagePlan(project);
  const faults = new Faults(project.file.locate);
  const names = new Map(
    order.map(name => [name, faults.attempt(["services", name], () => plan.add(name, pull), "")]),
  );
  faults.check();
  return { sources: plan.sources, names };
}
