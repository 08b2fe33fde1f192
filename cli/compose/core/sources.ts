import type { PlatformSpec } from "../../../src/model/api/service-spec.ts";

/** The images and files that a project needs, and what becomes of them in the cluster. */

/** The `build` of a service. Local paths are absolute. */
export interface Build {
  /** A directory or a URL. */
  readonly context: string;
  /** The flags of `docker build` that the file asks for, without those for tag and platform. */
  readonly flags: readonly string[];
  /** The text of `dockerfile_inline`. */
  readonly dockerfile?: string;
  /** Variables that the flags name, such as those of build arguments and secrets. */
  readonly environment: Readonly<Record<string, string>>;
  /** Names for the result in the builder's Docker, because other builds may start from it. */
  readonly tags: readonly string[];
}

/** An image of one or more services. */
export interface ImageSource {
  /** As in the file, or `builtName`. */
  readonly name: string;
  /** Full names of the services that run it. */
  readonly services: readonly string[];
  readonly build?: Build;
  /** `os/architecture`. Absent: that of the hosts. */
  readonly platform?: string;
  /** When to ask the registry. `missing`: unless a service runs an image of this name already. */
  readonly pull: "always" | "missing" | "never";
}

/** A file or directory of this machine that services mount. */
export interface FileSource {
  /** `filesName` */
  readonly name: string;
  /** Absolute. If nothing is there, an empty directory is sent. */
  readonly path: string;
  /** As users write it: `./config/settings.json`. */
  readonly shown: string;
  /** Relative paths below it that other mounts cover. Only an empty file or directory is sent for each. */
  readonly covered: readonly string[];
  /** Absent if the files are mounted read-only. */
  readonly fills?: VolumeFill;
}

/** A volume that follows the project. It gets no databases. */
export interface VolumeFill {
  readonly volume: string;
  /** The relative paths that are data. */
  readonly data: readonly string[];
  /** As in `FillTarget`. */
  readonly ignored?: readonly string[] | undefined;
  readonly code?: readonly string[] | undefined;
  /** The images that services have for it now. */
  readonly deployed: readonly string[];
  /** The volume has a single file, and an empty one is sent in place of this machine's. */
  readonly isBlank?: true;
}

export interface Sources {
  /** An image comes after those from which it is built. */
  readonly images: readonly ImageSource[];
  readonly files: readonly FileSource[];
}

/** An image that the hosts can get. */
export interface ReadyImage {
  /** With its digest, if that is known. */
  readonly image: string;
  readonly platforms: readonly PlatformSpec[];
  /** The paths of its VOLUME instructions. */
  readonly volumes: readonly string[];
  /** As in `ImageVolumes`. */
  readonly isTool?: boolean;
  /** For the mounts of files that fill a volume (`traitLabels`). */
  readonly labels?: Readonly<Record<string, string>>;
}

/** By the names of the sources, both of images and of files. */
export type ReadyImages = ReadonlyMap<string, ReadyImage>;

/**
 * What a path is looked at for: read-only files, a new volume, one that follows the project, or a
 * comparison with a volume of data.
 */
export type Purpose = "read" | "new" | "follow" | "compare";

/** What git says about a directory that is looked at for a volume. Paths are relative to it. */
export interface GitFacts {
  /** The outermost folders in which git ignores all files. Absent if git knows nothing of the project. */
  readonly ignoredFolders?: readonly string[];
  /** The files that it ignores one by one. */
  readonly ignoredFiles?: readonly string[];
  /** It has a usual name of build output, or lies in an ignored directory with such a name. */
  readonly isBuildOutput?: true;
  /** The files that git does not track, each with a function that returns its hash. */
  readonly untracked?: ReadonlyMap<string, () => string>;
  /** Why git has not answered, although there is a repository. */
  readonly gitFailure?: string;
}

/** What a path of this machine is. `access` is an `accessText`. */
export type PathFacts =
  | ({
      readonly is: "missing" | "empty directory" | "directory";
      readonly access?: string;
      /** Of its owner on this machine, if all its content is covered. */
      readonly uid?: number;
    } & GitFacts)
  | { readonly is: "file"; readonly bytes: number; readonly isDatabase?: true }
  /** It cannot be sent, for example because it has a database or is too large. */
  | { readonly is: "local data"; readonly why: string };
