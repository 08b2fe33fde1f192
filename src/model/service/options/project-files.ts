import { MB } from "../../../base/units.ts";
import type { Mount } from "../../api/service-spec.ts";
import { givenName, isClusterImage } from "./cluster-image.ts";

/**
 * The files of a compose project reach the nodes as cluster images, one for each mounted path. A mount of
 * type `image` with such a source gives a container the files read-only. A volume is filled from the image
 * that its `FILES_LABEL` names (docs/design/project-files.md).
 */

/** A label of a volume mount: the image with the files for the volume. */
export const FILES_LABEL = "swarmd.files";

/** The place of the file or directory in its image. */
export const FILES_PATH = "/files";

/** The tags of the images that `swarmd compose` makes. No registry is asked for them. */
export const BUILD_TAG = "swarmd-build";
export const FILES_TAG = "swarmd-files";

/** Limits of one mounted path. Directories and links count as files. */
export const FILES_MAX_BYTES = 100 * MB;
export const FILES_MAX = 20_000;

/** Whether the name has one of these tags. */
export function isProjectImage(image: string): boolean {
  return [BUILD_TAG, FILES_TAG].some(tag => givenName(image).endsWith(`:${tag}`));
}

/**
 * Whether `swarmd compose` has built the image. An image that was only copied from the user's Docker has
 * the same tag, but its repository ends in a hash.
 */
export function isBuiltImage(image: string): boolean {
  const [repository = "", tag] = givenName(image).split(":");
  return tag === BUILD_TAG && !/-[0-9a-f]{6}$/.test(repository);
}

/**
 * An image's name for lists, without its digest. Services with the same build share the first service's
 * image. That would look like a mistake, so each service shows it under its own name.
 */
export function listedImage(image: string, service: string): string {
  const [name = ""] = image.split("@");
  const [repository = ""] = name.split(":");
  const isOfProject = repository.split("_")[0] === service.split("_")[0];
  return isBuiltImage(image) && isOfProject ? `${service}:${BUILD_TAG}` : name;
}

/** The image with the mount's files; null if it has no files of a project. */
export function filesOf({ Type, Source = "", VolumeOptions }: Mount): string | null {
  const image = Type === "image" ? Source : (VolumeOptions?.Labels?.[FILES_LABEL] ?? "");
  return isFilesImage(image) ? image : null;
}

export function isFilesImage(image: string): boolean {
  return isClusterImage(image) && isFilesName(givenName(image));
}

/** Whether a name without a digest is that of a path's image. */
export function isFilesName(name: string): boolean {
  return name.endsWith(`:${FILES_TAG}`) && !name.includes("@");
}

/**
 * If several services write to one volume, the user of the highest-ranking service owns its files. This
 * label of a mount lists the services that rank lower, one on each line.
 */
const OUTRANKS_LABEL = "swarmd.files.outranks";

type Labels = Readonly<Record<string, string>>;

export function outranksLabel(services: readonly string[]): Labels {
  return services.length === 0 ? {} : { [OUTRANKS_LABEL]: services.join("\n") };
}

/** Separates `OUTRANKS_LABEL` from a mount's other labels, which are the same for all mounts of a volume. */
export function splitRank({ [OUTRANKS_LABEL]: text, ...labels }: Labels = {}): {
  readonly labels: Labels;
  readonly outranks: readonly string[];
} {
  return { labels, outranks: text?.split("\n") ?? [] };
}
