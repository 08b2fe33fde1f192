import type { PathState } from "../../../src/model/node/path-volumes.ts";
import {
  hasAlwaysFollowed,
  isInAny,
  namedPaths,
} from "../../../src/model/project-files/fill-plan.ts";
import { shownBelow } from "../../../src/model/project-files/path-mounts.ts";
import { cleanPath } from "../../../src/model/text/clean-path.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import { differingFiles, type IgnoredContent } from "./ignored-folders.ts";
import {
  factsOf,
  isOccupied,
  isSurelyOccupied,
  isWritten,
  type KnownVolume,
  labelledPath,
  type PathMemory,
  statesBelow,
} from "./path-memory.ts";
import type { ProjectPath } from "./project-paths.ts";
import type { ReadyImages } from "./sources.ts";
import type { WithheldFiles } from "./withheld-files.ts";

/** Finds the files that services would not see, so that no deployment leaves them out in silence. */

/** An ignored file, or an ignored directory with files, that its volume does not get. */
interface Unsent {
  readonly shown: string;
  readonly volume: string;
  readonly files: readonly string[];
  /** Those of the files of which the volume has got an earlier version. */
  readonly edited: readonly string[];
  /** Null if nothing shows that it is data. */
  readonly why: string | null;
}

/** The volumes whose content `checkUnsent` needs. */
export function volumesToCompare(
  paths: readonly ProjectPath[],
  ready: ReadyImages,
): readonly string[] {
  const hasIgnored = (path: ProjectPath): boolean =>
    Boolean(
      path.ignored?.folders.length || (path.ignored?.files.length && !isDeployed(path, ready)),
    );
  return paths.filter(hasIgnored).flatMap(({ volume }) => volume ?? []);
}

/** Whether the services have these very files already. */
function isDeployed({ source }: ProjectPath, ready: ReadyImages): boolean {
  return source?.fills?.deployed.includes(ready.get(source.name)?.image ?? "") === true;
}

/** Throws if only the user can tell whether an ignored path is data or code. */
export function checkUnsent(
  paths: readonly ProjectPath[],
  { volumes }: PathMemory,
  ready: ReadyImages,
): { readonly warnings: readonly string[]; readonly withheld: readonly WithheldFiles[] } {
  const unsent = paths.flatMap(path => {
    // A subfolder that follows shares the source of its volume.
    if (path.source !== null && paths.find(other => other.source === path.source) !== path)
      return [];
    refuseWithoutGit(path, ready);
    const [{ ignored }, volume] = [path, volumes.get(path.volume ?? "")];
    if (ignored === undefined || volume?.view === undefined) return [];
    return [
      ...(isDeployed(path, ready) ? [] : newPaths(path, ignored, volume)),
      ...ignored.folders.flatMap(folder => unsentIn(folder, path, ignored, volume) ?? []),
    ];
  });
  refuseUndecided(unsent.filter(({ why }) => why === null));
  const warnings = [
    ...unsent
      .filter(({ edited }) => edited.length === 0)
      .map(({ shown, files, why }) => `${shown}: not sent: ${namedPaths(files)}. ${why}`),
    ...paths.flatMap(({ shown, unreadable }) =>
      unreadable === undefined
        ? []
        : `${shown}: not sent, because ${unreadable}. If it is data, list it in x-swarmd.data`,
    ),
    ...coveredFiles(paths, volumes),
  ];
  const withheld = unsent.flatMap(({ shown, volume, edited }): WithheldFiles | [] =>
    edited.length === 0 ? [] : { shown, volume, files: edited, reason: "data" },
  );
  return { warnings, withheld };
}

/** The ignored files and directories that are new to a volume which has had its first deployment. */
function newPaths(
  path: ProjectPath,
  ignored: IgnoredContent,
  volume: KnownVolume,
): readonly Unsent[] {
  const content = volume.view?.content ?? [];
  if (factsOf(volume)?.holds !== "files" || path.source === null) return [];
  if (!content.some(({ sent }) => sent !== undefined)) return [];
  const present = new Set(content.map(state => state.path));
  const added = [
    ...ignored.files.filter(file => !present.has(file)),
    ...ignored.folders.filter(folder => statesBelow(volume, folder)?.length === 0),
  ];
  const { shown: top, fills } = path.source;
  const found = { volume: fills?.volume ?? "", files: [], edited: [], why: null };
  return added.map(inner => ({ ...found, shown: shownBelow(top, inner) }));
}

