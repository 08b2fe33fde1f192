import type { RowEvent } from "../../model/state/change.ts";
import type { PlannerCache } from "../../model/state/planner.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";

/** The services that concern a planner, by id, with a value that the planner derives from each. */
export class ServiceIndex<T> implements PlannerCache {
  readonly #valueFor: (service: Service) => T | null;
  readonly #values = new Map<string, T>();

  /** @param valueFor - returns null for services that do not concern the planner. */
  constructor(valueFor: (service: Service) => T | null) {
    this.#valueFor = valueFor;
  }

  get ids(): readonly string[] {
    return [...this.#values.keys()];
  }

  get size(): number {
    return this.#values.size;
  }

  has(id: string): boolean {
    return this.#values.has(id);
  }

  get(id: string): T | undefined {
    return this.#values.get(id);
  }

  reset(view: StateView): void {
    this.#values.clear();
    for (const service of view.table("services").all()) this.#put(service.id, service);
  }

  observe(event: RowEvent): void {
    if (event.table === "services") this.#put(event.id, event.after);
  }

  #put(id: string, service: Service | null): void {
    const value = service === null ? null : this.#valueFor(service);
    if (value === null) this.#values.delete(id);
    else this.#values.set(id, value);
  }
}
