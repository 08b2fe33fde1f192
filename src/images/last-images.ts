import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import * as json from "../model/api/decoders.ts";
import { isImageReference, taggedNameOf } from "../model/text/reference.ts";
import { ListFile } from "../system/files/list-file.ts";
import { mayHaveCopy } from "./core/registry-copies.ts";

/** Maximum number of removed services that are remembered. */
const REMEMBERED_MAX = 1_000;

export interface LastImage extends json.Decoded<typeof decodeLastImage> {}
const decodeLastImage = json.object({
  service: json.text(),
  image: json.required(json.where(json.text(), isImageReference)),
});

/**
 * Remembers each service's last image, even after the service's removal. The Engine pulls by digest and
 * keeps no tag, so only this list knows which local image a tag last meant.
 */
export class LastImages {
  /** The last change first. */
  readonly #file: ListFile<LastImage>;

  constructor(path: string, logger: Logger) {
    this.#file = new ListFile(path, decodeLastImage, error =>
      logger.warn("cannot keep the list of deployed images", { error: errorMessage(error) }),
    );
  }

  async record(present: readonly LastImage[]): Promise<void> {
    const known = new Map((await this.#file.read()).map(image => [image.service, image.image]));
    const changed = present.filter(({ service, image }) => known.get(service) !== image);
    if (changed.length === 0) return;
    const names = new Set(changed.map(({ service }) => service));
    await this.#file.change(all =>
      [...changed, ...all.filter(image => !names.has(image.service))].slice(
        0,
        present.length + REMEMBERED_MAX,
      ),
    );
  }

  /** The remembered registry images, with their digests, that this name has referred to. */
  async named(name: string): Promise<readonly LastImage[]> {
    const isMeant = (image: string): boolean =>
      name.includes("@")
        ? image === name
        : taggedNameOf(image.replace(/@.*/, "")) === taggedNameOf(name);
    return (await this.#file.read()).filter(({ image }) => mayHaveCopy(image) && isMeant(image));
  }
}
