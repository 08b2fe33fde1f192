import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { stripVTControlCharacters } from "node:util";
import { errnoOf } from "../../src/base/errors.ts";
import type { CliContext } from "../context.ts";
import { isBuildxAlias } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import type { DockerEngine, LocalDocker, LocalImage } from "../local-docker.ts";
import { withoutKeys } from "./build-context.ts";
import { architectureOf } from "./core/architectures.ts";
import { type BaseImage, baseImageOf, pinnedBaseIn } from "./core/base-image.ts";
import { dockerfileFlag, mayNeed, mayShareStages } from "./core/build-order.ts";
import type { Build } from "./core/sources.ts";

const BUILDS_AT_ONCE = 2;
/** The part of a quiet build's output that is shown after a failure. */
const LAST_LINES = 30;
/** BuildKit or the classic builder runs a command or downloads a layer, which may take long. */
const AT_WORK = /^#\d+ (?:\d+\.\d+ |sha256:\w+ .* \/ )|^ ---> Running in |: Pulling from /;
const FOREIGN_NEEDS =
  "That needs the plugin buildx, and emulation for RUN steps. To check both: docker buildx ls";
const TAG_BYTES = 6;
const ON_THE_MANAGER =
  "No Docker Engine of this machine answers, so the manager builds. That needs the role admin.";

export interface BuildOrder {
  /** The name of the result. */
  readonly name: string;
  /** Stands before each line of the output. */
  readonly title: string;
  readonly build: Build;
  /** Absent: `architecture`. */
  readonly platform: string | undefined;
  /** That of the hosts. */
  readonly architecture: string;
}

export interface BuiltImage extends LocalImage {
  /** Null or absent if it is not known. */
  readonly from?: BaseImage | null;
  /** The key files that were left out of its context. */
  readonly keys?: readonly string[];
}

export interface BuildsOptions {
  readonly directory: string;
  readonly quiet: boolean;
  readonly showsCachedBuilds?: boolean;
  readonly signal: AbortSignal;
}

/** Runs `docker build`, in the order of the calls where one build may need another. */
export class Builds {
  readonly #context: Pick<CliContext, "warn" | "client">;
  readonly #docker: LocalDocker;
  readonly #options: BuildsOptions;
  readonly #ordered = new Map<BuildOrder, Promise<LocalImage>>();
  readonly #bases = new Map<string, Promise<LocalImage>>();
  readonly #running = new Set<Promise<unknown>>();
  #engine: Promise<DockerEngine> | null = null;

  constructor(
    context: Pick<CliContext, "warn" | "client">,
    docker: LocalDocker,
    options: BuildsOptions,
  ) {
    this.#context = context;
    this.#docker = docker;
    this.#options = options;
  }

