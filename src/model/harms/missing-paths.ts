import type { ServiceSpec } from "../api/service-spec.ts";
import { givenName } from "../service/options/cluster-image.ts";
import { readService } from "../service/read-service.ts";
import type { Specs } from "./specs.ts";

/** A read-only path that the checkout lacks, so that services would get an empty directory. */
export interface MissingPath {
  readonly shown: string;
  readonly services: readonly string[];
  /** The name of the image that carries its files. */
  readonly image: string;
}

/** Those paths that have files now. A fresh clone lacks what git ignores, such as `./dist`. */
export function emptiedPaths(
  missing: readonly MissingPath[],
  { before, after }: Specs,
): readonly MissingPath[] {
  const changed = after.filter(spec => !before.includes(spec));
  const wanted = changed.flatMap(fileImagesOf);
  // The image of a path also contains the mount points below it. If those differ, a new image does not
  // prove that files are lost: the path may always have been missing.
  const replaced = before
    .filter(old => changed.some(({ Name }) => Name === old.Name))
    .flatMap(fileImagesOf)
    .filter(old =>
      wanted.some(
        ({ name, image, mountPoints }) =>
          name === old.name && image !== old.image && mountPoints === old.mountPoints,
      ),
    );
  return missing.filter(({ image }) => replaced.some(({ name }) => name === image));
}

/** The images that carry project files to a service, each with the targets of the mounts inside it. */
function fileImagesOf(
  spec: ServiceSpec,
): readonly Record<"name" | "image" | "mountPoints", string>[] {
  const { mounts } = readService(spec);
  return mounts
    .filter(({ Type }) => Type === "image")
    .map(({ Source: image = "", Target: outer }) => {
      const inner = mounts.flatMap(({ Target = "" }) =>
        Target.startsWith(`${outer}/`) ? Target.slice(outer?.length) : [],
      );
      return { name: givenName(image), image, mountPoints: inner.sort().join() };
    });
}
