import { SwarmError } from "../../base/errors.ts";

export type Params = Readonly<Record<string, string>>;

/**
 * One route, such as `/services/{ref}/update`. A name in braces stands for one segment of the path,
 * and `{name...}` for one or more.
 */
export interface Route<Handler> {
  readonly method: string;
  readonly pattern: string;
  readonly handler: Handler;
}

interface Compiled<Handler> {
  readonly segments: readonly string[];
  readonly handler: Handler;
}

/** Finds the route of a request. Literal segments win over parameters. */
export class Router<Handler> {
  /** The routes by method and number of segments. */
  readonly #routes = new Map<string, Compiled<Handler>[]>();
  /** Routes with a parameter for several segments, by method. */
  readonly #multiSegmentRoutes = new Map<string, Compiled<Handler>[]>();

  constructor(routes: readonly Route<Handler>[]) {
    for (const { method, pattern, handler } of routes) {
      const segments = pattern.split("/").slice(1);
      const isMultiSegment = segments.some(isMultiSegmentParam);
      const table = isMultiSegment ? this.#multiSegmentRoutes : this.#routes;
      const key = isMultiSegment ? method : `${method} ${segments.length}`;
      const list = table.getOrInsert(key, []);
      list.push({ segments, handler });
      list.sort((a, b) => countParams(a.segments) - countParams(b.segments));
    }
  }

  /** Returns null if there is no such route. */
  match(method: string, path: string): { handler: Handler; params: Params } | null {
    const segments = path.split("/").slice(1);
    const sameLength = this.#routes.get(`${method} ${segments.length}`) ?? [];
    for (const route of [...sameLength, ...(this.#multiSegmentRoutes.get(method) ?? [])]) {
      const params = bind(route.segments, joined(route.segments, segments));
      if (params !== null) return { handler: route.handler, params };
    }
    return null;
  }
}

const isParam = (segment: string): boolean => segment.startsWith("{");
const isMultiSegmentParam = (segment: string): boolean => segment.endsWith("...}");

function countParams(segments: readonly string[]): number {
  return segments.filter(isParam).length;
}

/**
 * Joins the segments that a `{name...}` parameter covers: for `/images/{name...}/json`, the path
 * `/images/a/b/json` gives `["images", "a/b", "json"]`.
 */
function joined(pattern: readonly string[], segments: readonly string[]): readonly string[] {
  const at = pattern.findIndex(isMultiSegmentParam);
  const count = segments.length - pattern.length + 1;
  if (at < 0 || count < 1) return segments;
  const name = segments.slice(at, at + count).join("/");
  return [...segments.slice(0, at), name, ...segments.slice(at + count)];
}

/** The values of the pattern's parameters. Null if the path does not match. */
function bind(pattern: readonly string[], segments: readonly string[]): Params | null {
  if (pattern.length !== segments.length) return null;
  const params: Record<string, string> = {};
  for (const [i, expected] of pattern.entries()) {
    const given = segments[i] ?? "";
    if (!isParam(expected)) {
      if (expected !== given) return null;
      continue;
    }
    if (given === "") return null;
    const closing = isMultiSegmentParam(expected) ? "...}" : "}";
    const name = expected.slice(1, -closing.length);
    params[name] = decodeSegment(given);
  }
  return params;
}

/** Decodes a segment of the path. Throws invalid_argument for a wrong escape. */
export function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch (error) {
    throw new SwarmError("invalid_argument", `invalid URL escape in "${segment}"`, {}, error);
  }
}
