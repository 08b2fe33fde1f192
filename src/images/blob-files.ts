import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { SwarmError } from "../base/errors.ts";
import type { ContainerdContent } from "../engine/containerd.ts";
import { blobName, type Descriptor, indexFiles, knownLayers, OCI } from "./archive-index.ts";
import type { ArchiveFile } from "./archive-writer.ts";
import type { ImageAnswer } from "./content.ts";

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
}

interface Blobs {
  /** All that the Engine has of the image, and their sizes. */
  readonly sizes: ReadonlyMap<string, number>;
  /** The layers for this host, the lowest first. An image may have others for other processors. */
  readonly layers: readonly Descriptor[];
  readonly config: string;
  readonly mediaType: string;
}

/** The layers as containerd's store has them: compressed, if they were built so. */
export async function layerBlobs(
  content: ContainerdContent,
  image: ImageAnswer,
): Promise<readonly Descriptor[]> {
  return (await blobsOf(content, image)).layers;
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

/**
 * The archive that `docker save` would write for an image of this name, without its first `skip`
 * layers.
 */
export async function filesOfBlobs(
  content: ContainerdContent,
  image: ImageAnswer,
  name: string,
  skip: number,
): Promise<readonly ArchiveFile[]> {
  const { sizes, layers: described, config, mediaType } = await blobsOf(content, image);
  const layers = described.map(({ digest }) => digest);
  const root = { mediaType, digest: image.Id, size: sizes.get(image.Id) ?? 0 };
  if (config === "") throw new SwarmError("data_loss", `containerd lacks a manifest of ${name}`);
  const leftOut = knownLayers(layers, skip);
  const blobs = [...sizes].filter(([digest]) => !leftOut.includes(digest));
  const folder = await content.folder();
  return [
    ...indexFiles({ name, root, config, layers }),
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

async function blobsOf(content: ContainerdContent, image: ImageAnswer): Promise<Blobs> {
  const sizes = new Map<string, number>();
  const isHere = async (digest: string): Promise<boolean> => {
    const info = await content.info(digest);
    if (info !== null) sizes.set(digest, info.size);
    return info !== null;
  };
  const folder = await content.folder();
  const read = async (digest: string): Promise<unknown> =>
    JSON.parse(await readFile(pathOf(folder, digest), "utf8"));
  let [layers, config, mediaType]: [readonly Descriptor[], string, string] = [[], "", ""];
  // Images for several processors can have the same layers.
  const { Os, Architecture, RootFS } = image;
  const isWanted = ({ os, architecture, rootfs }: Config): boolean =>
    (os || Os) === Os &&
    (architecture || Architecture) === Architecture &&
    JSON.stringify(rootfs?.diff_ids ?? []) === JSON.stringify(RootFS.Layers ?? []);
  const open = [image.Id];
  for (let digest = open.pop(); digest !== undefined; digest = open.pop()) {
    // An image has manifests for other processors, whose content is absent.
    if (!(await isHere(digest))) continue;
    const manifest = (await read(digest)) as Manifest;
    // The field is optional, but containerd loads no image without a type.
    const type = manifest.manifests === undefined ? "manifest" : "index";
    if (digest === image.Id) mediaType = manifest.mediaType ?? `${OCI}.${type}.v1+json`;
    open.push(...(manifest.manifests ?? []).map(child => child.digest));
    const own = manifest.layers ?? [];
    for (const layer of own) await isHere(layer.digest);
    if (manifest.config === undefined || !(await isHere(manifest.config.digest))) continue;
    if (!isWanted((await read(manifest.config.digest)) as Config)) continue;
    [layers, config] = [own, manifest.config.digest];
  }
  return { sizes, layers, config, mediaType };
}
