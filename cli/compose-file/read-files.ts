import { resolve } from "node:path";
import { isSwarmError } from "../../src/base/errors.ts";
import { decodeText } from "../../src/base/text.ts";
import type { Dict } from "./core/dict.ts";
import { composeError } from "./core/errors.ts";
import type { Locate } from "./core/faults.ts";
import { readBytes } from "./read-bytes.ts";
import { readYaml } from "./yaml-read.ts";

/** Reads the files of the command line. */
export interface ReadDeps {
  readonly cwd: string;
  /** Standard input, for the path "-". */
  input(): Promise<Uint8Array>;
  warn(line: string): void;
}

export interface TextFile {
  /** The name for errors. */
  readonly name: string;
  readonly text: string;
}

export async function readTexts(
  paths: readonly string[],
  deps: ReadDeps,
): Promise<readonly TextFile[]> {
  const files: TextFile[] = [];
  for (const file of paths) {
    const name = file === "-" ? "standard input" : file;
    const bytes = file === "-" ? await deps.input() : readBytes(resolve(deps.cwd, file), file);
    files.push({ name, text: decodeText(bytes, name, { utf16: true }) });
  }
  return files;
}

/** A file, and where its values are. */
export interface ReadFile {
  readonly dict: Dict;
  readonly locate: Locate;
}

/** Throws invalid_argument with docker's error for the first file that is not YAML. */
export function readYamlFiles(texts: readonly TextFile[], deps: ReadDeps): readonly ReadFile[] {
  return texts.map(text => (texts.length === 1 ? parse : readYamlFile)(text, deps));
}

/** Its errors have the name of the file. */
export function readYamlFile(text: TextFile, deps: ReadDeps): ReadFile {
  try {
    return parse(text, deps);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw composeError(`${text.name}: ${error.message}`);
  }
}

function parse({ name, text }: TextFile, deps: ReadDeps): ReadFile {
  const { dict, lineOf, unread } = readYaml(text);
  if (unread !== null) {
    deps.warn(`${name}: line ${unread}: ignoring a second document. Use a file for each`);
  }
  const locate: Locate = path => {
    const line = lineOf(path);
    return line === null ? null : { file: name, line };
  };
  return { dict, locate };
}

/** Characters that look like a space, but separate no words in YAML. */
const ODD_SPACE = /[\u00a0\u2007\u202f\u3000]/;

/** Names an invisible character, which may be the cause of a fault. Null if there is none. */
function invisibleIn({ name, text }: TextFile): string | null {
  const line = text.split(/\r\n?|\n/).findIndex(content => ODD_SPACE.test(content)) + 1;
  if (line === 0) return null;
  return `${name}: line ${line} has a no-break space. Replace it with a normal space`;
}

/** If the work fails, its error also names the invisible characters of the files. */
export function withHints<T>(work: () => T, texts: { values(): Iterable<TextFile> }): T {
  try {
    return work();
  } catch (error) {
    const hints = [...texts.values()].map(invisibleIn).filter(hint => hint !== null);
    if (hints.length === 0 || !isSwarmError(error)) throw error;
    throw composeError([error.message, ...hints].join("\n"));
  }
}
