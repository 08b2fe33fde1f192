import { once } from "node:events";
import { emitKeypressEvents } from "node:readline";
import { aborted } from "../../src/base/async.ts";
import { errorMessage } from "../../src/base/errors.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import { byCause, needsAttention, type Problem } from "../../src/model/answers/problem.ts";
import { UNKNOWN_USAGE, type UsageById, usageById } from "../../src/model/node/usage.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { execInTask } from "../container/exec.ts";
import type { CliContext } from "../context.ts";
import { ExitCode, faultText } from "../errors.ts";
import { visibleCell } from "../format/visible.ts";
import { printLogs } from "../service/logs.ts";
import { rollback, scale, update } from "../service/write.ts";
import { type ClusterEvent, eventOf } from "./events.ts";
import { followCluster } from "./follow.ts";
import { pastEvents } from "./past.ts";
import {
  type Action,
  draw,
  FIRST_SCREEN,
  KEYS,
  type Key,
  press,
  type Screen,
  shownRows,
  table,
} from "./screen.ts";
import {
  eventTable,
  hostTable,
  problemLines,
  serviceTable,
  summary,
  type TopRow,
  type TopTable,
  taskDetails,
  taskTable,
} from "./tables.ts";

export interface TopFlags {
  readonly once?: boolean;
  readonly json?: boolean;
}

const KEPT_EVENTS = 500;
/** The list of events begins so long ago. */
const PAST_MS = 3_600_000;
const MEASURE_EVERY_MS = 3_000;
/** Changes are shown after this time at the latest. Ages are updated once a second. */
const REDRAW_MS = 200;
const TICK_MS = 1_000;
const ALTERNATE_SCREEN = "\u001b[?1049h\u001b[?25l";
const NORMAL_SCREEN = "\u001b[?25h\u001b[?1049l";
const HOME = "\u001b[H";
const CLEAR_LINE = "\u001b[K";
const CLEAR_BELOW = "\u001b[J";

export async function runTop(context: CliContext, flags: TopFlags): Promise<void> {
  const following = followCluster(context);
  const { picture, changes } = following;
  if (flags.once === true || flags.json === true || !context.stdoutIsTty) {
    for await (const _change of changes) if (picture.isWhole && picture.leader !== "") break;
    printOnce(context, picture, await readFigures(context), flags.json === true);
    return;
  }
  await new Top(context, picture).run(changes).finally(() => following.stop());
}

/** Returns the load of hosts and tasks. Those that do not answer are missing. */
async function readUsage(context: CliContext): Promise<UsageById> {
  try {
    return usageById(await context.client().own("GET /swarmd/v1/usage", { isQuiet: true }));
  } catch {
    // The load is unknown while there is no leader, or while the daemon restarts.
    // The tables stay useful without it.
    return UNKNOWN_USAGE;
  }
}

/** What the feed does not contain. */
interface Figures {
  readonly usage: UsageById;
  readonly problems: readonly Problem[];
}

async function readFigures(context: CliContext): Promise<Figures> {
  const asked = context.client().own("GET /swarmd/v1/problems", { isQuiet: true });
  // As with the load, the tables stay useful without them.
  const [usage, problems] = await Promise.all([readUsage(context), asked.catch(() => [])]);
  return { usage, problems: byCause(problems).filter(needsAttention) };
}

function printOnce(context: CliContext, picture: Picture, figures: Figures, asJson: boolean): void {
  const { usage, problems } = figures;
  if (asJson) {
    const { node, service, task } = picture.tables;
    const [hosts, services, tasks] = [node, service, task].map(rows => [...rows.values()]);
    const used = { hosts: Object.fromEntries(usage.hosts), tasks: Object.fromEntries(usage.tasks) };
    const { leader } = picture;
    context.out(`${JSON.stringify({ leader, hosts, services, tasks, used, problems })}\n`);
    return;
  }
  const nowMs = context.nowMs();
  const tables = [
    hostTable(picture, usage),
    serviceTable(picture, nowMs, usage),
    taskTable(picture, nowMs, usage),
  ];
  const width = context.stdoutIsTty ? context.columns : Number.POSITIVE_INFINITY;
  const parts = tables.map(part => table(part, width, null).join("\n"));
  const head = [summary(picture), ...problemLines(problems)].join("\n");
  context.out(`${[head, ...parts].join("\n\n")}\n`);
}

