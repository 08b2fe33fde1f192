import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { gzipSync } from "node:zlib";
import { blobName, indexFiles, jsonBytes, OCI } from "../../src/images/archive-index.ts";
import { findBusybox } from "../lab/images.ts";
import { type TarEntry, tar } from "../lab/tar.ts";

export interface ImageVariant {
  readonly architecture: string;
  /** Fields of the configuration, besides a command that waits. */
  readonly config?: object;
}

function digestOf(content: Buffer): string {
  return `sha256:${createHash("sha256").update(content).digest("hex")}`;
}

/**
 * An archive for `docker load` with an image that no builder of the lab makes. containerd's store gets
 * all variants, and other stores the first one. Each has this machine's busybox in a packed layer.
 */
export async function imageArchive(
  name: string,
  ...variants: readonly ImageVariant[]
): Promise<Buffer> {
  const files: TarEntry[] = [];
  const add = (path: string, content: Buffer): void => {
    files.push({ path, kind: "file", mode: 0o644, content });
  };
  const blob = (type: string, content: Buffer) => {
    add(blobName(digestOf(content)), content);
    return { mediaType: `${OCI}.${type}`, digest: digestOf(content), size: content.length };
  };
  const busybox = await readFile(await findBusybox());
  const plain = tar([{ path: "sleep", kind: "file", mode: 0o755, content: busybox }]);
  const layer = blob("layer.v1.tar+gzip", gzipSync(plain));
  const images = variants.map(({ architecture, config: fields }) => {
    const platform = { architecture, os: "linux" };
    const rootfs = { type: "layers", diff_ids: [digestOf(plain)] };
    const all = {
      ...platform,
      rootfs,
      history: [{}],
      config: { Cmd: ["/sleep", "99999"], ...fields },
    };
    const config = blob("config.v1+json", jsonBytes(all));
    const manifest = {
      schemaVersion: 2,
      mediaType: `${OCI}.manifest.v1+json`,
      config,
      layers: [layer],
    };
    return { config, descriptor: { ...blob("manifest.v1+json", jsonBytes(manifest)), platform } };
  });
  const manifests = images.map(({ descriptor }) => descriptor);
  const index = { schemaVersion: 2, mediaType: `${OCI}.index.v1+json`, manifests };
  const root = blob("index.v1+json", jsonBytes(index));
  const image = { name, root, config: images[0]?.config.digest ?? "", layers: [layer.digest] };
  for (const file of indexFiles(image)) add(file.name, Buffer.concat(file.parts() as Buffer[]));
  return tar(files);
}
