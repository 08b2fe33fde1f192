import { createHash } from "node:crypto";
import { parseImageReference } from "../model/text/reference.ts";
import type { ArchiveFile } from "./archive-writer.ts";

/** The files and descriptors that make up an image archive, in the format of `docker save`. */

/** The prefix of the media types of indexes, manifests and so on. */
export const OCI = "application/vnd.oci.image";

/** The compressions of layers, by their magic bytes. */
const COMPRESSIONS: Readonly<Record<string, string>> = { "1f8b08": "gzip", "28b52f": "zstd" };
export const MAGIC_BYTES = 3;

/** What an OCI index or manifest says about a blob. */
export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

export interface ImageInArchive {
  readonly name: string;
  /** The image's manifest, or its index. */
  readonly root: Descriptor;
  /** The digests of the configuration and the layers for this host. */
  readonly config: string;
  readonly layers: readonly string[];
}

export interface ArchiveLayer extends Omit<ArchiveFile, "name"> {
  readonly digest: string;
}

/** The archive of an image with uncompressed layers, without the first `skip` of them. */
export function archiveFiles(
  name: string,
  config: Buffer,
  layers: readonly ArchiveLayer[],
  skip: number,
): readonly ArchiveFile[] {
  const id = digestOf(config);
  const manifest = jsonBytes({
    schemaVersion: 2,
    mediaType: `${OCI}.manifest.v1+json`,
    config: { mediaType: `${OCI}.config.v1+json`, digest: id, size: config.length },
    layers: layers.map(({ digest, sizeBytes: size }) => ({
      mediaType: `${OCI}.layer.v1.tar`,
      digest,
      size,
    })),
  });
  const digest = digestOf(manifest);
  const root = { mediaType: `${OCI}.manifest.v1+json`, digest, size: manifest.length };
  return [
    ...indexFiles({ name, root, config: id, layers: layers.map(layer => layer.digest) }),
    fileOf(blobName(digest), manifest),
    fileOf(blobName(id), config),
    ...layers.slice(skip).map(layer => ({ ...layer, name: blobName(layer.digest) })),
  ];
}

export function digestOf(content: Buffer): string {
  return `sha256:${createHash("sha256").update(content).digest("hex")}`;
}

/**
 * The files by which Engines find an image in an archive: with containerd's store as in an OCI layout,
 * otherwise in `manifest.json`.
 */
export function indexFiles({ name, root, config, layers }: ImageInArchive): readonly ArchiveFile[] {
  const manifest = { Config: blobName(config), RepoTags: [name], Layers: layers.map(blobName) };
  return [...layoutFiles([{ name, root }]), ["manifest.json", jsonBytes([manifest])] as const].map(
    ([path, content]) => fileOf(path, content),
  );
}

/** The names and contents of the files that make an archive an OCI layout with these images. */
export function layoutFiles(
  images: readonly Pick<ImageInArchive, "name" | "root">[],
): readonly (readonly [string, Buffer])[] {
  const manifests = images.map(({ name, root }) => {
    const { domain, path, tag } = parseImageReference(name);
    return { ...root, annotations: { "io.containerd.image.name": `${domain}/${path}:${tag}` } };
  });
  return [
    ["oci-layout", jsonBytes({ imageLayoutVersion: "1.0.0" })],
    ["index.json", jsonBytes({ schemaVersion: 2, manifests })],
  ];
}

export function fileOf(name: string, content: Buffer): ArchiveFile {
  return { name, sizeBytes: content.length, parts: () => [content] };
}

export function jsonBytes(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** The name of the file with this digest. */
export function blobName(digest: string): string {
  return `blobs/${digest.replace(":", "/")}`;
}

/**
 * The layers that an archive may omit: the first `skip`, except those that occur again later in the
 * image, as an empty layer can.
 */
export function knownLayers(layers: readonly string[], skip: number): readonly string[] {
  return layers.slice(0, skip).filter(layer => !layers.includes(layer, skip));
}

/** How many first layers two images have in common. */
export function countShared(layers: readonly string[], others: readonly string[]): number {
  const other = layers.findIndex((layer, i) => layer !== others[i]);
  return other < 0 ? layers.length : other;
}

/** The compression of a layer that begins with these bytes; null if it has none. */
export function compressionOf(start: Buffer): string | null {
  return COMPRESSIONS[start.toString("hex", 0, MAGIC_BYTES)] ?? null;
}
