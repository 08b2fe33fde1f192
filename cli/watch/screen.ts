import { columnWidths, wrapped } from "../format/table.ts";
import type { TopRow, TopTable } from "./tables.ts";

/** `task` describes one task, and `keys` all keys. */
export type TopList = "services" | "tasks" | "events" | "task" | "keys";
const LISTS: readonly TopList[] = ["services", "tasks", "events"];

/** Changes of a service. They are asked for first, because a key is soon pressed. */
export type Change = "scale" | "restart" | "rollback";

/** The state of the screen: the keys change it. */
export interface Screen {
  readonly list: TopList;
  readonly selected: number;
  /** Only rows with this text are shown. */
  readonly filter: string;
  /** Whether the filter is being typed. */
  readonly isTyping: boolean;
  /** Whether Enter has set the filter, to show the tasks of one service. */
  readonly isOfService: boolean;
  /** The task that is described. */
  readonly task: string;
  /** A question, with the answer that is being typed; null without one. */
  readonly ask: {
    readonly change: Change;
    readonly service: string;
    readonly answer: string;
  } | null;
  /** The column that determines the order of the rows; null for the original order. */
  readonly sortBy: number | null;
}

export const FIRST_SCREEN: Screen = {
  list: "services",
  selected: 0,
  filter: "",
  isTyping: false,
  sortBy: null,
  isOfService: false,
  task: "",
  ask: null,
};

export type Action = "quit" | "logs" | "shell" | Change | null;

export interface Key {
  readonly name?: string | undefined;
  readonly sequence?: string | undefined;
  readonly ctrl?: boolean | undefined;
}

const HELP = "q quit  tab next list  enter details  l logs  x shell  / filter  ? all keys";

/** All keys, for `?`. */
export const KEYS: TopTable = {
  header: ["KEY", "EFFECT"],
  rows: [
    ["tab", "services, tasks, events"],
    ["enter", "the tasks of a service, or the details of a task"],
    ["esc", "back"],
    ["↑ ↓", "select"],
    ["s", "sort by the next column"],
    ["/", "filter the rows"],
    ["l", "logs of the task or service"],
    ["x", "a shell in the task"],
    ["n", "change the number of replicas"],
    ["r", "restart all tasks of the service, one after the other"],
    ["b", "roll the service back"],
    ["q", "quit"],
  ].map(cells => ({ ref: "", service: "", cells, isBad: false })),
};

const CHANGES: Readonly<Record<string, Change>> = { n: "scale", r: "restart", b: "rollback" };

interface Pressed {
  readonly screen: Screen;
  readonly action: Action;
}

/**
 * Returns the effect of a key. `chosen` is the selected row. For a change of a service, `screen.ask`
 * has the service and the answer.
 */
export function press(screen: Screen, key: Key, chosen: TopRow | null): Pressed {
  const to = (change: Partial<Screen>, action: Action = null): Pressed => ({
    screen: { ...screen, ...change },
    action,
  });
  if (key.ctrl === true && key.name === "c") return to({}, "quit");
  if (screen.ask !== null) return answered(screen, screen.ask, key);
  if (screen.isTyping) return to({ ...typed(screen, key), isOfService: false });
  switch (key.name) {
    case "q":
      return to({}, "quit");
    case "tab": {
      const list = LISTS[(LISTS.indexOf(screen.list) + 1) % LISTS.length] ?? "services";
      const filter = screen.isOfService ? "" : screen.filter;
      return to({ list, filter, isOfService: false, selected: 0, sortBy: null });
    }
    case "return":
      if (chosen === null) return to({});
      if (screen.list === "tasks") return to({ list: "task", task: chosen.ref, selected: 0 });
      if (screen.list !== "services") return to({});
      return to({
        list: "tasks",
        filter: `${chosen.ref}.`,
        isOfService: true,
        selected: 0,
        sortBy: null,
      });
    case "escape":
      if (screen.list === "task") return to({ list: "tasks", selected: 0 });
      return to({ filter: "", isOfService: false, list: "services", selected: 0 });
    case "up":
      return to({ selected: Math.max(0, screen.selected - 1) });
    case "down":
      return to({ selected: screen.selected + 1 });
    case "s":
      return to({ sortBy: (screen.sortBy ?? -1) + 1 });
    case "l":
      return to({}, "logs");
    case "x":
      return to({}, "shell");
    default: {
      if (key.sequence === "?") return to({ list: "keys", selected: 0 });
      if (key.sequence === "/") return to({ isTyping: true, filter: "" });
      const change = CHANGES[key.name ?? ""];
      const service = chosen?.service ?? "";
      if (change === undefined || service === "") return to({});
      return to({ ask: { change, service, answer: "" } });
    }
  }
}

/** Numbers are typed and end with Enter. Everything else needs a `y`. */
function answered(screen: Screen, ask: NonNullable<Screen["ask"]>, key: Key): Pressed {
  const { name, sequence = "" } = key;
  if (ask.change !== "scale") {
    const action = name === "y" ? ask.change : null;
    return { screen: action === null ? { ...screen, ask: null } : screen, action };
  }
  if (name === "return" && ask.answer !== "") return { screen, action: "scale" };
  if (name === "escape" || name === "return")
    return { screen: { ...screen, ask: null }, action: null };
  const answer =
    name === "backspace"
      ? ask.answer.slice(0, -1)
      : ask.answer + (/^\d$/.test(sequence) ? sequence : "");
  return { screen: { ...screen, ask: { ...ask, answer } }, action: null };
}

function question({ change, service, answer }: NonNullable<Screen["ask"]>): string {
  if (change === "scale") return `Replicas of ${service}: ${answer}_  (enter, or esc)`;
  const what = change === "restart" ? "Restart all tasks of" : "Roll back";
  return `${what} ${service}? y, or any other key for no`;
}

