import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { SwarmError } from "../base/errors.ts";
import type { ContainerdContent } from "../engine/containerd.ts";
import { blobName, type Descriptor, indexFiles, knownLayers, OCI } from "./archive-index.ts";
import type { ArchiveFile } from "./archive-writer.ts";
import type { ImageAnswer, ImageContent } from "./content.ts";

/**
 * Reads images straight from the content store of containerd, for Engines that use it. layer-files.ts
 * does the same for the classic store.
 */

/** containerd's note of the registries that have an image: `HOST` → `REPOSITORY[,REPOSITORY…]`. */
const SOURCE = "containerd.io/distribution.source.";

/** The fields of an OCI index or manifest that are read. */
interface Manifest {
  readonly mediaType?: string;
  readonly manifests?: readonly { readonly digest: string }[];
  readonly config?: { readonly digest: string };
  readonly layers?: readonly Descriptor[];
}

/** The fields of an image's configuration that are read. */
interface Config {
  readonly architecture?: string;
  readonly os?: string;
  readonly rootfs?: { readonly diff_ids?: readonly string[] };
  readonly config?: ImageContent["Config"];
}

/** The image for one platform, or an attestation of such an image. */
interface Variant {
  /** The base layer first. */
  readonly layers: readonly Descriptor[];
  /** The digest of `settings`. */
  readonly config: string;
  readonly settings: Config;
}

interface Blobs {
  /** The size of each blob of the image that the Engine has, by digest. */
  readonly sizes: ReadonlyMap<string, number>;
  /** The variants whose configuration the Engine has. */
  readonly variants: readonly Variant[];
  readonly mediaType: string;
}

/** What the Engine would show of the image on this architecture. Null if the store has no configuration. */
export async function storedContent(
  content: ContainerdContent,
  id: string,
  ownArchitecture: string | undefined,
): Promise<ImageContent | null> {
  // Skip attestations, whose operating system is "unknown".
  const all = (await blobsOf(content, id)).variants
    .map(({ settings }) => settings)
    .filter(({ os }) => os === "linux");
  const found = all.find(config => config.architecture === ownArchitecture) ?? all[0];
  if (found === undefined) return null;
  const { architecture: Architecture = "", rootfs, config: Config = null } = found;
  return { Architecture, Os: "linux", RootFS: { Layers: rootfs?.diff_ids }, Config };
}

/** The layers as containerd's store has them: compressed, if they were built so. */
export async function layerBlobs(
  content: ContainerdContent,
  image: ImageAnswer,
): Promise<readonly Descriptor[]> {
  return shownVariant(await blobsOf(content, image.Id), image)?.layers ?? [];
}

/** The repositories to which an image belongs, as `HOST/REPOSITORY` without a port. */
export async function repositoriesOf(
  content: ContainerdContent,
  { Id }: ImageAnswer,
): Promise<readonly string[]> {
  const labels = Object.entries((await content.info(Id))?.labels ?? {});
  return labels
    .filter(([key]) => key.startsWith(SOURCE))
    .flatMap(([key, paths]) => paths.split(",").map(path => `${key.slice(SOURCE.length)}/${path}`));
}

/** The files of the archive that `docker save` would write, without the first `skip` layers. */
export async function filesOfBlobs(
  content: ContainerdContent,
  image: ImageAnswer,
  name: string,
  skip: number,
): Promise<readonly ArchiveFile[]> {
  const stored = await blobsOf(content, image.Id);
  const variant = shownVariant(stored, image);
  if (variant === undefined)
    throw new SwarmError("data_loss", `containerd lacks a manifest of ${name}`);
  const { sizes, mediaType } = stored;
  const layers = variant.layers.map(({ digest }) => digest);
  const root = { mediaType, digest: image.Id, size: sizes.get(image.Id) ?? 0 };
  const leftOut = knownLayers(layers, skip);
  const blobs = [...sizes].filter(([digest]) => !leftOut.includes(digest));
  const folder = await content.folder();
  return [
    ...indexFiles({ name, root, config: variant.config, layers }),
    ...blobs.map(([digest, sizeBytes]) => ({
      name: blobName(digest),
      sizeBytes,
      parts: () => [{ path: pathOf(folder, digest), length: sizeBytes }],
    })),
  ];
}

function pathOf(folder: string, digest: string): string {
  return join(folder, ...digest.split(":"));
}

/** The variant that the Engine shows. The platform is compared too, because variants can share layers. */
function shownVariant(
  { variants }: Blobs,
  { Os, Architecture, RootFS }: ImageAnswer,
): Variant | undefined {
  return variants.findLast(
    ({ settings: { os, architecture, rootfs } }) =>
      (os || Os) === Os &&
      (architecture || Architecture) === Architecture &&
      JSON.stringify(rootfs?.diff_ids ?? []) === JSON.stringify(RootFS.Layers ?? []),
  );
}

/** Walks from the image's index through its manifests, and collects the blobs that the store has. */
async function blobsOf(content: ContainerdContent, id: string): Promise<Blobs> {
  const sizes = new Map<string, number>();
  const noteIfStored = async (digest: string): Promise<boolean> => {
    const info = await content.info(digest);
    if (info !== null) sizes.set(digest, info.size);
    return info !== null;
  };
  const folder = await content.folder();
  const read = async (digest: string): Promise<unknown> =>
    JSON.parse(await readFile(pathOf(folder, digest), "utf8"));
  const variants: Variant[] = [];
  let mediaType = "";
  const pending = [id];
  for (let digest = pending.pop(); digest !== undefined; digest = pending.pop()) {
    // An index also lists the manifests of other platforms, which the store may not have.
    if (!(await noteIfStored(digest))) continue;
    const manifest = (await read(digest)) as Manifest;
    // `mediaType` is optional in a manifest, but containerd loads no image without it, so derive it.
    const type = manifest.manifests === undefined ? "manifest" : "index";
    if (digest === id) mediaType = manifest.mediaType ?? `${OCI}.${type}.v1+json`;
    pending.push(...(manifest.manifests ?? []).map(child => child.digest));
    const layers = manifest.layers ?? [];
    const config = manifest.config?.digest;
    for (const layer of layers) await noteIfStored(layer.digest);
    if (config !== undefined && (await noteIfStored(config)))
      variants.push({ layers, config, settings: (await read(config)) as Config });
  }
  return { sizes, variants, mediaType };
}
