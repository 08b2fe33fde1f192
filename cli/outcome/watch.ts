import type { ServiceReport } from "../../src/model/answers/service-report.ts";
import type { ReleaseView } from "../../src/model/answers/stack-views.ts";
import { siteRetryMs } from "../../src/model/sites/thresholds.ts";
import type { CliContext } from "../context.ts";
import { type History, NO_HISTORY, withObservation } from "./core/history.ts";
import { type Observation, type Operation, reportFor } from "./core/operation.ts";
import { type Outcome, outcomeOf } from "./core/outcome.ts";
import { serviceReports, siteReports } from "./reports.ts";
import type { Selection } from "./selection.ts";

/** Collects what `outcomeOf` needs to know about one operation. */
export class OutcomeWatch {
  readonly #context: CliContext;
  readonly #operation: Operation;
  readonly #selection: Selection;
  #history: History = NO_HISTORY;
  #firstAskedMs: number | undefined;
  #sitesDueMs = Number.NEGATIVE_INFINITY;

  constructor(context: CliContext, operation: Operation, selection: Selection) {
    this.#context = context;
    this.#operation = operation;
    this.#selection = selection;
  }

  /** Those of the last poll. */
  get reports(): readonly ServiceReport[] {
    return [...this.#history.services.values()].map(({ last }) => last);
  }

  /** When the service has got its present condition. */
  sinceMs(id: string): number {
    return this.#history.services.get(id)?.sinceMs ?? this.#context.nowMs();
  }

  async poll(release?: ReleaseView): Promise<Outcome> {
    const context = this.#context;
    const pauseMs = Math.min(
      siteRetryMs(Number.POSITIVE_INFINITY),
      this.#sitesDueMs - context.nowMs(),
    );
    if (pauseMs > 0) await context.sleep(pauseMs);
    const reports = await serviceReports(context.client(), this.#selection);
    const services = reports.map(report => reportFor(this.#operation, report));
    const present = new Set(services.flatMap(({ id, name }) => [id, name]));
    const removed = (this.#selection.services ?? [])
      .filter(ref => !present.has(ref))
      .map(ref => this.#history.services.get(ref)?.last.name ?? ref);
    const seen = { services, removed, atMs: context.nowMs(), ...(release && { release }) };
    const outcome = this.#judge(seen);
    if (outcome.code !== "sites-unchecked") return outcome;
    const sites = await siteReports(context.client(), this.#selection, { patient: true });
    this.#firstAskedMs ??= context.nowMs();
    this.#sitesDueMs = context.nowMs() + siteRetryMs(context.nowMs() - this.#firstAskedMs);
    return this.#judge({ ...seen, sites });
  }

  #judge(seen: Observation): Outcome {
    this.#history = withObservation(this.#operation, seen, this.#history);
    return outcomeOf(this.#operation, seen, this.#history);
  }
}
