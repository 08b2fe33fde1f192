import { createReadStream } from "node:fs";
import { MIB } from "../../../base/units.ts";
import type { FileImages } from "../../../images/file-images.ts";
import { tarEntries } from "../../../images/tar-entries.ts";
import type { ImageReader } from "./image-reader.ts";

type Reader = Pick<ImageReader, "open" | "has">;

/** Reads the image of a path from the file of its layer, which has nothing else. Or else, from the Engine. */
export function layerReader(files: Pick<FileImages, "find">, engine: Reader): Reader {
  return {
    has: async (name, signal) =>
      (await files.find(name, signal)) !== null || engine.has(name, signal),
    async open(name, signal, use) {
      const found = await files.find(name, signal);
      if (found === null) return engine.open(name, signal, use);
      return use(() =>
        tarEntries(createReadStream(found.layerFile, { signal, highWaterMark: MIB })),
      );
    },
  };
}
