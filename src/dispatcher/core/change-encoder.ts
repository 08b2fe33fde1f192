import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type { AssignedTask, AssignmentChange } from "../../model/node/assignment.ts";

/**
 * Encodes assignments as JSON. It encodes an item once for all nodes that get it, such as an
 * endpoint of an overlay network or the spec of a service.
 */
export class ChangeEncoder {
  /** Encoded items. Items are immutable, and an entry disappears with its item. */
  readonly #items = new WeakMap<object, string>();
  #spec: ServiceSpec | null = null;
  #specJson = "";

  encode(change: AssignmentChange): string {
    if (change.action === "remove") return JSON.stringify(change);
    const item = change.kind === "task" ? this.#task(change.item) : this.#item(change.item);
    return `{"action":"update","kind":"${change.kind}","item":${item}}`;
  }

  #task({ spec, ...others }: AssignedTask): string {
    if (spec !== this.#spec) {
      this.#spec = spec;
      this.#specJson = JSON.stringify(spec);
    }
    // Insert the cached JSON of the spec before the object's closing brace.
    return `${JSON.stringify(others).slice(0, -1)},"spec":${this.#specJson}}`;
  }

  #item(item: object): string {
    return this.#items.getOrInsertComputed(item, () => JSON.stringify(item));
  }
}
