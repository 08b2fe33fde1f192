import {
  type Alias,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseAllDocuments,
  Scalar,
  type YAMLMap,
  type YAMLSeq,
} from "yaml";
import { type Dict, isDict } from "./core/dict.ts";
import { composeError } from "./core/errors.ts";
import type { Path } from "./core/faults.ts";
import { Override, RESET } from "./core/overrides.ts";
import { plainScalar } from "./yaml-scalar.ts";

/**
 * Limits for aliases, so that a small file cannot become a huge document. They are those of
 * docker's reader (yaml.v3): the more nodes a document has, the smaller the share that may come
 * from aliases.
 */
const FREE_ALIASED = 100;
const FREE_NODES = 1_000;
const SMALL = { nodes: 400_000, share: 0.99 } as const;
const LARGE = { nodes: 4_000_000, share: 0.1 } as const;
/** YAML does not allow these characters in a file, not even in quotes. */
const CONTROL = /(?![\t\n\r\u0085])\p{Cc}/u;

interface Reading {
  readonly lines: LineCounter;
  /** The lines of the entries of each mapping and list, by key or position. */
  readonly places: Map<unknown, ReadonlyMap<string, number>>;
  /** Nodes with an anchor, by name. Of two with the same name, the later one is used. */
  readonly anchors: Map<string, Anchored>;
  nodes: number;
  aliased: number;
}

/** A node with an anchor is read once for all its aliases. It counts for each of them. */
interface Anchored {
  /** Undefined while the node is being read. */
  value?: unknown;
  nodes: number;
}

function aliasedShare(nodes: number): number {
  if (nodes <= SMALL.nodes) return SMALL.share;
  if (nodes >= LARGE.nodes) return LARGE.share;
  const way = (nodes - SMALL.nodes) / (LARGE.nodes - SMALL.nodes);
  return SMALL.share - (SMALL.share - LARGE.share) * way;
}

function checkAliasing({ nodes, aliased }: Reading): void {
  if (aliased <= FREE_ALIASED || nodes <= FREE_NODES) return;
  if (aliased / nodes > aliasedShare(nodes)) {
    throw composeError("yaml: document contains excessive aliasing");
  }
}

function lineOf(reading: Reading, node: unknown): number {
  const range = (node as Node | null)?.range;
  return range === null || range === undefined ? 0 : reading.lines.linePos(range[0]).line;
}

function readNode(node: unknown, reading: Reading): unknown {
  reading.nodes += 1;
  if (isAlias(node)) return readAlias(node, reading);
  const name = isMap(node) || isSeq(node) || isScalar(node) ? node.anchor : undefined;
  if (name === undefined) return readContent(node, reading);
  const anchored: Anchored = { nodes: 0 };
  reading.anchors.set(name, anchored);
  const before = reading.nodes;
  anchored.value = readContent(node, reading);
  anchored.nodes = reading.nodes - before;
  return anchored.value;
}

function readContent(node: unknown, reading: Reading): unknown {
  const tag = isMap(node) || isSeq(node) || isScalar(node) ? node.tag : undefined;
  if (tag === "!reset") return RESET;
  return tag === "!override" ? new Override(plainValue(node, reading)) : plainValue(node, reading);
}

function plainValue(node: unknown, reading: Reading): unknown {
  if (isMap(node)) return mappingOf(node, reading);
  if (isSeq(node)) return listOf(node, reading);
  return isScalar(node) ? scalarOf(node) : null;
}

function listOf(node: YAMLSeq, reading: Reading): readonly unknown[] {
  const items = node.items.map(item => readNode(item, reading));
  const lines = node.items.map((item, i) => [String(i), lineOf(reading, item)] as const);
  reading.places.set(items, new Map(lines));
  return items;
}

function readAlias({ source }: Alias, reading: Reading): unknown {
  const anchored = reading.anchors.get(source);
  if (anchored === undefined) throw composeError(`yaml: unknown anchor '${source}' referenced`);
  if (anchored.value === undefined) {
    throw composeError(`yaml: anchor '${source}' value contains itself`);
  }
  reading.nodes += anchored.nodes;
  reading.aliased += anchored.nodes;
  checkAliasing(reading);
  return anchored.value;
}

function scalarOf(node: Scalar): unknown {
  const text = node.source ?? String(node.value ?? "");
  const isPlain = node.type === undefined || node.type === Scalar.PLAIN;
  if (node.tag === "tag:yaml.org,2002:str" || node.tag === "!") return text;
  if (isPlain || node.tag !== undefined) return plainScalar(text);
  return text;
}

function keyOf(pair: Pair, reading: Reading): string {
  const { key } = pair;
  const value = isScalar(key) ? scalarOf(key) : readNode(key, reading);
  if (typeof value === "string") return value;
  const shown = isScalar(key) ? (key.source ?? "") : "a list or mapping";
  throw composeError(
    `yaml: line ${lineOf(reading, key)}: the key ${shown} is not a string: put it in quotes`,
  );
}

function isMerge(pair: Pair): boolean {
  const { key } = pair;
  return isScalar(key) && key.source === "<<" && (key.type ?? Scalar.PLAIN) === Scalar.PLAIN;
}