/** The live screen. */
class Top {
  readonly #context: CliContext;
  readonly #picture: Picture;
  readonly #events: ClusterEvent[] = [];
  #usage = UNKNOWN_USAGE;
  #problems: readonly Problem[] = [];
  #screen: Screen = FIRST_SCREEN;
  #drawnAtMs = 0;
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  /** The result of the last change. The next key removes it. */
  #notice = "";
  #needsRedraw = false;
  #isAway = false;
  #isOver = false;
  #quit: () => void = () => undefined;

  constructor(context: CliContext, picture: Picture) {
    this.#context = context;
    this.#picture = picture;
  }

  async run(changes: ReturnType<typeof followCluster>["changes"]): Promise<void> {
    const { signal, streams } = this.#context;
    const { stdin } = streams;
    const quit = new Promise<void>(resolve => {
      this.#quit = resolve;
    });
    const onKey = (_text: string, key: Key): void => void this.#press(key);
    emitKeypressEvents(stdin);
    stdin.on("keypress", onKey);
    this.#enter();
    try {
      const work = [this.#follow(changes), this.#keepDrawing()];
      await Promise.race([...work, quit, aborted(signal)]);
    } finally {
      this.#isOver = true;
      this.#leave();
      stdin.off("keypress", onKey);
      stdin.pause();
    }
  }

  async #follow(changes: ReturnType<typeof followCluster>["changes"]): Promise<void> {
    let hasPast = false;
    for await (const change of changes) {
      if (!hasPast && this.#picture.isWhole) {
        hasPast = true;
        const since = String(Math.floor((this.#context.nowMs() - PAST_MS) / MS_PER_S));
        this.#events.push(...(await pastEvents(this.#context, this.#picture, since)));
      }
      const event = change === null ? null : eventOf(this.#picture, change);
      if (event !== null) this.#events.push(event);
      this.#events.splice(0, this.#events.length - KEPT_EVENTS);
      this.#needsRedraw = true;
    }
  }

  /** Its pauses are short, because the program ends only after them. */
  async #keepDrawing(): Promise<void> {
    while (!this.#isOver) {
      const nowMs = this.#context.nowMs();
      if (nowMs - this.#measuredAtMs >= MEASURE_EVERY_MS) void this.#measure(nowMs);
      await this.#context.sleep(REDRAW_MS);
      const isDue = this.#context.nowMs() - this.#drawnAtMs >= TICK_MS;
      if (this.#needsRedraw || isDue) this.#draw();
    }
  }

  async #measure(nowMs: number): Promise<void> {
    // No other measurement starts before this one has ended.
    this.#measuredAtMs = Number.POSITIVE_INFINITY;
    const { usage, problems } = await readFigures(this.#context);
    this.#usage = usage;
    this.#problems = problems;
    this.#measuredAtMs = nowMs;
    this.#needsRedraw = true;
  }

  async #press(key: Key): Promise<void> {
    if (this.#isAway) return;
    const chosen = this.#chosen();
    const { screen, action } = press(this.#screen, key, chosen);
    this.#screen = screen;
    this.#notice = "";
    if (action === "quit") this.#quit();
    else if (action === "logs" && chosen !== null) await this.#visit(action, chosen.ref);
    else if (action === "shell" && chosen !== null) await this.#openShell(chosen);
    else if (action !== null && screen.ask !== null) await this.#change(action, screen.ask);
    this.#draw();
  }

  /** Opens a shell in a task that runs: the chosen one, or one of the chosen service. */
  async #openShell({ ref, service }: TopRow): Promise<void> {
    const all = [...this.#picture.tables.task.values()];
    const id = [...this.#picture.tables.service.values()].find(({ name }) => name === service)?.id;
    const own = all.filter(task => task.id === ref || (ref === service && task.serviceId === id));
    const running = own.find(({ state }) => state === "running");
    if (running !== undefined) return this.#visit("shell", running.id);
    this.#notice = own[0] === undefined ? "" : `No shell: the task is ${own[0].state}`;
  }

  /** Changes a service, and shows what the command would have printed. */
  async #change(action: Action, { service, answer }: NonNullable<Screen["ask"]>): Promise<void> {
    this.#screen = { ...this.#screen, ask: null };
    const said: string[] = [];
    const tell = (text: string): void => void said.push(text.trim());
    const context = { ...this.#context, out: tell, warn: tell };
    try {
      if (action === "scale") await scale(context, [`${service}=${answer}`], { detach: true });
      else if (action === "restart") await update(context, service, { force: true, detach: true });
      else await rollback(context, service, { detach: true });
    } catch (error) {
      tell(faultText(error));
    }
    const done = { restart: " restarts", rollback: " rolls back to its previous version" };
    const effect = action === "restart" || action === "rollback" ? done[action] : "";
    const text = said.join("; ").replaceAll("\n", " ");
    this.#notice = text === service ? service + effect : text;
  }

  /** Shows the logs of a task or a shell in it, and returns to this screen at their end. */
  async #visit(action: "logs" | "shell", ref: string): Promise<void> {
    this.#leave();
    let isRead = action === "shell";
    try {
      const flags = { resolve: true, taskIds: false, trunc: true, tail: "100" };
      if (action === "logs") await printLogs(this.#context, ref, flags);
      else await execInTask(this.#context, ref, ["sh"], { tty: true, interactive: true });
    } catch (error) {
      // An exit code of the shell is not an error of this program.
      isRead = error instanceof ExitCode;
      if (!isRead) this.#context.warn(errorMessage(error));
    }
    if (!isRead) await this.#anyKey();
    this.#enter();
  }

  async #anyKey(): Promise<void> {
    const { stdin } = this.#context.streams;
    this.#context.warn("(press any key to go back)");
    stdin.setRawMode?.(true);
    stdin.resume();
    await once(stdin, "keypress");
  }

  #enter(): void {
    this.#isAway = false;
    this.#context.streams.stdin.setRawMode?.(true);
    this.#context.streams.stdin.resume();
    this.#context.raw(ALTERNATE_SCREEN);
    this.#draw();
  }

  #leave(): void {
    this.#isAway = true;
    this.#context.streams.stdin.setRawMode?.(false);
    this.#context.raw(NORMAL_SCREEN);
  }

  #draw(): void {
    if (this.#isAway) return;
    const { stdout } = this.#context.streams;
    const size = { columns: stdout.columns || 80, rows: stdout.rows || 24 };
    this.#drawnAtMs = this.#context.nowMs();
    this.#needsRedraw = false;
    const parts = {
      summary: summary(this.#picture),
      problems: problemLines(this.#problems),
      hosts: hostTable(this.#picture, this.#usage),
      list: this.#list(),
      notice: visibleCell(this.#notice),
    };
    const lines = draw(parts, this.#screen, size).slice(0, size.rows);
    this.#context.raw(HOME + lines.join(`${CLEAR_LINE}\r\n`) + CLEAR_LINE + CLEAR_BELOW);
  }

  #list(): TopTable {
    const nowMs = this.#context.nowMs();
    const columns = this.#context.streams.stdout.columns || 80;
    switch (this.#screen.list) {
      case "services":
        return serviceTable(this.#picture, nowMs, this.#usage);
      case "tasks":
        return taskTable(this.#picture, nowMs, this.#usage);
      case "events":
        return eventTable(this.#events);
      case "task":
        return taskDetails(this.#picture, this.#screen.task, { nowMs, columns });
      case "keys":
        return KEYS;
    }
  }

  #chosen(): TopRow | null {
    const rows = shownRows(this.#list(), this.#screen);
    return rows[Math.min(this.#screen.selected, rows.length - 1)] ?? null;
  }
}
