import { refusal } from "../../api/validate-errors.ts";
import { isInside } from "../../text/clean-path.ts";
import {
  type CheckedService,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  type ServiceOption,
} from "./option.ts";

export const ASSETS_LABEL = "swarmd.assets";

const DIRECTORIES_MAX = 20;
const PATH_LENGTH_MAX = 1_000;
/** An absolute path other than the root, without the parts `.` and `..`. */
const PATH = /^(\/(?!\.\.?(\/|$))[^/\p{Cc}]+)+$/u;

/** Reads paths with commas between them. Null for other texts. */
function parseDirectories(text: string): readonly string[] | null {
  const paths = text.split(",").map(entry => entry.trim().replace(/\/$/, ""));
  const isValid = (path: string): boolean => path.length <= PATH_LENGTH_MAX && PATH.test(path);
  return paths.length <= DIRECTORIES_MAX && paths.every(isValid) ? paths : null;
}

function directoriesOf({ labels, isJob }: Pick<CheckedService, "labels" | "isJob">) {
  const text = labels[ASSETS_LABEL];
  // A job serves no pages, but may share the labels of a service that does.
  return text === undefined || isJob ? [] : (parseDirectories(text) ?? []);
}

function refuse(service: CheckedService): void {
  const directories = directoriesOf(service);
  if (directories.length > 0 && service.container.ReadOnly)
    throw refusal(`label ${ASSETS_LABEL} cannot add files to a read-only container`);
  for (const [i, directory] of directories.entries()) {
    const outer = directories.find((other, j) => i !== j && isInside(other, directory));
    if (outer !== undefined)
      throw refusal(`label ${ASSETS_LABEL} lists ${directory}, which ${outer} includes already`);
    const mount = service.mounts.find(({ Target }) => Target && isInside(Target, directory));
    if (mount === undefined) continue;
    throw refusal(
      `label ${ASSETS_LABEL} lists ${directory}, but the mount at ${mount.Target} hides the image's files ` +
        "there, and swarmd adds none to a mount: remove the mount, or the directory from the label",
    );
  }
}

/** The directories in which a new container also gets the files of earlier images (earlier-images.ts). */
export const ASSETS: ServiceOption<readonly string[]> = {
  ...OPTION_DEFAULTS,
  // The files come only from earlier images of the service that its users may read.
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: ASSETS_LABEL,
      allowed: `up to ${DIRECTORIES_MAX} comma-separated directories of the image, such as /app/.next/static`,
      effect:
        "A new container also gets the files that it lacks there from the images of the last three " +
        "releases, so that open pages still load their scripts.",
      accepts: value => parseDirectories(value) !== null,
    },
  ],
  read: (_labels, service) => directoriesOf(service),
  refuse,
  novelty: {
    name: "assets of earlier releases",
    version: "0.9",
    isUsed: directories => directories.length > 0,
  },
};
