import { join } from "node:path";
import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { MS_PER_DAY, MS_PER_HOUR, MS_PER_MINUTE } from "../../../src/base/units.ts";
import type { Incident } from "../../../src/model/node/incidents.ts";
import { never } from "../../support/control-calls.ts";
import { busyFigures, HistoryHost } from "../../support/history-host.ts";
import type { Scene } from "./scene.ts";

export const INCIDENTS_PER_SERVICE = 56;
const PERIOD_MS = 3 * MS_PER_HOUR;
const KINDS = ["release", "task", "slow", "errors"] as const;

/** Records the week before the lab in `$DIR/week`. Each service has a site, and an incident in each period. */
export async function writePastWeek({ dir, size }: Scene): Promise<void> {
  const rng = new SeededRng(size);
  const startMs = performance.timeOrigin - 7 * MS_PER_DAY - MS_PER_MINUTE;
  const host = new HistoryHost(join(dir, "week"), Math.round(startMs));
  const figures = busyFigures(size);
  for (let period = 0; period < INCIDENTS_PER_SERVICE; period += 1) {
    const incidents = Array.from({ length: size }, (_, i): Incident => {
      const atMs = host.clock.nowMs() + randomInt(rng, PERIOD_MS / 2);
      const text = `Sample ${period}-${i} of project${i}`;
      return {
        topic: text,
        kind: KINDS[randomInt(rng, KINDS.length)] ?? "task",
        text,
        detail: "task: non-zero exit (1)",
        owner: `project${i}_web`,
        amount: 1,
        by: "n1",
        atMs,
        untilMs: atMs + randomInt(rng, 10 * MS_PER_MINUTE),
        isOpen: false,
      };
    });
    await host.pass(PERIOD_MS / MS_PER_MINUTE, figures);
    await host.carrier.ask("n1", { kind: "keep-incidents", incidents }, 0, never);
    await host.history.flushed();
    host.dateFiles();
  }
}