  #builder(): Promise<DockerEngine> {
    this.#engine ??= this.#docker.builder(this.#context.client()).then(builder => {
      if (builder.isCluster && !this.#options.quiet) this.#context.warn(ON_THE_MANAGER);
      return builder;
    });
    return this.#engine;
  }

  build(order: BuildOrder): Promise<BuiltImage> {
    const dockerfile = this.#dockerfileOf(order.build);
    const needed = [...this.#ordered].filter(([other]) =>
      mayNeed(order.build, dockerfile, other.build),
    );
    for (const [{ name }, base] of needed) this.#bases.set(name, base);
    const siblings = [...this.#ordered].filter(([other]) =>
      mayShareStages(order.build, other.build),
    );
    const built = Promise.all([...needed, ...siblings].map(([, earlier]) => earlier)).then(() =>
      this.#build(order, dockerfile),
    );
    this.#ordered.set(order, built);
    return built;
  }

  /** After all builds: rejects if one may have started from the image of another command. */
  async checkBases(): Promise<void> {
    for (const [name, base] of this.#bases) await this.#docker.checkNotReplaced(name, await base);
  }

  #dockerfileOf(build: Build): string | null {
    if (build.dockerfile !== undefined) return build.dockerfile;
    const file = dockerfileFlag(build) ?? `${build.context}/Dockerfile`;
    try {
      return readFileSync(resolve(this.#options.directory, file), "utf8");
    } catch (error) {
      // The context may be a URL. Otherwise docker reports the error.
      if (errnoOf(error) === "") throw error;
      return null;
    }
  }

  async #build(order: BuildOrder, dockerfile: string | null): Promise<BuiltImage> {
    const builder = await this.#builder();
    while (this.#running.size >= BUILDS_AT_ONCE) await Promise.race(this.#running);
    // The usual name may be that of an earlier build, or of one that runs at the same time.
    const ownTag = `${order.name}-${randomBytes(TAG_BYTES).toString("hex")}`;
    using clean = withoutKeys(order.build);
    const args = argumentsOf({ ...order, build: clean.build }, builder, ownTag);
    const running = this.#run(order, args, builder);
    this.#running.add(running);
    const pinned = await running.finally(() => this.#running.delete(running));
    const image = await this.#docker.inspect(ownTag, builder.env);
    if (typeof image === "string") {
      throw new CliError(
        `docker does not have the image of ${order.title} after its build: ${image}`,
      );
    }
    await this.#docker.untag(ownTag, builder.env);
    return { ...image, from: baseImageOf(dockerfile ?? "", order.build, pinned), keys: clean.keys };
  }

  /** Returns the images from which the stages start, as far as the builder names their digests. */
  async #run(order: BuildOrder, args: readonly string[], builder: DockerEngine): Promise<string[]> {
    const { directory: cwd, quiet, showsCachedBuilds = false, signal } = this.#options;
    signal.throwIfAborted();
    const env = {
      // Attestations take time, and make each build a new image in containerd's store.
      BUILDX_NO_DEFAULT_ATTESTATIONS: "1",
      ...builder.env,
      // The output goes to a pipe, and the hosts decide the platform.
      BUILDKIT_PROGRESS: "plain",
      DOCKER_DEFAULT_PLATFORM: undefined,
      ...order.build.environment,
    };
    const docker = spawn("docker", args, { cwd, env, signal });
    const last: string[] = [];
    const pinned: string[] = [];
    let isShown = !quiet && showsCachedBuilds;
    const architecture = order.platform ? architectureOf(order.platform) : order.architecture;
    const isForeign = architecture !== builder.architecture;
    if (!quiet)
      this.#context.warn(`Building ${order.title}${isForeign ? ` for linux/${architecture}` : ""}`);
    for (const input of [docker.stdout, docker.stderr]) {
      createInterface({ input }).on("line", (text: string) => {
        const line = stripVTControlCharacters(text);
        if (line.trim() === "") return;
        const base = pinnedBaseIn(line);
        if (base !== null) pinned.push(base);
        if (last.push(line) > LAST_LINES) last.shift();
        isShown ||= !quiet && AT_WORK.test(line);
        if (isShown)
          for (const held of last.splice(0)) this.#context.warn(`${order.title} | ${held}`);
      });
    }
    // The exit code tells why docker has not read its input.
    docker.stdin.on("error", () => undefined).end(order.build.dockerfile ?? "");
    const [code] = await once(docker, "close");
    if (code === 0) return pinned;
    const hint = builder.isCluster && quiet ? [ON_THE_MANAGER] : [];
    const needs = isForeign
      ? [`It builds for ${architecture} on ${builder.architecture}. ${FOREIGN_NEEDS}`]
      : [];
    throw new CliError(
      [...hint, ...last, `the build of ${order.title} failed`, ...needs].join("\n"),
    );
  }
}

function argumentsOf(
  { name, build, platform, architecture }: BuildOrder,
  builder: DockerEngine,
  ownTag: string,
): readonly string[] {
  const wanted = platform ?? (architecture === builder.architecture ? "" : `linux/${architecture}`);
  return [
    "build",
    ...build.flags,
    ...[...new Set([name, ownTag, ...build.tags])].map(tag => `--tag=${tag}`),
    ...(wanted === "" ? [] : [`--platform=${wanted}`]),
    ...(build.dockerfile === undefined ? [] : ["--file=-"]),
    // Another builder than the Engine's own would keep the result in its cache.
    ...(builder.env["BUILDX_BUILDER"] || isBuildxAlias() ? ["--load"] : []),
    "--",
    build.context,
  ];
}