function typed({ filter }: Screen, { name, sequence = "", ctrl }: Key): Partial<Screen> {
  if (name === "return") return { isTyping: false };
  if (name === "escape") return { isTyping: false, filter: "" };
  if (name === "backspace") return { filter: filter.slice(0, -1) };
  const isText = ctrl !== true && /^[\x20-\x7e]$/.test(sequence);
  return isText ? { filter: filter + sequence, selected: 0 } : {};
}

/** Returns the rows that match the filter, in the chosen order. */
export function shownRows({ header, rows }: TopTable, screen: Screen): readonly TopRow[] {
  const filter = LISTS.includes(screen.list) ? screen.filter : "";
  const kept = rows.filter(({ cells }) => cells.join(" ").includes(filter));
  if (screen.sortBy === null || !LISTS.includes(screen.list)) return kept;
  const column = screen.sortBy % header.length;
  const cellOf = ({ cells }: TopRow): string => cells[column] ?? "";
  return kept.sort((a, b) => compareCells(cellOf(a), cellOf(b)));
}

/** Numbers come before texts, and the largest first. */
function compareCells(a: string, b: string): number {
  const [x, y] = [Number.parseFloat(a), Number.parseFloat(b)];
  if (Number.isNaN(x) && Number.isNaN(y)) return a.localeCompare(b, "en", { numeric: true });
  if (Number.isNaN(x) || Number.isNaN(y)) return Number.isNaN(x) ? 1 : -1;
  return y - x;
}

const BOLD = "\u001b[1m";
const RED = "\u001b[31m";
const REVERSE = "\u001b[7m";
const PLAIN = "\u001b[0m";
const GAP = 2;

export interface Size {
  readonly columns: number;
  readonly rows: number;
}

/** Returns the lines for the terminal: hosts at the top, the chosen list below. */
export function draw(
  parts: {
    readonly summary: string;
    readonly problems?: readonly string[];
    readonly hosts: TopTable;
    readonly list: TopTable;
    /** The result of the last change. */
    readonly notice?: string;
  },
  screen: Screen,
  { columns, rows }: Size,
): string[] {
  const hostLines = Math.min(parts.hosts.rows.length, Math.max(1, Math.floor(rows / 3)));
  const bad = parts.hosts.rows.filter(({ isBad }) => isBad);
  const good = parts.hosts.rows.filter(({ isBad }) => !isBad);
  // If there is no room for all hosts, those with a fault come first.
  const hosts = parts.hosts.rows.length > hostLines ? [...bad, ...good] : parts.hosts.rows;
  const all = shownRows(parts.list, screen);
  const selected = Math.min(screen.selected, Math.max(0, all.length - 1));
  const reason = cutReason(parts.list, all[selected], columns);
  const { problems = [] } = parts;
  const room = Math.max(1, rows - hostLines - 6 - reason.length - problems.length);
  const first = Math.max(0, selected - room + 1);
  const filter = screen.filter === "" && !screen.isTyping ? "" : `  /${screen.filter}`;
  const place =
    all.length > room
      ? `  ${first + 1}-${Math.min(all.length, first + room)} of ${all.length}`
      : "";
  return [
    `${BOLD}${cut(parts.summary, columns)}${PLAIN}`,
    ...problems.map(line => `${RED}${cut(line, columns)}${PLAIN}`),
    "",
    ...table({ header: parts.hosts.header, rows: hosts.slice(0, hostLines) }, columns, -1),
    cut(`${filter}${place}`.trim(), columns),
    ...table(
      { header: marked(parts.list.header, screen), rows: all.slice(first, first + room) },
      columns,
      selected - first,
    ),
    ...reason,
    cut(screen.ask === null ? parts.notice || HELP : question(screen.ask), columns),
  ];
}

const MAX_REASON_LINES = 4;

/** The whole last cell of the selected row, if the table has no room for it. */
function cutReason(
  { header, rows }: TopTable,
  row: TopRow | undefined,
  columns: number,
): readonly string[] {
  const reason = row?.cells.at(-1) ?? "";
  const others = header.slice(0, -1);
  const widths = columnWidths(
    others,
    rows.map(({ cells }) => cells),
  );
  const taken = widths.reduce((sum, width) => sum + width + GAP, 0);
  if (taken + reason.length <= columns) return [];
  return wrapped(reason, columns).slice(0, MAX_REASON_LINES);
}

function marked(header: readonly string[], { list, sortBy }: Screen): readonly string[] {
  if (sortBy === null || !LISTS.includes(list)) return header;
  return header.map((title, i) => (i === sortBy % header.length ? `${title}↓` : title));
}

/**
 * Returns the lines of a table, cut to the width. They have colours only if `selected` is not null.
 */
export function table(
  { header, rows }: TopTable,
  columns: number,
  selected: number | null,
): string[] {
  const widths = columnWidths(
    header,
    rows.map(({ cells }) => cells),
  );
  const lineOf = (cells: readonly string[]): string =>
    cut(
      cells
        .map((cell, i) => cell.padEnd((widths[i] ?? 0) + GAP))
        .join("")
        .trimEnd(),
      columns,
    );
  const lines = rows.map(({ cells, isBad }, i) => {
    const text = lineOf(cells);
    if (selected === null) return text;
    if (i === selected) return `${REVERSE}${text.padEnd(columns)}${PLAIN}`;
    return isBad ? `${RED}${text}${PLAIN}` : text;
  });
  const title = lineOf(header);
  return [selected === null ? title : `${BOLD}${title}${PLAIN}`, ...lines];
}

function cut(text: string, columns: number): string {
  return text.length <= columns ? text : `${text.slice(0, Math.max(0, columns - 1))}…`;
}
