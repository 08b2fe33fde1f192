import { setMaxListeners } from "node:events";
import {
  contentDigest,
  type ImageAnswer,
  lacksConfig,
  matchesDigest,
  platformsFor,
  volumesOf,
} from "../../src/images/content.ts";
import { platformsOf } from "../../src/model/api/raw-spec.ts";
import { namedPaths } from "../../src/model/project-files/fill-plan.ts";
import { isToolImage } from "../../src/model/service/database-servers.ts";
import { contentHexOf, isClusterImage } from "../../src/model/service/options/cluster-image.ts";
import { BUILD_TAG, isProjectImage } from "../../src/model/service/options/project-files.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { uniqueName } from "../../src/model/text/made-up-names.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { SendMeter } from "../format/send-meter.ts";
import { sendArchive } from "../image-push.ts";
import { crossesNetwork } from "../layers/compress.ts";
import { LocalDocker, type LocalImage } from "../local-docker.ts";
import { authHeader } from "../stack/requests/service-image.ts";
import type { ApiNode } from "../types.ts";
import { Builds, type BuiltImage } from "./builds.ts";
import { architectureOf, byFrequency } from "./core/architectures.ts";
import type { HeldImage } from "./core/held-images.ts";
import { nextBuildTag, repositoryName } from "./core/names.ts";
import { KEEPS_IMAGE } from "./core/plan-text.ts";
import type {
  Build,
  FileSource,
  ImageSource,
  ReadyImage,
  ReadyImages,
  Sources,
  VolumeFill,
} from "./core/sources.ts";
import { type FilesImage, packFiles } from "./files-image.ts";
import type { UsedImage } from "./find-base.ts";
import { statusOf } from "./open.ts";
import type { ListPath } from "./path-content.ts";
import { sendImage } from "./send-image.ts";

const SENDS_AT_ONCE = 3;
const WITHOUT_PULL = "To continue without a newer image: swarmd compose up --pull missing";
const ONE_BY_ONE = "They run different images of this name: deploy each alone, with --no-deps";

export interface PrepareOptions {
  readonly stack: string;
  /** The project's directory. */
  readonly directory: string;
  /** For the `docker` command. */
  readonly environment: NodeJS.ProcessEnv;
  /** By the full names of services. */
  readonly held: ReadonlyMap<string, HeldImage>;
  /** The user's credentials for the image's registry, as in X-Registry-Auth; null if there are none. */
  readonly authOf: (image: string) => Promise<string | null> | string | null;
  /** Shows the output of a build only if it fails. */
  readonly quiet: boolean;
  /** Also shows the output of a build that has only taken steps from the cache. */
  readonly showsCachedBuilds?: boolean;
  readonly noBuild: boolean;
  readonly keepsImages?: boolean;
  readonly list?: ListPath;
  readonly onPacked?: (files: FilesImage) => void;
  /** What the files change in their volume, for the plan. */
  readonly changesOf?: (
    source: FileSource,
    fills: VolumeFill,
    files: FilesImage,
  ) => Promise<readonly string[]>;
}

export interface PreparedSources {
  /** For the plan. */
  readonly lines: readonly string[];
  /** Those of the lines that are not worth repeating: of builds, and of what is unchanged. */
  readonly routine: readonly string[];
  /** What `send` will return, unless the manager's Engine shows an image differently. */
  readonly ready: ReadyImages;
  /** Sends what the manager lacks. */
  send(): Promise<ReadyImages>;
}

interface Prepared {
  readonly source: string;
  readonly ready: ReadyImage;
  readonly lines: readonly string[];
  /** Whether the first line is routine. */
  readonly isRoutine?: boolean;
  /** Absent: there is nothing to send. */
  readonly send?: (meter: SendMeter) => Promise<ReadyImage>;
}

