import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { isAtOrBelow, namedPaths } from "../../../src/model/project-files/fill-plan.ts";
import { shownBelow } from "../../../src/model/project-files/path-mounts.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { unscoped } from "../../../src/model/state/stack-names.ts";
import { composeCommand } from "../../../src/model/text/compose-commands.ts";
import { shellWord } from "../../../src/model/text/shell-words.ts";

/** The edited files that a deployment would not send, although it has sent an earlier version. */

/** More files than this are named by their directory. */
const LISTED_MAX = 3;

export interface WithheldFiles {
  /** The mounted path or the ignored directory, as users write it. */
  readonly shown: string;
  /** Relative to it. A mounted file is the empty path. */
  readonly files: readonly string[];
  /** `data`: containers write to the directory. `conflict`: a container has changed these very files. */
  readonly reason: "data" | "conflict";
  readonly volume: string;
}

interface Deployed {
  readonly stack: string;
  readonly specs: readonly ServiceSpec[];
}

function withheldPaths({ shown, files }: WithheldFiles): readonly string[] {
  return files.map(file => shownBelow(shown, file));
}

/** Only the user knows which version is right, so this shows how to take either. */
export function withheldText(all: readonly WithheldFiles[], deployed: Deployed): string {
  const isDown = deployed.specs.length === 0;
  return [
    ...all.flatMap(withheld =>
      withheld.reason === "data" ? dataLines(withheld) : conflictLines(withheld, deployed),
    ),
    "Nothing was changed. Choose a version, and then repeat this command",
    ...(isDown
      ? [`To start the project as it was: ${composeCommand(deployed.stack, "rollback")}`]
      : []),
  ].join("\n");
}

function setting(key: "code" | "data", paths: readonly string[]): string {
  return `x-swarmd: {${key}: [${paths.map(path => JSON.stringify(path)).join(", ")}]}`;
}

function dataLines(withheld: WithheldFiles): readonly string[] {
  const [{ shown }, paths] = [withheld, withheldPaths(withheld)];
  return [
    `${namedPaths(paths)} ${paths.length === 1 ? "has" : "have"} changed in the project. ` +
      `But ${shown} counts as data, because git ignores it and containers write to it.`,
    `  To deploy your version:  ${setting("code", paths.length > LISTED_MAX ? [shown] : paths)}`,
    `  To keep the cluster's:   ${setting("data", [shown])}`,
  ];
}

function conflictLines(withheld: WithheldFiles, deployed: Deployed): readonly string[] {
  const { shown, files, volume } = withheld;
  const lines = files.slice(0, LISTED_MAX).flatMap(file => {
    const [path, place] = [shownBelow(shown, file), placeOf(volume, file, deployed)];
    const copy = (words: readonly string[]): string =>
      composeCommand(deployed.stack, ["cp", ...words.map(shellWord)].join(" "));
    return [
      `${path} has changed in the project, and a container has changed or deleted it too.`,
      ...(place === null
        ? []
        : [
            `  To deploy your version:  ${copy(["-a", path, place])}`,
            `  To take the cluster's:   ${copy([place, path])}`,
          ]),
      `  To never send it again:  ${setting("data", [path])}`,
    ];
  });
  const more = withheldPaths(withheld).slice(LISTED_MAX);
  return more.length === 0 ? lines : [...lines, `The same holds for ${namedPaths(more)}.`];
}

/** Such as `web:/app/config.ini`. Null if no deployed service can write to the file. */
export function placeOf(volume: string, file: string, { stack, specs }: Deployed): string | null {
  const places = specs
    .map(spec => readService(spec))
    .filter(({ isJob }) => !isJob)
    .flatMap(({ name, mounts }) =>
      mounts.flatMap(({ Source, Target = "", ReadOnly, VolumeOptions: { Subpath = "" } = {} }) => {
        if (Source !== volume || ReadOnly || !isAtOrBelow(Subpath, file)) return [];
        const inner = file.slice(Subpath.length).replace(/^\//, "");
        return `${unscoped(stack, name)}:${shownBelow(Target, inner)}`;
      }),
    );
  return places[0] ?? null;
}
