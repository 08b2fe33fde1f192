/**
 * The commands that change a map of a running HAProxy. A map is a lookup table with lines `KEY VALUE`. The
 * generators yield one command at a time, and must be given HAProxy's answer to each.
 */

export interface ProxyCommand {
  readonly text: string;
  /** Matches the answer after a success. */
  readonly success: RegExp;
}

/** A command must fit into HAProxy's buffer of 16 KB. */
const PAYLOAD_BYTES_MAX = 12_000;
const EMPTY_ANSWER = /^\s*$/;
/** A map line that is safe as the argument of a command, where other characters could be syntax. */
const PLAIN_LINE = /^[\w*./-]{1,999} [\w*./-]{1,999}\n$/;

/**
 * The commands that change a map from `before` to `after`. They are ordered so that a request always
 * finds its old or its new line, and never another service's. A small change takes few commands,
 * however long the map is. If more than `editsMax` lines are set or deleted, the whole map is replaced.
 */
export function* changeMap(
  file: string,
  before: readonly string[],
  after: readonly string[],
  editsMax: number,
): Generator<ProxyCommand, void, string> {
  const { removedLines, newLines } = difference(before, after);
  const [oldKeys, newKeys] = [new Set(removedLines.map(keyOf)), new Set(newLines.map(keyOf))];
  const changed = newLines.filter(line => oldKeys.has(keyOf(line)));
  const added = newLines.filter(line => !oldKeys.has(keyOf(line)));
  // Lines are added most specific first, and deleted most specific last. Otherwise a request for
  // `a.com/api/` could match the line `a.com/` for a moment, and reach the wrong service.
  const payloads = [...inPayloads(added.sort((a, b) => rankOf(b) - rankOf(a)))];
  const isPlain = [...removedLines, ...changed].every(line => PLAIN_LINE.test(line));
  // Also replaces the map if the additions need several commands, or an edit is unsafe as an argument.
  if (payloads.length > 1 || removedLines.length > editsMax || !isPlain)
    return yield* replaceMap(file, after);
  for (const payload of payloads)
    yield { text: `add map ${file} <<\n${payload}`, success: EMPTY_ANSWER };
  for (const line of changed)
    yield { text: `set map ${file} ${line.trim()}`, success: EMPTY_ANSWER };
  for (const key of [...oldKeys].sort((a, b) => rankOf(a) - rankOf(b)))
    if (!newKeys.has(key)) yield { text: `del map ${file} ${key}`, success: EMPTY_ANSWER };
}

function keyOf(line: string): string {
  return line.split(" ", 1)[0] ?? "";
}

/**
 * The precedence among the lines that match a request; the highest wins. Full names have positive ranks and
 * wildcards negative ones, and among both, a longer key ranks higher.
 */
function rankOf(line: string): number {
  const { length } = keyOf(line);
  return line.startsWith("*") ? -1 / length : length;
}

function difference(
  before: readonly string[],
  after: readonly string[],
): Readonly<Record<"removedLines" | "newLines", readonly string[]>> {
  // Skips the common prefix and suffix, which are most of the lines.
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head += 1;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  const removedLines = new Set(before.slice(head, before.length - tail));
  // A line that is on both sides is neither new nor removed: `delete` takes it out, and returns true.
  const newLines = after
    .slice(head, after.length - tail)
    .filter(line => !removedLines.delete(line));
  return { removedLines: [...removedLines], newLines };
}

/** The commands that fill a new version of the map, and then switch to it in one step. */
export function* replaceMap(
  file: string,
  lines: readonly string[],
): Generator<ProxyCommand, void, string> {
  const answer = yield { text: `prepare map ${file}`, success: /^New version created: \d+/ };
  const version = `@${/\d+/.exec(answer)?.[0]} ${file}`;
  for (const payload of inPayloads(lines)) {
    yield { text: `add map ${version} <<\n${payload}`, success: EMPTY_ANSWER };
  }
  yield { text: `commit map ${version}`, success: EMPTY_ANSWER };
}

function* inPayloads(lines: readonly string[]): Generator<string> {
  let payload = "";
  for (const line of lines) {
    if (payload !== "" && payload.length + line.length > PAYLOAD_BYTES_MAX) {
      yield payload;
      payload = "";
    }
    payload += line;
  }
  if (payload !== "") yield payload;
}