/** `<<` adds the keys of one or several other mappings. Keys of the mapping itself win. */
function mappingOf(node: YAMLMap, reading: Reading): Dict {
  const own = new Map<string, unknown>();
  const places = new Map<string, number>();
  const merged: Dict[] = [];
  for (const pair of node.items) {
    if (isMerge(pair)) {
      merged.push(...mergedOf(readNode(pair.value, reading)));
      continue;
    }
    const key = keyOf(pair, reading);
    const line = lineOf(reading, pair.key);
    const earlier = places.get(key);
    if (earlier !== undefined) {
      throw composeError(
        `yaml: unmarshal errors:\n  line ${line}: ` +
          `mapping key ${JSON.stringify(key)} already defined at line ${earlier}`,
      );
    }
    places.set(key, line);
    own.set(key, readNode(pair.value, reading));
  }
  merged.reverse();
  const value = { ...Object.assign({}, ...merged), ...Object.fromEntries(own) };
  const inherited = merged.flatMap(dict => [...(reading.places.get(dict) ?? [])]);
  reading.places.set(value, new Map([...inherited, ...places]));
  return value;
}

function mergedOf(value: unknown): Dict[] {
  const values = Array.isArray(value) ? value : [value];
  if (values.every(isDict)) return values;
  throw composeError("yaml: map merge requires map or sequence of maps as the value");
}

/** The errors of docker's reader for faults that both readers report at the same place. */
const WORDS: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: "found character that cannot start any token",
  BLOCK_AS_IMPLICIT_KEY: "mapping values are not allowed in this context",
  MULTILINE_IMPLICIT_KEY: "could not find expected ':'",
  BAD_SCALAR_START: "found character that cannot start any token",
  BAD_INDENT: "did not find expected key",
};

/** The Markdown fence around a file that was copied from a chat or a web page. */
const FENCE = /^\s*(`{3,}|~{3,})[\w-]*[ \t]*$/;

/** Empties the lines of the fence, so that all others keep their number. */
function withoutFence(text: string): string {
  const lines = text.split("\n");
  const first = lines.findIndex(line => line.trim() !== "");
  const mark = FENCE.exec(lines[first] ?? "")?.[1];
  if (mark === undefined) return text;
  const last = lines.findLastIndex(line => line.trim() === mark);
  return lines.map((line, i) => (i === first || i === last ? "" : line)).join("\n");
}

export interface YamlFile {
  /** Values with the tags !reset and !override are marked (core/overrides.ts). */
  readonly dict: Dict;
  /**
   * The line of a value. For a missing value it is that of its nearest mapping, at most of the
   * service or other object. Null if the file does not have that.
   */
  lineOf(path: Path): number | null;
  /** The line of a second document, which is not read. Null if there is none. */
  readonly unread: number | null;
}

/**
 * Reads the mapping of a compose file like docker. Throws invalid_argument with the line of the
 * fault.
 */
export function readYaml(text: string): YamlFile {
  const control = text.search(CONTROL);
  if (control >= 0) {
    const line = text.slice(0, control).split("\n").length;
    throw composeError(`yaml: line ${line}: control characters are not allowed`);
  }
  const lines = new LineCounter();
  // In YAML, a carriage return alone ends a line, too. The parser does not know that.
  const unixText = withoutFence(text.replaceAll(/\r\n?/g, "\n"));
  const documents = parseAllDocuments(unixText, {
    schema: "failsafe",
    uniqueKeys: false,
    lineCounter: lines,
    prettyErrors: false,
    logLevel: "silent",
  });
  const [document, ...others] = Array.isArray(documents) ? documents : [];
  const [fault] = document?.errors ?? [];
  if (fault !== undefined) {
    const { line } = lines.linePos(fault.pos[0]);
    const isTab = /^\s*\t/.test(unixText.split("\n")[line - 1] ?? "");
    const hint = isTab ? " (a tab: use spaces)" : "";
    throw composeError(`yaml: line ${line}: ${WORDS[fault.code] ?? fault.message}${hint}`);
  }
  const reading: Reading = {
    lines,
    places: new Map(),
    anchors: new Map(),
    nodes: 0,
    aliased: 0,
  };
  const dict = readNode(document?.contents ?? null, reading);
  if (!isDict(dict)) throw composeError("top-level object must be a mapping");
  const next = others.find(({ contents }) => contents !== null)?.contents;
  return {
    dict,
    lineOf: path => lineAt(dict, path, reading),
    unread: next === undefined ? null : lineOf(reading, next),
  };
}

/** The length of the path to a service or other object of the file. */
const OBJECT_DEPTH = 2;

function lineAt(dict: Dict, path: Path, { places }: Reading): number | null {
  let value: unknown = dict;
  let line: number | null = null;
  for (const [depth, key] of path.entries()) {
    if (value instanceof Override) ({ value } = value);
    const found = places.get(value)?.get(key);
    if (found === undefined) return depth < OBJECT_DEPTH ? null : line;
    line = found;
    value = (value as Dict)[key];
  }
  return line;
}
