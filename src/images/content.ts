import { createHash } from "node:crypto";
import { SwarmError } from "../base/errors.ts";
import { CONTENT_ALGORITHM } from "../model/service/options/cluster-image.ts";

/**
 * Identifies an image by its content. An image's id differs between Engines and their image stores, so
 * swarmd computes a digest of its own from the layers and the configuration.
 */

interface ImageManifest {
  readonly Available: boolean;
  readonly ImageData?: { readonly Platform: object } | undefined;
}

/** The fields of `GET /images/NAME/json` that are read. */
export interface ImageAnswer {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null | undefined;
  readonly RepoDigests?: readonly string[] | null;
  /** RFC 3339. */
  readonly Created?: string | undefined;
  readonly Architecture: string;
  readonly Os: string;
  readonly Size: number;
  readonly RootFS: { readonly Layers?: readonly string[] | null | undefined };
  readonly Config: Readonly<Record<string, unknown>> | null;
  /** With `manifests=1`, in containerd's store. */
  readonly Manifests?: readonly ImageManifest[] | undefined;
  /** Set by swarmd if the Engine lacks blobs of the image. The Engine may run it, but cannot export it. */
  readonly isPartial?: true;
  readonly GraphDriver?: {
    readonly Name: string;
    readonly Data: Readonly<Record<string, string>> | null;
  };
}

export type ImageContent = Pick<ImageAnswer, "Architecture" | "Os" | "RootFS" | "Config">;

/** The part of an image's configuration that has an effect on containers. */
const CONFIG_FIELDS = [
  "Cmd",
  "Entrypoint",
  "Env",
  "ExposedPorts",
  "Healthcheck",
  "Labels",
  "Shell",
  "StopSignal",
  "User",
  "Volumes",
  "WorkingDir",
] as const;

/** Engines before 25 do not know `StartInterval`, and leave it out. */
const HEALTHCHECK_FIELDS = ["Test", "Interval", "Timeout", "StartPeriod", "Retries"];

/**
 * The digest of an image's layers and configuration. It is the same on every Engine, with either image
 * store, and after a new build with the same result.
 */
export function contentDigest(image: ImageContent): string {
  const { Healthcheck, ExposedPorts } = image.Config ?? {};
  const check = Object.entries(Healthcheck ?? {}).filter(([key]) =>
    HEALTHCHECK_FIELDS.includes(key),
  );
  // With overlay2, Engine 29 adds the protocol to ports that have none.
  const ports = Object.keys(ExposedPorts ?? {}).map(port =>
    port.includes("/") ? port : `${port}/tcp`,
  );
  const Config = {
    ...image.Config,
    Healthcheck: Object.fromEntries(check),
    ExposedPorts: Object.fromEntries(ports.map(port => [port.toLowerCase(), {}])),
  };
  return literalDigest({ ...image, Config });
}

/** The image of a project's path has no time, so that all checkouts make the same one. */
export const FILES_CREATED = "1970-01-01T00:00:00.000Z";

/** The configuration of the image of a project's path, whose only layer has this digest. */
export function filesConfig(architecture: string, layer: string): object {
  return {
    architecture,
    os: "linux",
    created: FILES_CREATED,
    config: {},
    rootfs: { type: "layers", diff_ids: [layer] },
    history: [{ created: FILES_CREATED }],
  };
}

/** The `contentDigest` of the image with that configuration. */
export function filesDigest(Architecture: string, layer: string): string {
  return contentDigest({ Architecture, Os: "linux", RootFS: { Layers: [layer] }, Config: null });
}

/**
 * The digest of the configuration as this Engine shows it. For most images it equals `contentDigest`.
 *
 * STORED(0.2): services of that release name their images by this digest.
 */
export function literalDigest({ Architecture, Os, RootFS, Config }: ImageContent): string {
  const config = Object.fromEntries(CONFIG_FIELDS.map(name => [name, Config?.[name]]));
  const content = [Os, Architecture, RootFS.Layers ?? [], normalized(config)];
  const hex = createHash(CONTENT_ALGORITHM).update(JSON.stringify(content)).digest("hex");
  return `${CONTENT_ALGORITHM}:${hex}`;
}

/** Whether a digest of the image begins with these hexadecimal digits. */
export function matchesDigest(image: ImageAnswer, hex: string): boolean {
  const start = `${CONTENT_ALGORITHM}:${hex}`;
  return contentDigest(image).startsWith(start) || literalDigest(image).startsWith(start);
}

/**
 * Whether the Engine shows the image without its configuration. Engines 28.0 to 29.1 do that if
 * containerd has skipped a layer that it had from a differently compressed blob (moby/moby#49473).
 */
export function lacksConfig({ Architecture, RootFS }: ImageAnswer): boolean {
  return Architecture === "" && !RootFS.Layers?.length;
}

/** The image's configuration. Throws if it is not known, so that nobody takes it for an empty one. */
export function configOf(image: ImageAnswer): NonNullable<ImageAnswer["Config"]> {
  if (!lacksConfig(image)) return image.Config ?? {};
  throw new SwarmError(
    "failed_precondition",
    `the Docker Engine does not show the configuration of image ${image.RepoTags?.[0] ?? image.Id}: ` +
      "upgrade the Engine",
  );
}

/** The paths of the image's VOLUME instructions. Throws as `configOf` does. */
export function volumesOf(image: ImageAnswer): readonly string[] {
  return Object.keys(configOf(image)["Volumes"] ?? {}).sort();
}

/** A platform as registries name it. */
export interface ImagePlatform {
  readonly architecture: string;
  readonly os: string;
}

/** The platforms that run an image. Hosts with amd64 run 32-bit programs, too. */
export function platformsFor({ architecture, os }: ImagePlatform): readonly ImagePlatform[] {
  const architectures = architecture === "386" ? ["386", "amd64"] : [architecture];
  return architectures.map(other => ({ architecture: other, os }));
}

/** Sorts keys and drops empty values, because Engines differ in both. */
function normalized(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(normalized);
  if (typeof value !== "object" || value === null) return value || undefined;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  if (entries.length === 0) return undefined;
  return Object.fromEntries(entries.map(([key, item]) => [key, normalized(item) ?? ""]));
}
