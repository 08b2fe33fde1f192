import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import * as json from "../model/api/decoders.ts";
import { givenName, nameOnNode } from "../model/service/options/cluster-image.ts";
import { isImageReference, taggedNameOf } from "../model/text/reference.ts";
import { ListFile } from "../system/files/list-file.ts";
import type { ImageAnswer } from "./content.ts";

/** A tag as the Engine lists it, and the id of its image. */
export interface Tag {
  readonly name: string;
  readonly id: string;
}

/** A `Tag` that a push has brought. */
interface Pushed extends json.Decoded<typeof decodePushed> {}
const decodePushed = json.object({
  name: json.required(json.where(json.text(), isImageReference)),
  id: json.text(),
  /** swarmd's own name for the image. Empty until a service has used it since the push. */
  ownName: json.text(),
});

type Listed = readonly Pick<ImageAnswer, "Id" | "RepoTags">[];

/**
 * Remembers the tags that pushes have brought to this Engine. A *push* uploads an image from a user's
 * computer to the cluster, under the user's tag, such as `app:2`. When a service uses the image, swarmd
 * adds a tag of its own, and later removes both together. It never removes any other tag of a user. A
 * pushed tag that no service has used yet is kept, because its release may come days later.
 */
export class PushedTags {
  readonly #file: ListFile<Pushed>;

  constructor(path: string, logger: Logger) {
    this.#file = new ListFile(path, decodePushed, error =>
      logger.warn("cannot keep the list of pushed images", { error: errorMessage(error) }),
    );
  }

  /**
   * Records the tags that a push has loaded. Tags that the image already had, as on its build host, are
   * the user's and are left out. `before` are the Engine's images when the push began.
   */
  async record(loaded: readonly Tag[], before: Listed): Promise<void> {
    const ids = new Map(
      before.flatMap(({ Id, RepoTags }) => (RepoTags ?? []).map(tag => [tag, Id])),
    );
    const existed = ({ name, id }: Tag): boolean => ids.get(name) === id;
    await this.#file.change(known => {
      // A tag that existed still counts if an earlier push has brought it.
      const brought = loaded.filter(
        tag => !existed(tag) || known.some(pushed => isSame(pushed, tag)),
      );
      const others = known.filter(pushed => !loaded.some(({ name }) => name === pushed.name));
      return [...others, ...brought.map(tag => ({ ...tag, ownName: "" }))];
    });
  }

  /** The ids of the images that earlier pushes have brought under these tags. */
  async replacedBy(loaded: readonly Tag[]): Promise<readonly string[]> {
    const isReplaced = (tag: Tag): boolean =>
      loaded.some(({ name, id }) => name === tag.name && id !== tag.id);
    return (await this.#file.read()).filter(isReplaced).map(({ id }) => id);
  }

  /** Records that a service uses this image of the cluster, whose local id is `id`. */
  async markUsed(image: string, id: string): Promise<void> {
    const isNew = (pushed: Pushed): boolean =>
      pushed.id === id &&
      pushed.ownName === "" &&
      taggedNameOf(pushed.name) === taggedNameOf(givenName(image));
    const ownName = taggedNameOf(nameOnNode(image));
    if (!(await this.#file.read()).some(isNew)) return;
    await this.#file.change(known =>
      known.map(pushed => (isNew(pushed) ? { ...pushed, ownName } : pushed)),
    );
  }

  /**
   * The pushed tags to remove together with `name`, swarmd's own tag of an image. The caller must check
   * that they still point to that image.
   */
  async goingWith(name: string): Promise<readonly Tag[]> {
    return (await this.#file.read()).filter(({ ownName }) => ownName === taggedNameOf(name));
  }

  /** Forgets the tags that were removed, or have moved to another image. */
  async forgetGone(list: () => Promise<Listed>): Promise<void> {
    // Read the file before listing the images. Otherwise a tag that is pushed in between would seem gone.
    const known = await this.#file.read();
    if (known.length === 0) return;
    const tags = new Map((await list()).map(({ Id, RepoTags }) => [Id, RepoTags]));
    const gone = new Set(known.filter(({ name, id }) => !tags.get(id)?.includes(name)));
    if (gone.size > 0) await this.#file.change(now => now.filter(pushed => !gone.has(pushed)));
  }
}

function isSame(a: Tag, b: Tag): boolean {
  return a.name === b.name && a.id === b.id;
}
