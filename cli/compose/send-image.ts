import { createReadStream, createWriteStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { extract } from "tar-stream";
import { knownLayers } from "../../src/images/archive-index.ts";
import { ArchiveFilter } from "../../src/images/core/archive-filter.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { sendArchive, withSaved } from "../image-push.ts";
import type { LocalImage } from "../local-docker.ts";

const READ_BYTES = 1024 * 1024;

/** The image that services run by a name, as the manager has it. */
export interface UsedImage {
  readonly Image: string;
  readonly Layers: readonly string[];
}

/** Sends an image of the user's Docker, without the first layers that it shares with `base`. */
export async function sendImage(
  context: CliContext,
  name: string,
  { env, found }: LocalImage,
  base: UsedImage | undefined,
): Promise<void> {
  const layers = found.RootFS.Layers ?? [];
  const other = layers.findIndex((layer, i) => layer !== base?.Layers[i]);
  const skip = other < 0 ? layers.length : other;
  if (base !== undefined && skip > 0) {
    try {
      return await withSavedFile(name, env, context.interrupt, async file => {
        const known = knownLayers(layers, skip);
        const paths = await layerFilesOf(file);
        const leftOut = paths.filter((_path, i) => known.includes(layers[i] ?? ""));
        const archive = Readable.from(without(file, leftOut));
        await sendArchive(context, name, archive, { base: base.Image, skip }).finally(() =>
          archive.destroy(),
        );
      });
    } catch (error) {
      context.interrupt.throwIfAborted();
      context.warn(
        `sending all layers of ${name}, because the new ones alone failed: ${faultText(error)}`,
      );
    }
  }
  await withSaved(name, env, archive => sendArchive(context, name, archive));
}

/** Only the end of an archive tells which of its files are which layers, so it is stored first. */
async function withSavedFile(
  name: string,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
  use: (file: string) => Promise<void>,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-image-"));
  try {
    const file = join(dir, "image.tar");
    await withSaved(name, env, archive => pipeline(archive, createWriteStream(file), { signal }));
    await use(file);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

async function* without(file: string, names: readonly string[]): AsyncGenerator<Buffer, void> {
  const filter = new ArchiveFilter(name => names.includes(name));
  for await (const bytes of createReadStream(file, { highWaterMark: READ_BYTES }))
    yield* filter.pass(bytes);
}

async function layerFilesOf(file: string): Promise<readonly string[]> {
  const parts: Buffer[] = [];
  const entries = extract().on("entry", ({ name }, content, next) => {
    if (name === "manifest.json") content.on("data", part => parts.push(part));
    content.on("end", next).resume();
  });
  await pipeline(createReadStream(file, { highWaterMark: READ_BYTES }), entries);
  const [image]: readonly { readonly Layers: readonly string[] }[] = JSON.parse(
    String(Buffer.concat(parts)) || "[]",
  );
  if (image === undefined) throw new CliError("docker has saved no manifest.json");
  return image.Layers;
}
