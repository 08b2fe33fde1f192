import { isImageReference, taggedNameOf } from "../../../src/model/text/reference.ts";
import type { Build } from "./sources.ts";

/** The image on which a build has put its layers. It is a guess: a wrong one only costs time. */
export interface BaseImage {
  /** With its digest, if the Dockerfile or the builder has named it. */
  readonly name: string;
  /** The build has added at most this many layers. */
  readonly addedLayers: number;
}

const COMMENT = /^\s*#.*\n/gm;
const HERE_DOCUMENT = /<<-?["']?(\w+)["']?.*\n(?:.*\n)*?\s*\1$/gm;
const ARG = /^ARG\s+(\w+)(?:=["']?([^"'\s]*))?/i;
const FROM = /^FROM\s+(?:--\S+\s+)*(\S+)(?:\s+AS\s+(\S+))?$/i;
const ADDS_LAYER = /^(?:RUN|COPY|ADD|WORKDIR)\s/i;
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?::-([^}]*))?\})/g;

/** The image with its digest, if this line of BuildKit's output begins a stage. */
export function pinnedBaseIn(line: string): string | null {
  const [, image = ""] = /^#\d+ \[.*\] FROM (\S+@sha256:\w+)$/.exec(line) ?? [];
  return isImageReference(image) ? image : null;
}

/**
 * Null if the build starts from no image, or from an unknown one.
 *
 * @param pinned - the results of `pinnedBaseIn`.
 */
export function baseImageOf(
  dockerfile: string,
  build: Build,
  pinned: readonly string[],
): BaseImage | null {
  const base = targetOf(dockerfile, build);
  if (base === undefined || base.name === "scratch" || !isImageReference(base.name)) return null;
  if (base.name.includes("@")) return base;
  const name = pinned.find(image => taggedNameOf(image) === taggedNameOf(base.name));
  return { ...base, name: name ?? base.name };
}

function targetOf(dockerfile: string, { flags, environment }: Build): BaseImage | undefined {
  const text = dockerfile
    .replaceAll("\r", "")
    .replace(COMMENT, "")
    .replace(/\\[ \t]*\n/g, " ")
    .replace(HERE_DOCUMENT, "");
  const values = new Map<string, string>();
  const expand = (word: string): string =>
    word.replace(VARIABLE, (_, bare, braced, other = "") => values.get(bare ?? braced) || other);
  const stages = new Map<string, BaseImage>();
  let stage: { name: string; addedLayers: number } | undefined;
  for (const line of text.split("\n").map(raw => raw.trim())) {
    const [, variable, value = ""] = ARG.exec(line) ?? [];
    const [, from, alias] = FROM.exec(line) ?? [];
    if (from !== undefined) {
      const name = expand(from);
      stage = { ...(stages.get(name.toLowerCase()) ?? { name, addedLayers: 0 }) };
      if (alias !== undefined) stages.set(alias.toLowerCase(), stage);
    } else if (stage !== undefined) stage.addedLayers += Number(ADDS_LAYER.test(line));
    else if (variable !== undefined) values.set(variable, environment[variable] ?? expand(value));
  }
  const target = flags.includes("--target") ? flags[flags.indexOf("--target") + 1] : undefined;
  return target === undefined ? stage : stages.get(target.toLowerCase());
}