function unsentIn(
  folder: string,
  path: ProjectPath,
  ignored: IgnoredContent,
  volume: KnownVolume,
): Unsent | null {
  const shown = shownBelow(path.source?.shown ?? path.shown, folder);
  const isDataPart = path.subpath !== "" && path.source === null;
  const following = path.source?.fills?.code ?? [];
  const states = isDataPart ? null : statesBelow(volume, folder);
  const differing = differingFiles(ignored, [folder], states ?? []).filter(
    file => !isInAny(following, file),
  );
  if (differing.length === 0) return null;
  const sent = new Set(states?.flatMap(state => (state.sent ? state.path : [])));
  const inFolder = (file: string): string => (folder === "" ? file : file.slice(folder.length + 1));
  const [files, edited] = [
    differing.map(inFolder),
    // Nobody edits a log to deploy it.
    differing.filter(file => sent.has(file) && !file.endsWith(".log")).map(inFolder),
  ];
  const found = (why: string | null): Unsent => ({
    shown,
    volume: path.volume ?? "",
    files,
    edited,
    why,
  });
  if (isDataPart)
    return found(`It is data in volume ${path.volume}. To confirm that, list it in x-swarmd.data`);
  const advice =
    "To confirm that, list it in x-swarmd.data. To send the files once, use swarmd compose cp. " +
    "If they are code, list their directory in x-swarmd.code";
  const holds = factsOf(volume)?.holds;
  if (states === null || holds === undefined)
    return found(
      `It cannot be compared with its volume, and counts as data if it exists there. ${advice}`,
    );
  const others = [...ignored.code, ...(path.source?.fills?.data ?? [])];
  const own = states.filter(state => !isInAny(others, state.path));
  if (holds === "files" && (states.length === 0 || hasAlwaysFollowed(untrackedOf(own))))
    return null;
  const isData = own.some(isWritten) || (holds === "data" && states.length === 0);
  return found(isData ? `It is data, because it has files of containers. ${advice}` : null);
}

function untrackedOf(states: readonly PathState[]): readonly NonNullable<PathState["sent"]>[] {
  return states.flatMap(({ sent }) => (sent === undefined || sent.isTracked ? [] : sent));
}

function refuseUndecided(undecided: readonly Unsent[]): void {
  if (undecided.length === 0) return;
  const list = undecided.map(({ shown }) => JSON.stringify(shown)).join(", ");
  const lines = [
    "git ignores these paths, and their files differ from the deployed ones:",
    ...undecided.map(({ shown, files }) => `  ${shown}: ${namedPaths(files) || "new"}`),
    "Nothing was changed. Say in the compose file what each of them is:",
    `  code, which each deployment sends:          x-swarmd: {code: [${list}]}`,
    `  data or local, which no deployment touches: x-swarmd: {data: [${list}]}`,
  ];
  throw composeError(lines.join("\n"));
}

/** Files that are deployed already need no answer. */
function refuseWithoutGit(path: ProjectPath, ready: ReadyImages): void {
  const { shown, source, gitFailure } = path;
  if (gitFailure === undefined || source === null || isDeployed(path, ready)) return;
  throw composeError(
    `cannot tell code from data in ${shown}, because git has failed: ${gitFailure}\n` +
      "Nothing was changed. Make git work in this directory, or list the path in x-swarmd.code " +
      "and its directories with data in x-swarmd.data",
  );
}

/** After a rollback or a `run`, both the volume of a path and the one above it may have files for it. */
function coveredFiles(
  paths: readonly ProjectPath[],
  volumes: PathMemory["volumes"],
): readonly string[] {
  const homes = paths.filter(({ volume, subpath }) => volume !== null && subpath === "");
  return [...volumes].flatMap(([name, outer]) => {
    const above = labelledPath(outer);
    const isCovering = ({ shown, deployed }: ProjectPath): boolean => {
      const subpath = outer.view?.occupied?.find(
        relative => cleanPath(`${above}/${relative}`) === cleanPath(shown),
      );
      const hasFiles = deployed.length > 0 ? isSurelyOccupied : isOccupied;
      return subpath !== undefined && hasFiles(outer, subpath);
    };
    return homes
      .filter(isCovering)
      .map(
        ({ shown }) =>
          `the volume of ${shown} covers files that containers have written there through ${above}. ` +
          `To get them: swarmd volume export ${name}`,
      );
  });
}
