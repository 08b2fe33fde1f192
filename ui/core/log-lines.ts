import { LineSplitter } from "../../src/base/lines.ts";
import { plainText } from "../../src/model/text/search.ts";
import { FrameDecoder } from "../../src/model/text/stream-frames.ts";

export interface LogLine {
  /** Identifies the line on the page. */
  readonly number: number;
  readonly isError: boolean;
  /** RFC 3339, as the daemon sends it. */
  readonly time: string;
  readonly taskId: string;
  readonly text: string;
}

const PREFIXES = /^(\S+) (\S*) ?/;
const TASK_ID = /(?:^|,)com\.docker\.swarm\.task\.id=([^,]+)/;

/** Without the Z, texts are in the order of their times: "10.5" comes before "10.51". */
const orderOf = ({ time }: LogLine): string => time.replace(/Z$/, "");

/** What tells that a line is already there. Lines without a task have no time of their own. */
const identityOf = ({ time, taskId, text, number }: LogLine): string =>
  taskId === "" ? `${number}` : `${time} ${taskId} ${text}`;

/**
 * Puts new lines into their places in time, because each node sends its own lines at its own pace.
 * After a break, the first lines are there already. Keeps the last ones.
 */
export function mergeLines(
  lines: readonly LogLine[],
  newLines: readonly LogLine[],
  max: number,
): LogLine[] {
  const known = new Set(lines.map(identityOf));
  const added = newLines.filter(line => !known.has(identityOf(line)));
  const keyed = [...lines, ...added].map(line => ({ line, order: orderOf(line) }));
  keyed.sort((a, b) =>
    a.order === b.order ? a.line.number - b.line.number : a.order < b.order ? -1 : 1,
  );
  return keyed.slice(-max).map(({ line }) => line);
}

/** Decodes the log of a service or a task that was requested with `timestamps` and `details`. */
export class LogReader {
  readonly #frames = new FrameDecoder();
  readonly #lines = new LineSplitter();
  readonly #decoder = new TextDecoder();
  /** The task has a terminal, so the stream has no frames. */
  readonly #isTerminal: boolean;
  #time = "";
  #taskId = "";
  #count: number;

  /** `count` is the number of lines that other readers have read. */
  constructor(isTerminal: boolean, count = 0) {
    this.#isTerminal = isTerminal;
    this.#count = count;
  }

  get count(): number {
    return this.#count;
  }

  push(chunk: Uint8Array): LogLine[] {
    if (this.#isTerminal) return this.#lines.push(chunk).map(line => this.#line(line, false));
    const lines: LogLine[] = [];
    for (const { stderr, data } of this.#frames.push(chunk)) {
      // With `swarmd-search`, an empty frame stands for a line that does not match.
      if (data.length === 0) this.#count += 1;
      else lines.push(this.#line(this.#decoder.decode(data), stderr));
    }
    return lines;
  }

  #line(line: string, isError: boolean): LogLine {
    this.#count += 1;
    const [prefixes = "", time = "", details] = PREFIXES.exec(line) ?? [];
    // With `swarmd-brief`, empty details are those of the line before.
    const taskId = details === "" ? this.#taskId : (TASK_ID.exec(details ?? "")?.[1] ?? "");
    // A line without a time stays behind the one before it.
    if (taskId !== "") [this.#time, this.#taskId] = [time, taskId];
    return {
      number: this.#count,
      isError,
      taskId,
      text: plainText(taskId === "" ? line : line.slice(prefixes.length)),
      time: this.#time,
    };
  }
}
