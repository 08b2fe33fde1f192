import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { LineSplitter } from "../src/base/lines.ts";
import { NS_PER_MS } from "../src/base/units.ts";
import type { KeptLine } from "../src/model/node/kept-logs.ts";
import { matcher, plainText } from "../src/model/text/search.ts";
import { callOwn } from "./access.ts";
import { type LogLine, LogReader, mergeLines } from "./core/log-lines.ts";
import { follow } from "./follow.ts";
import { Throttle } from "./throttle.ts";

/** Older lines are dropped, so that a log of any size fits into the browser's memory. */
export const MAX_LINES = 5_000;
const DRAW_EVERY_MS = 250;
const OPTIONS = "stdout=1&stderr=1&timestamps=1&details=1";

export interface Log {
  /** The last lines that match the search. */
  readonly lines: readonly LogLine[];
  /** The number of all lines of the present connection. */
  readonly linesRead: number;
  /** Whether the daemon has sent all that it has. */
  readonly isComplete: boolean;
  /** Why no lines arrive, or an empty string. */
  readonly trouble: string;
}

const EMPTY: Log = { lines: [], linesRead: 0, isComplete: false, trouble: "" };

/** Reads the log at this path of the API, with its query. An empty path reads nothing. */
export function useLog(path: string, isTerminal: boolean, search = ""): Log {
  const [shown, setShown] = useState(EMPTY);
  useLayoutEffect(() => {
    setShown(EMPTY);
    if (path === "") return;
    let log = EMPTY;
    let newLines: LogLine[] = [];
    let reader = new LogReader(isTerminal);
    const isFound = matcher(search);
    const draw = (): void => {
      if (newLines.length > 0) log = { ...log, lines: mergeLines(log.lines, newLines, MAX_LINES) };
      newLines = [];
      setShown(log);
    };
    const drawing = new Throttle(DRAW_EVERY_MS, draw);
    // Lines without a task are the daemon's own, and say that a part of the log is missing.
    const isKept = ({ taskId, text }: LogLine): boolean => taskId === "" || isFound(text);
    // Each connection begins with lines that may be there already.
    const begin = () => {
      const { count } = reader;
      reader = new LogReader(isTerminal, count);
      return (data: Uint8Array): void => {
        newLines.push(...reader.push(data).filter(isKept));
        log = { ...log, linesRead: reader.count - count, trouble: "" };
        // The timers of a hidden page hardly run.
        if (newLines.length >= MAX_LINES) draw();
        else drawing.ask();
      };
    };
    const onEnd = (reason: string, isOver: boolean): void => {
      const isComplete = isOver && reason === "";
      log = { ...log, isComplete, trouble: isComplete ? "" : reason || "The connection was lost." };
      draw();
    };
    const shorter = new URLSearchParams({ "swarmd-brief": "1", "swarmd-search": search });
    // Both parameters need frames, which the log of a terminal lacks.
    const query = isTerminal ? OPTIONS : `${OPTIONS}&${shorter}`;
    const stop = follow(`${path}&${query}`, { canEnd: true }, { begin, onEnd });
    return () => {
      drawing.cancel();
      stop();
    };
  }, [path, isTerminal, search]);
  return shown;
}

/** Searches the logs that nodes have kept of the service's removed tasks. Without either, there are none. */
export function useKeptLog(service: string, search: string): Log {
  const [shown, setShown] = useState(EMPTY);
  useEffect(() => {
    const isNeeded = service !== "" && search !== "";
    setShown({ ...EMPTY, isComplete: !isNeeded });
    if (!isNeeded) return;
    const isFound = matcher(search);
    let isWanted = true;
    let log = EMPTY;
    const show = (fields: Partial<Log>): void => {
      log = { ...log, ...fields };
      if (isWanted) setShown(log);
    };
    const read = async (): Promise<void> => {
      for await (const page of keptPages(service)) {
        if (!isWanted) return;
        const found = page.filter(({ text }) => isFound(text));
        const linesRead = log.linesRead + page.length;
        show({ lines: mergeLines(log.lines, found, MAX_LINES), linesRead });
      }
      show({ isComplete: true });
    };
    read().catch((error: Error) =>
      show({ trouble: `Removed tasks are missing: ${error.message}` }),
    );
    return () => {
      isWanted = false;
    };
  }, [service, search]);
  return shown;
}

async function* keptPages(service: string): AsyncGenerator<readonly LogLine[], void> {
  const logs = await callOwn("GET /swarmd/v1/kept-logs/{service}", { params: { service } });
  let count = 0;
  for (const { nodeId, taskId, bytes } of logs) {
    const splitter = new LineSplitter();
    for (let offset = 0; offset < bytes;) {
      const { data } = await callOwn("GET /swarmd/v1/kept-logs/{service}/{nodeId}/{taskId}", {
        params: { service, nodeId, taskId },
        query: { offset },
      });
      if (data === "") break;
      const page = Uint8Array.fromBase64(data);
      offset += page.length;
      yield splitter.push(page).map(line => keptLine(line, taskId, ++count));
    }
  }
}

function keptLine(json: string, taskId: string, number: number): LogLine {
  const [timestampNs, stream, text] = JSON.parse(json) as KeptLine;
  const time = new Date(Number(timestampNs) / NS_PER_MS).toISOString();
  return { number, isError: stream === "stderr", time, taskId, text: plainText(text) };
}