/** Builds and looks up all images, and packs all files. It sends nothing. */
export async function prepareSources(
  context: CliContext,
  sources: Sources,
  options: PrepareOptions,
): Promise<PreparedSources> {
  const failed = new AbortController();
  const signal = AbortSignal.any([context.interrupt, failed.signal]);
  // Each image and each path has a request.
  setMaxListeners(0, signal);
  const nodes = await context.client().call<readonly ApiNode[]>("GET", "/nodes", { signal });
  const architectures = byFrequency(
    nodes.flatMap(({ Description }) => Description?.Platform?.Architecture || []),
  );
  const preparation = new Preparation(context, options, architectures, signal);
  // The first failure ends the builds and requests that still run.
  const all = await Promise.all([
    ...sources.images.map(source => preparation.image(source)),
    ...sources.files.map(source => preparation.files(source)),
  ]).catch((error: unknown) => {
    failed.abort();
    throw error;
  });
  await preparation.checkBases();
  const ready = new Map(all.map(prepared => [prepared.source, prepared.ready]));
  const send = async (): Promise<ReadyImages> => {
    const sent = new Map(ready);
    const meter = new SendMeter(context, options.quiet);
    const queue = all.values();
    const work = async (): Promise<void> => {
      for (const prepared of queue)
        if (prepared.send !== undefined) sent.set(prepared.source, await prepared.send(meter));
    };
    await Promise.all(Array.from({ length: SENDS_AT_ONCE }, work)).finally(() => meter.end());
    return sent;
  };
  const routine = all.flatMap(({ lines, isRoutine }) => (isRoutine ? lines.slice(0, 1) : []));
  return { lines: [...new Set(all.flatMap(({ lines }) => lines))], routine, ready, send };
}

interface Resolution {
  readonly ready: ReadyImage | null;
  /** Why no registry gives the image. */
  readonly reason: string;
  /** By service, the latest first: what the cluster still has from that registry. */
  readonly last: ReadonlyMap<string, ReadyImage | null>;
  readonly inUse: UsedImage | undefined;
  /** When the manager's image was built. NaN if that is not known. */
  readonly createdMs: number;
}

class Preparation {
  readonly #context: CliContext;
  readonly #options: PrepareOptions;
  /** Those of the hosts, the commonest first. */
  readonly #architectures: readonly string[];
  readonly #architecture: string;
  readonly #docker: LocalDocker;
  readonly #builds: Builds;
  readonly #signal: AbortSignal;

  constructor(
    context: CliContext,
    options: PrepareOptions,
    architectures: readonly string[],
    signal: AbortSignal,
  ) {
    this.#context = context;
    this.#options = options;
    this.#signal = signal;
    this.#architectures = architectures;
    this.#architecture = architectures[0] ?? "amd64";
    this.#docker = new LocalDocker(options.environment, signal);
    this.#builds = new Builds(context, this.#docker, { ...options, signal });
  }

  image(source: ImageSource): Promise<Prepared> {
    const { build } = source;
    if (build === undefined) return this.#lookUp(source);
    return this.#options.noBuild ? this.#earlierBuild(source, build) : this.#build(source, build);
  }

  checkBases(): Promise<void> {
    return this.#builds.checkBases();
  }

