import { readdirSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { silentLogger } from "../../src/base/logger.ts";
import { randomInt, SeededRng } from "../../src/base/rng.ts";
import { MS_PER_MINUTE } from "../../src/base/units.ts";
import { seriesOf } from "../../src/features/status/history/core/series.ts";
import { NodeHistory } from "../../src/features/status/history/node-history.ts";
import type { Series } from "../../src/model/answers/history-views.ts";
import { askNode, type QuestionCarrier } from "../../src/model/node/ask.ts";
import { type Measured, stepsOf } from "../../src/model/node/figures.ts";
import type { Incident } from "../../src/model/node/incidents.ts";
import { never } from "./control-calls.ts";
import { VirtualClock } from "./virtual-clock.ts";

export const HISTORY_START_MS = 1_700_006_400_000;

/** Makes up the figures of a minute. Each service has a site with visitors. */
export function busyFigures(services: number): () => readonly Measured[] {
  const rng = new SeededRng(1);
  const names = Array.from({ length: services }, (_, i) => `project${i}_web`);
  const sites = names.map(owner => ({ name: `${owner}.example.com`, owner }));
  const upTo = (most: number): number => randomInt(rng, most);
  return (): Measured[] => [
    ...names.map(
      (name): Measured => ({
        kind: "service",
        name,
        owner: name,
        values: [upTo(300) / 10, 200 + upTo(90)],
      }),
    ),
    ...sites.map(
      ({ name, owner }): Measured => ({
        kind: "site",
        name,
        owner,
        values: [900, 2, 90, 450].map(upTo),
      }),
    ),
  ];
}

/** The history of one host on a real disk, with the figures that a test gives it. */
export class HistoryHost {
  readonly clock: VirtualClock;
  history: NodeHistory;
  readonly #dir: string;
  #next: readonly Measured[] = [];

  constructor(dir: string, startMs = HISTORY_START_MS) {
    this.#dir = dir;
    this.clock = new VirtualClock(startMs);
    this.history = this.restart();
  }

  restart(): NodeHistory {
    const options = { dir: this.#dir, nodeId: "n1", hostname: "m1", bootedAtMs: 0 };
    this.history = new NodeHistory(options, {
      sources: [async () => this.#next],
      clock: this.clock,
      logger: silentLogger,
    });
    return this.history;
  }

  async pass(minutes: number, figures: (minute: number) => readonly Measured[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute += 1) {
      this.#next = [{ kind: "proxy", name: "", owner: "", values: [] }, ...figures(minute)];
      this.clock.advance(MS_PER_MINUTE);
      await this.history.record(never);
      if (minute % 20 === 0) await this.history.flushed();
    }
    await this.history.flushed();
  }

  /** Gives the new files the virtual time, by which they are found and expire. Returns the size of all. */
  dateFiles(): number {
    const nowMs = this.clock.nowMs();
    const names = readdirSync(this.#dir, { recursive: true, encoding: "utf8" });
    const paths = names.map(name => join(this.#dir, name));
    for (const path of paths)
      if (statSync(path).mtimeMs > nowMs) utimesSync(path, nowMs / 1_000, nowMs / 1_000);
    return paths.reduce((sum, path) => sum + statSync(path).blocks * 512, 0);
  }

  /** Carries the answers as a session does, with its limit. */
  readonly carrier: QuestionCarrier = {
    ask: async (_node, question) => {
      const answer = this.history.answers[question.kind as "figures"](question as never, never);
      const text = JSON.stringify(await answer);
      if (text.length > 512_000) throw new Error(`an answer of ${text.length} bytes`);
      return JSON.parse(text);
    },
  };

  async series(lengthMs: number, subjects = ""): Promise<readonly Series[]> {
    const untilMs = this.clock.nowMs();
    const question = { ...stepsOf({ sinceMs: untilMs - lengthMs, untilMs }), subjects, of: "" };
    return seriesOf(question, [
      (await askNode(this.carrier, "n1", { ...question, kind: "figures" }, never)).subjects,
    ]);
  }

  async incidents(): Promise<readonly Incident[]> {
    const question = {
      kind: "incidents",
      sinceMs: 0,
      untilMs: this.clock.nowMs(),
      skip: 0,
    } as const;
    return (await askNode(this.carrier, "n1", question, never)).incidents;
  }
}
