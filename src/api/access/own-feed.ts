import type { Person } from "../../model/access/person.ts";
import {
  hideServices,
  isSharedNetwork,
  roleInCluster,
  roleOn,
} from "../../model/access/projects.ts";
import type { FeedNode } from "../../state/feed/core/objects.ts";
import type { FeedLine } from "../../state/feed/core/picture.ts";

/** The fields of the feed that contain messages, which may name services. */
const REASON_FIELDS: ReadonlySet<string> = new Set(["message", "err", "waits"]);

/**
 * Filters the feed of `GET /swarmd/v1/watch` down to the lines that one remote user may see. It must get
 * the feed from the beginning, because whether a task is visible depends on the earlier line of its
 * service.
 */
export class UserFeedFilter {
  readonly #person: Person;
  /** Ids of the objects that the person sees, and of removed services. */
  readonly #visibleIds = new Set<string>();
  /** The names of services that the person may not see. */
  readonly #hiddenServiceNames = new Set<string>();

  constructor(person: Person) {
    this.#person = person;
  }

  /** Returns the lines to show. `text` must consist of whole lines. */
  select(text: string): string {
    const lines = text.split("\n").filter(line => line !== "");
    return lines.map(line => this.#filterLine(JSON.parse(line) as FeedLine) ?? "").join("");
  }

  /**
   * The text of a line, or null if it is hidden. A `put` line adds or changes an object, `gone` removes
   * one, and `reset` starts the feed anew.
   */
  #filterLine(line: FeedLine): string | null {
    if (line.kind === "reset") this.#visibleIds.clear();
    if (line.kind === "gone") {
      if (!this.#visibleIds.has(line.id)) return null;
      // Keep the id of a removed service, because its tasks are removed later.
      if (line.type !== "service") this.#visibleIds.delete(line.id);
    }
    if (line.kind === "put") {
      if (!this.#sees(line)) {
        if (line.type === "service") this.#hiddenServiceNames.add(line.object.name);
        return null;
      }
      this.#visibleIds.add(line.object.id);
      // A user whose roles are only for projects sees no details of nodes.
      if (line.type === "node" && roleInCluster(this.#person) === null) {
        return this.#textOf({ ...line, object: withNameOnly(line.object) });
      }
    }
    return this.#textOf(line);
  }

  /** Serializes a line, and removes the names of hidden services from its messages. */
  #textOf(line: FeedLine): string {
    const isService = (name: string): boolean => this.#hiddenServiceNames.has(name);
    const shown = JSON.stringify(line, (field, value: unknown) =>
      typeof value === "string" && REASON_FIELDS.has(field)
        ? hideServices(this.#person, value, isService)
        : value,
    );
    return `${shown}\n`;
  }

  #sees(line: Extract<FeedLine, { readonly kind: "put" }>): boolean {
    switch (line.type) {
      case "node":
        return true;
      case "task":
        // Services come before their tasks.
        return this.#visibleIds.has(line.object.serviceId);
      case "network":
        // A shared network is attachable and belongs to no project, so every user may join it.
        return this.#hasRoleOn(line.object.name) || isSharedNetwork(line.object);
      default:
        return this.#hasRoleOn(line.object.name);
    }
  }

  #hasRoleOn(name: string): boolean {
    return roleOn(this.#person, name) !== null;
  }
}

/** A node without its address, Engine and resources. Lists of tasks only need its name and state. */
function withNameOnly(node: FeedNode): FeedNode {
  return { ...node, addr: "", engine: "", cpus: 0, memoryBytes: 0 };
}
