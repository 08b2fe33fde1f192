import type { FeedChange } from "./changes.ts";
import type { FeedObjects, FeedType } from "./objects.ts";

/**
 * The reader's side of the feed, for the command line and the web UI (docs/design/feed.md).
 *
 * The feed begins with a snapshot: `reset`, a `put` for each object, and `ready`. A reader that reconnects
 * and has missed little gets `resumed` instead. Then each commit follows as `put` and `gone` lines, which
 * all have the Raft index of that commit.
 */

/** The commit that made a change. The fields are absent in the lines of a snapshot. */
interface Origin {
  readonly index?: number;
  readonly atMs?: number;
  /** Who requested it. Absent: swarmd itself. */
  readonly by?: string;
}

/** A line of the feed (docs/design/feed.md). */
export type FeedLine =
  | (FeedChange & Origin)
  | { readonly kind: "reset"; readonly index: number }
  | {
      readonly kind: "ready" | "resumed";
      readonly index: number;
      readonly cluster: string;
    }
  | {
      readonly kind: "status";
      readonly atMs: number;
      readonly leader: string;
      readonly managers: readonly { readonly nodeId: string; readonly reachable: boolean }[];
    };

type Tables = { readonly [T in FeedType]: Map<string, FeedObjects[T]> };

/** The effect of a line on an object. */
export type PictureChange = {
  readonly [T in FeedType]: {
    readonly type: T;
    readonly before: FeedObjects[T] | null;
    readonly after: FeedObjects[T] | null;
    readonly atMs: number;
    readonly by?: string;
  };
}[FeedType];

/** A reader's local copy of the cluster, built from the lines of the feed. */
export class Picture {
  readonly tables: Tables = {
    node: new Map(),
    service: new Map(),
    task: new Map(),
    network: new Map(),
    secret: new Map(),
    config: new Map(),
  };
  /** The index of the last line. Null until the whole state was received. */
  index: number | null = null;
  /**
   * The index from which to resume after an interruption; null to read the whole state. It is that of
   * the second-to-last commit, because the lines of the last commit may not all have arrived.
   */
  since: number | null = null;
  /** The cluster's id; empty if the manager does not send it. */
  #cluster = "";
  /** Whether the whole state was received. */
  isWhole = false;
  /** Node id of the leader; empty if there is none. Then the picture may be old. */
  leader = "";
  readonly reachable = new Map<string, boolean>();

  /** The query parameters that resume the feed after an interruption. */
  get continuation(): Readonly<Record<string, string>> {
    if (this.since === null) return {};
    const since = String(this.since);
    return this.#cluster === "" ? { since } : { since, cluster: this.#cluster };
  }

  /**
   * Applies a line, and returns how it changed an object. Returns null for lines that are not about an
   * object, and for the lines of a snapshot.
   */
  apply(line: FeedLine): PictureChange | null {
    switch (line.kind) {
      case "reset":
        for (const table of Object.values(this.tables)) table.clear();
        this.isWhole = false;
        // After an interruption before `ready`, the whole state must be sent again.
        this.index = null;
        this.since = null;
        return null;
      case "ready":
      case "resumed":
        this.isWhole = true;
        this.index = line.index;
        this.since = line.index;
        this.#cluster = line.cluster;
        return null;
      case "status":
        this.leader = line.leader;
        this.reachable.clear();
        for (const { nodeId, reachable } of line.managers) this.reachable.set(nodeId, reachable);
        return null;
      case "put":
      case "gone":
        return this.#change(line);
    }
  }

  #change(line: FeedChange & Origin): PictureChange | null {
    const table: Map<string, unknown> = this.tables[line.type];
    const id = line.kind === "put" ? line.object.id : line.id;
    const before = table.get(id) ?? null;
    const after = line.kind === "put" ? line.object : null;
    if (after === null) table.delete(id);
    else table.set(id, after);
    // The first line of a new commit shows that the previous commit has arrived completely.
    if (line.index !== undefined && line.index !== this.index) {
      this.since = this.index;
      this.index = line.index;
    }
    if (!this.isWhole) return null;
    const { type, atMs = 0, by } = line;
    return { type, before, after, atMs, ...(by && { by }) } as PictureChange;
  }
}

/** `web.2`, or `web.w1` for a task of a global service. */
export function taskLabel(picture: Picture, task: FeedObjects["task"]): string {
  const service = picture.tables.service.get(task.serviceId)?.name ?? task.serviceId;
  const place = task.slot > 0 ? task.slot : nodeLabel(picture, task.nodeId);
  return service === "" ? task.id : `${service}.${place}`;
}

export function nodeLabel(picture: Picture, nodeId: string): string {
  return picture.tables.node.get(nodeId)?.name ?? nodeId;
}
