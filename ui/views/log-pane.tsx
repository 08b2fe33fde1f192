import { Component } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { listed } from "../../src/base/text.ts";
import { matches } from "../core/filter.ts";
import { type LogLine, mergeLines } from "../core/log-lines.ts";
import { dateTime } from "../core/text.ts";
import { type Log, MAX_LINES, useKeptLog, useLog } from "../use-log.ts";

const FIRST_LINES = 200;
/** Each search reads the whole log, so it begins only when the user pauses. */
const TYPING_MS = 300;
const NEAR_END_PX = 30;

interface Props {
  /** API path of the service or the task. */
  readonly path: string;
  /** The name of a service. With it, the search also covers its removed tasks. */
  readonly service?: string;
  /** The query for a past period. Absent: the last lines, and all that follow. */
  readonly range?: string;
  readonly isTerminal: boolean;
  /** Returns the prefix of a line. */
  readonly nameOf: (taskId: string) => string;
  /** The hosts that have a part of the log, and do not answer. */
  readonly silentHosts?: readonly string[];
}

/** A live log with a search. The log is read only while the pane is open. */
export function LogPane(props: Props) {
  const [isOpen, setIsOpen] = useState(true);
  return (
    <details class="logs" open={isOpen} onToggle={event => setIsOpen(event.currentTarget.open)}>
      <summary>
        <h2>Log</h2>
      </summary>
      {isOpen && <OpenLog {...props} />}
    </details>
  );
}

function OpenLog({ path, service = "", range, isTerminal, nameOf, silentHosts = [] }: Props) {
  const [typed, setTyped] = useState("");
  const [search, setSearch] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setSearch(typed.trim()), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const live = useLog(`${path}/logs?${range ?? `follow=1&tail=${FIRST_LINES}`}`, isTerminal);
  const found = useLog(search && `${path}/logs?${range ?? "tail=all"}`, isTerminal, search);
  const kept = useKeptLog(service, search);
  // The search ends with the lines of its time. Later matches come from the live log.
  const shown = useMemo(() => {
    if (search === "") return live.lines;
    const recent = live.lines.filter(({ taskId, text }) => taskId !== "" && matches(search, text));
    return mergeLines([...kept.lines, ...found.lines], recent, MAX_LINES);
  }, [search, kept.lines, found.lines, live.lines]);
  const pane = useRef<HTMLDivElement>(null);
  const isFollowing = useRef(true);
  useLayoutEffect(() => {
    if (isFollowing.current) pane.current?.scrollTo(0, pane.current.scrollHeight);
  }, [shown]);
  return (
    <>
      <p class="tools">
        <input
          type="search"
          placeholder={range ? "Search this period" : "Search the whole log"}
          aria-label="Search the log"
          value={typed}
          onInput={event => setTyped(event.currentTarget.value)}
        />
        <small role="status">
          {search === "" ? liveText(live) : searchText([kept, found], shown)}
        </small>
      </p>
      {silentHosts.length > 0 && (
        <p class="bad">
          The lines of these hosts are missing until they answer: {listed(silentHosts)}
        </p>
      )}
      <div
        class="lines"
        ref={pane}
        // A user who scrolls up wants to read there, so new lines must not move the view.
        onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) => {
          isFollowing.current = scrollHeight - scrollTop - clientHeight < NEAR_END_PX;
        }}
      >
        {shown.map(line => (
          <Line
            key={`${line.number} ${line.time} ${line.taskId}`}
            line={line}
            name={nameOf(line.taskId)}
          />
        ))}
      </div>
    </>
  );
}

interface LineProps {
  readonly line: LogLine;
  readonly name: string;
}

/** Renders only once, because the page is drawn each second and may have thousands of lines. */
class Line extends Component<LineProps> {
  override shouldComponentUpdate({ line, name }: LineProps): boolean {
    return line !== this.props.line || name !== this.props.name;
  }

  override render({ line: { isError, time, text }, name }: LineProps) {
    return (
      <div class={isError ? "error" : ""} title={time}>
        <small>
          {time !== "" && dateTime(Date.parse(time))} {name}
        </small>{" "}
        {text}
      </div>
    );
  }
}

const counted = (count: number, noun: string): string =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

function liveText({ lines, isComplete, trouble }: Log): string {
  const last = `The last ${counted(lines.length, "line")}.`;
  return `${lines.length === 0 ? "No lines." : last} ${isComplete ? "The log has ended." : trouble}`;
}

function searchText(parts: readonly Log[], lines: Log["lines"]): string {
  const shown = lines.filter(({ taskId }) => taskId !== "").length;
  const result = `${lines.length === MAX_LINES ? "The last " : ""}${counted(shown, "result")}`;
  const linesRead = parts.reduce((sum, part) => sum + part.linesRead, 0);
  const states = parts.filter(part => !part.isComplete).map(part => part.trouble || "Searching…");
  return [`${result} in ${counted(linesRead, "line")}.`, ...new Set(states)].join(" ");
}
