import type { DockerSettings } from "./docker-settings.ts";
import { filesOf } from "./options/project-files.ts";

/** The image of a service, and those whose files it mounts. A node pulls all with the same credentials. */
export function imagesOf({ image, mounts }: Pick<DockerSettings, "image" | "mounts">): string[] {
  const mounted = mounts.map(
    mount => (mount.Type === "image" ? mount.Source : filesOf(mount)) ?? "",
  );
  return [image, ...mounted].filter(name => name !== "");
}
