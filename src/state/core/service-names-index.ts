import type { Service } from "../../model/state/rows.ts";

/** A `RowIndex` from a name to the ids of the services, or stored specs, whose spec refers to that name. */
export class ServiceNamesIndex<Row extends Pick<Service, "id" | "spec"> = Service> {
  readonly #ids = new Map<string, Set<string>>();
  readonly #namesOf: (row: Row) => Iterable<string>;

  /** @param namesOf - must not throw; for a malformed spec it returns no names. */
  constructor(namesOf: (row: Row) => Iterable<string>) {
    this.#namesOf = namesOf;
  }

  admits(): boolean {
    return true;
  }

  changed(before: Row | undefined, after: Row | undefined): void {
    if (before?.spec === after?.spec) return;
    if (before !== undefined) {
      for (const name of this.#namesOf(before)) this.#remove(name, before.id);
    }
    if (after !== undefined) {
      for (const name of this.#namesOf(after)) this.#add(name, after.id);
    }
  }

  of(name: string): Iterable<string> {
    return this.#ids.get(name) ?? [];
  }

  #add(name: string, id: string): void {
    this.#ids.getOrInsertComputed(name, () => new Set()).add(id);
  }

  #remove(name: string, id: string): void {
    const ids = this.#ids.get(name);
    ids?.delete(id);
    if (ids?.size === 0) this.#ids.delete(name);
  }
}
