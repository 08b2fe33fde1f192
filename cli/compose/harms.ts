import { resolve } from "node:path";
import { type Harm, type HarmKind, harmsText } from "../../src/model/answers/harm.ts";
import { type FileKind, filesToRecord } from "../../src/model/harms/inputs.ts";
import { harmsOfFiles } from "../../src/model/harms/table.ts";
import type { ReleaseFiles } from "../../src/model/state/release-rows.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { relativePath } from "../compose-file/core/paths.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { pathInRepository } from "../releases/provenance.ts";
import type { Project } from "./core/project.ts";
import type { ProjectFlags } from "./open.ts";

/** The command's side of the table of harmful changes (src/model/harms/table.ts). */

export interface ConsentFlags {
  readonly dryRun?: boolean;
  readonly takeOver?: boolean;
  readonly yes?: boolean;
}

export function refuseHarms(harms: readonly Harm[]): void {
  if (harms.length > 0) throw new CliError(harmsText(harms));
}

/** Throws unless a flag or an answer consents to each harm. Returns the consents for the leader. */
export async function consentTo(
  context: CliContext,
  harms: readonly Harm[],
  flags: ConsentFlags,
): Promise<readonly HarmKind[]> {
  const open = harms.filter(({ flag }) => flag === undefined || flags[flag] !== true);
  // A user who gives --yes expects no question, but has not consented to more than its own rows.
  const mayAsk = context.streams.stdin.isTTY === true && !flags.dryRun && !flags.yes;
  if (!mayAsk || open.some(({ question }) => question === undefined)) refuseHarms(open);
  for (const { message, question = "" } of open) {
    context.warn(message);
    await confirm(context, question);
  }
  return harms.map(({ kind }) => kind);
}

const FLAG_OF = { compose: "-f", env: "--env-file" };

/** Compares the project's files with those that the current release has `recorded`. */
export function compareFiles(
  project: Project,
  { words: [before, after] = [[], []] }: ProjectFlags,
  recorded: ReleaseFiles | undefined,
): { readonly harms: readonly Harm[]; readonly files: ReleaseFiles } {
  const { name: stack, directory } = project;
  // `compose.yaml` and `deploy/compose.yaml` have the same name in their projects' directories.
  const chosen = { ...project.chosen, directory: pathInRepository(directory) };
  const reading = { ...project, chosen };
  const show = (files: ReleaseFiles, kinds: readonly FileKind[]) => {
    const [here, there] = [chosen.directory, files.directory];
    const start = here && there ? resolve(directory, relativePath(here, there)) : directory;
    const pathsOf = (kind: FileKind): readonly string[] =>
      files[kind].map(name =>
        name.startsWith("/") ? name : relativePath(process.cwd(), resolve(start, name)),
      );
    const flags = kinds.flatMap(kind =>
      (files[kind].length > 0 ? pathsOf(kind) : ["/dev/null"]).flatMap(path => [
        FLAG_OF[kind],
        path,
      ]),
    );
    return {
      names: kinds.map(kind => pathsOf(kind).join(", ") || "no env file").join(" and "),
      command: ["swarmd", ...[...before, ...flags].map(shellWord), ...after].join(" "),
    };
  };
  const harms = harmsOfFiles({ stack, reading, recorded, show });
  return { harms, files: filesToRecord(reading, recorded) };
}