  async files(source: FileSource): Promise<Prepared> {
    const { directory, changesOf, list } = this.#options;
    const packed = await packFiles(source, directory, this.#architecture, list);
    this.#options.onPacked?.(packed);
    const { image, bytes, leftOut, keys, databases, labels, archive } = packed;
    const ready = { image, platforms: [], volumes: [], labels };
    const { ready: there, inUse } = await this.#resolve(image);
    const isRoutine = inUse?.Image === image;
    if (keys.includes("") && !isRoutine)
      throw new CliError(
        `${source.shown} has keys of a cluster, and is not sent as a mount. ` +
          "If a service needs them, name the file under secrets",
      );
    const state = there === null ? `send ${formatBytes(bytes)}` : stateOf(image, inUse);
    const without = leftOut.length === 0 ? "" : `, without ${namedPaths(leftOut)}`;
    const changes = [
      ...((source.fills && (await changesOf?.(source, source.fills, packed))) ?? []),
      ...(databases.length === 0 ? [] : [`does not send the database ${namedPaths(databases)}`]),
      ...keyLines(keys),
    ];
    const lines = [`${state}${without}`, ...changes].map(line => `${source.shown}: ${line}`);
    const send = async (meter: SendMeter): Promise<ReadyImage> => {
      const stream = await archive(crossesNetwork(this.#context));
      await sendArchive(this.#context, source.name, meter.count(stream, bytes));
      return { ...ready, image: (await this.#arrived(image, source.name)).image };
    };
    return { source: source.name, ready, lines, isRoutine, ...(there === null && { send }) };
  }

  async #build(source: ImageSource, build: Build): Promise<Prepared> {
    const { platform, services } = source;
    const [name, architecture] = [sentName(this.#options.stack, source), this.#architecture];
    const title = unscoped(this.#options.stack, services[0] ?? name);
    if (
      platform !== undefined &&
      !this.#runsOnHosts({ Architecture: architectureOf(platform), Os: "linux" })
    ) {
      const present = this.#architectures.join(", ");
      throw new CliError(
        `${title} has platform ${platform}, and the hosts have ${present}: change or remove it`,
      );
    }
    const local = await this.#builds.build({ name, title, build, platform, architecture });
    const built = await this.#fromDocker(source, local, "built");
    const leftOut = keyLines(local.keys ?? []).map(line => `${this.#shown(source)}: ${line}`);
    const prepared = { ...built, lines: [...built.lines, ...leftOut], isRoutine: true };
    const others = platform === undefined ? this.#architectures.slice(1) : [];
    const hosts = `the hosts with ${others.join(", ")}`;
    const mixed = `images are built for ${architecture}, and do not run on ${hosts}`;
    return others.length === 0 ? prepared : { ...prepared, lines: [...prepared.lines, mixed] };
  }

  async #earlierBuild(source: ImageSource, { tags }: Build): Promise<Prepared> {
    const name = sentName(this.#options.stack, source);
    const held = this.#heldOf(source);
    const running = held && (await this.#resolve(held.image));
    if (running?.ready) return this.#newerBuild(source, tags, running.ready, running.createdMs);
    for (const tag of new Set([...tags, name])) {
      const local = await this.#builtImage(tag);
      if (local !== null) return this.#fromDocker(source, local, `not built, from ${tag}`);
    }
    throw new CliError(`${this.#shown(source)} has no image yet: leave out --no-build`);
  }

  /**
   * Only `swarmd compose build` replaces the image that the services run. Another local image may be that
   * of a dry run, and any may be older than a colleague's release or than a rollback.
   */
  async #newerBuild(
    source: ImageSource,
    tags: readonly string[],
    running: ReadyImage,
    createdMs: number,
  ): Promise<Prepared> {
    const { stack } = this.#options;
    const [next, latest] = await Promise.all([
      this.#builtImage(nextBuildTag(stack, tags)),
      this.#builtImage(tags[0] ?? source.name),
    ]);
    const differs = ({ found }: LocalImage): boolean =>
      !matchesDigest(found, contentHexOf(running.image));
    if (next !== null && differs(next)) {
      const { release } = await statusOf(this.#context, stack);
      const returnedMs = release?.returnsTo ? release.atMs : 0;
      if (Date.parse(next.found.Created ?? "") > Math.max(createdMs, returnedMs))
        return this.#fromDocker(source, next, "from swarmd compose build");
    }
    if (latest !== null && differs(latest))
      this.#context.warn(
        `warning: ${this.#shown(source)} gets the deployed image, which differs from the last build on ` +
          "this machine. To use your code: swarmd compose up, or swarmd compose run --build",
      );
    return this.#described(source, running, "not built, unchanged");
  }

  #builtImage(tag: string): Promise<LocalImage | null> {
    return this.#docker.built(tag, this.#context.client());
  }

  async #lookUp(source: ImageSource): Promise<Prepared> {
    const { name } = source;
    if (source.pull === "never") return this.#withoutPull(source);
    const held = this.#heldOf(source);
    const isSent = held !== null && isClusterImage(held.image);
    const isPinned = held !== null && !isSent && held.image.includes("@");
    const { keepsImages = false, authOf } = this.#options;
    // After a deployment of some of the services, only the registry knows which image is the newer one.
    const isSplit = isPinned && this.#imagesOf(source).size > 1;
    const pull = keepsImages ? "missing" : isSplit ? "always" : source.pull;
    const pulled = pull === "missing" ? this.#pulledOf(source) : undefined;
    const staysAsItIs = pulled === undefined && (keepsImages || (isPinned && pull === "missing"));
    if ((isPinned || isSent) && staysAsItIs) return { source: name, ready: held, lines: [] };
    const { ready, reason, last } = await this.#resolve(pulled ?? name, await authOf(name));
    if (ready !== null && !isClusterImage(ready.image)) return this.#fromRegistry(source, ready);
    if (keepsImages && pulled !== undefined)
      this.#context.warn(
        `warning: ${this.#shown(source)} does not get the pulled ${name}: ${reason}`,
      );
    // A copy on this machine or on the manager may be of any age.
    if (isPinned && pull === "missing")
      return this.#described(
        source,
        held,
        `${KEEPS_IMAGE}, as ${name} cannot be pulled: ${reason}`,
      );
    if (pull === "always" && !isSent) {
      throw new CliError(
        `cannot pull ${name} for ${this.#shown(source)}: ${reason}\n` +
          `No service was changed. ${isSplit ? ONE_BY_ONE : WITHOUT_PULL}`,
      );
    }
    return this.#withoutRegistry(source, { ready, reason, last }, isSent ? held : null);
  }

  async #withoutPull(source: ImageSource): Promise<Prepared> {
    const { name } = source;
    const held = this.#heldOf(source);
    const isSent = held !== null && isClusterImage(held.image);
    const isAsNamed = held?.image === name;
    if (held !== null && (this.#options.keepsImages || !(isSent || isAsNamed)))
      return { source: name, ready: held, lines: [] };
    const found = await this.#resolve(name, await this.#options.authOf(name), true);
    // STORED(0.6): it deployed each such image by its name. A digest would restart the services.
    const ready = isAsNamed
      ? { ...held, volumes: found.ready?.volumes ?? held.volumes }
      : found.ready;
    if (ready === null || isClusterImage(ready.image) || isSent)
      return this.#withoutRegistry(
        source,
        { ...found, ready: ready?.image === name ? null : ready },
        isSent ? held : null,
      );
    if (ready.image.includes("@")) return { source: name, ready, lines: [] };
    const text = `each host runs its own ${name}. After you load a newer one: swarmd compose restart`;
    return { ...this.#described(source, ready, text), isRoutine: true };
  }

  /** `sent` is the image that the services have got from somebody's Docker. */
  async #withoutRegistry(
    source: ImageSource,
    { ready, reason, last }: Pick<Resolution, "ready" | "reason" | "last">,
    sent: ReadyImage | null,
  ): Promise<Prepared> {
    const { name } = source;
    // It has written the project's data, and a copy on this machine may be of any age.
    const [, own] = [...last].find(([service]) => source.services.includes(service)) ?? [];
    if (own && sent === null) return this.#fromEarlier(source, own, reason);
    const local = await this.#docker.image(name);
    const isUsable = typeof local !== "string" && this.#runsOnHosts(local.found);
    const running = sent && (await this.#resolve(sent.image));
    const origin = (place: string): string =>
      `${name} of ${place}, as no registry gives it (${reason})`;
    if (running?.ready) {
      const isOlder = (ms: number): boolean => ms < running.createdMs;
      if (isUsable && isOlder(Date.parse(local.found.Created ?? ""))) {
        const text = `${KEEPS_IMAGE}, as ${name} of this machine is older`;
        return this.#described(source, running.ready, text);
      }
      if (!isUsable && (ready === null || isOlder((await this.#resolve(ready.image)).createdMs)))
        return this.#described(source, running.ready, `${name} of the cluster, unchanged`);
    }
    if (isUsable) return this.#fromDocker(source, local, origin("this machine"));
    if (ready !== null) return this.#described(source, ready, origin("the manager"));
    const [latest] = last.values();
    if (latest) return this.#fromEarlier(source, latest, reason);
    const here =
      typeof local === "string"
        ? "does not have it"
        : lacksConfig(local.found)
          ? "does not show its configuration"
          : `has it only for ${local.found.Architecture}`;
    const remedy =
      source.pull === "never"
        ? "load the image here or on the manager"
        : "use docker login if the image is private";
    throw new CliError(
      `image ${name} of ${this.#shown(source)} is not available: ${reason}\n` +
        `This machine's Docker ${here}. Check the name, or ${remedy}`,
    );
  }

  #fromEarlier(source: ImageSource, ready: ReadyImage, reason: string): Prepared {
    this.#context.warn(
      `warning: cannot pull ${source.name} (${reason}), so ${this.#shown(source)} gets the copy ` +
        `that the cluster still has, which may be outdated: ${ready.image}`,
    );
    return this.#fromRegistry(source, ready);
  }

  /** A host pulls the variant for its own processor, so `platform` can only choose among the hosts. */
  #fromRegistry(source: ImageSource, found: ReadyImage): Prepared {
    const { name, platform } = source;
    if (platform === undefined) return { source: name, ready: found, lines: [] };
    const wanted = architectureOf(platform);
    const platforms = found.platforms.filter(({ Architecture }) => Architecture === wanted);
    if (platforms.length > 0 && this.#architectures.includes(wanted)) {
      return { source: name, ready: { ...found, platforms }, lines: [] };
    }
    return this.#described(
      source,
      found,
      `platform ${platform} is ignored, each host runs its own variant of ${name}`,
    );
  }

  async #fromDocker(source: ImageSource, local: BuiltImage, origin: string): Promise<Prepared> {
    const { env, found } = local;
    const name = sentName(this.#options.stack, source);
    const image = `${name}@${contentDigest(found)}`;
    const { ready: there, inUse } = await this.#resolve(image);
    if (there !== null) {
      const described = this.#described(source, there, `${origin}, ${stateOf(image, inUse)}`);
      return { ...described, isRoutine: inUse?.Image === image };
    }
    const platforms = platformsOf(platformsFor({ architecture: found.Architecture, os: found.Os }));
    const checkSame = (): Promise<void> => this.#docker.checkNotReplaced(name, { env, found });
    const send = async (meter: SendMeter): Promise<ReadyImage> => {
      // Another command may have taken the name since the build. containerd's store then drops the image.
      await new LocalDocker(env, this.#signal).tag(found.Id, name).catch(async (error: unknown) => {
        await checkSame();
        throw error;
      });
      // If this machine's Docker is the manager's own, the new name is all that the manager has lacked.
      const { ready: named } = await this.#resolve(image);
      if (named !== null) return named;
      const { authOf } = this.#options;
      await sendImage(this.#context, { ...local, name, inUse, authOf }, meter);
      return this.#arrived(image, name, checkSame);
    };
    const ready = {
      image,
      platforms,
      volumes: volumesOf(found),
      ...(isToolImage(found.Config) && { isTool: true }),
    };
    return {
      ...this.#described(source, ready, `${origin}, send up to ${formatBytes(found.Size)}`),
      send,
    };
  }

  /**
   * The manager's digest counts: an Engine that is not Docker's may show the same image differently.
   * `checkSame` rejects if another image may have been sent.
   */
  async #arrived(
    image: string,
    name: string,
    checkSame?: () => Promise<void>,
  ): Promise<ReadyImage> {
    const { ready: expected } = await this.#resolve(image);
    if (expected !== null) return expected;
    await checkSame?.();
    const { ready } = await this.#resolve(name);
    if (ready !== null) return ready;
    throw new CliError(`the manager does not have ${name} after it was sent: try again`);
  }

  #runsOnHosts(found: Pick<ImageAnswer, "Architecture" | "Os">): boolean {
    const platforms = platformsFor({ architecture: found.Architecture, os: found.Os });
    return platforms.some(({ architecture }) => this.#architectures.includes(architecture));
  }

  #shown({ services }: ImageSource): string {
    return services.map(name => unscoped(this.#options.stack, name)).join(", ");
  }

  #described(source: ImageSource, ready: ReadyImage, text: string): Prepared {
    return { source: source.name, ready, lines: [`${this.#shown(source)}: ${text}`] };
  }

  #heldOf({ name, services }: ImageSource): ReadyImage | null {
    const all = services.map(service => this.#options.held.get(service));
    return all.find(held => held?.name === name)?.ready ?? null;
  }

  /** The images that the services have or are to get. */
  #imagesOf({ name, services }: ImageSource): ReadonlySet<string> {
    const all = services.map(service => this.#options.held.get(service));
    return new Set(
      all.flatMap(held => (held?.name === name ? (held.pulled ?? held.ready.image) : [])),
    );
  }

  #pulledOf({ name, services }: ImageSource): string | undefined {
    const all = services.map(service => this.#options.held.get(service));
    return all.find(held => held?.name === name && held.pulled !== undefined)?.pulled;
  }

  async #resolve(
    Image: string,
    auth: string | null = null,
    SkipsRegistry = false,
  ): Promise<Resolution> {
    const input = {
      body: { Image, SkipsRegistry },
      headers: authHeader(auth),
      signal: this.#signal,
    };
    const {
      Found,
      Reason,
      InUse,
      Last = [],
    } = await this.#context.client().own("POST /swarmd/v1/images/resolve", input);
    const readyOf = (found: typeof Found): ReadyImage | null =>
      found && {
        image: found.Image,
        platforms: found.Platforms,
        volumes: found.Volumes,
        ...(found.IsTool && { isTool: true }),
      };
    const last = new Map(Last.map(entry => [entry.Service, readyOf(entry.Found)]));
    return {
      ready: readyOf(Found),
      last,
      reason: Reason,
      inUse: InUse,
      createdMs: Date.parse(Found?.Created ?? ""),
    };
  }
}

/** A name in the project, which a `deploy` key may push, and for which no registry is asked. */
function sentName(stack: string, { name }: ImageSource): string {
  return isProjectImage(name) ? name : `${repositoryName(stack, uniqueName(name))}:${BUILD_TAG}`;
}

/** For the plan. A mounted key file itself is never left out. */
export function keyLines(keys: readonly string[]): readonly string[] {
  return keys
    .filter(key => key !== "")
    .map(key => `leaves out ${key}, which has keys of a cluster. Move it out of the project`);
}

function stateOf(image: string, inUse: UsedImage | undefined): string {
  return inUse?.Image === image ? "unchanged" : "already on the manager";
}
