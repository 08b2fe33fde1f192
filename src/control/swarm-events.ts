import { withoutClusterDigests } from "../model/service/options/cluster-image.ts";
import { readService } from "../model/service/read-service.ts";
import { replicasOf } from "../model/service/replicas.ts";
import type { Backup } from "../model/state/bucket-rows.ts";
import type { Commit, RowEvent } from "../model/state/change.ts";
import type { Config, Member, Network, Node, Secret, Service } from "../model/state/rows.ts";
import { hostnameOf } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";
import { usersOf } from "../model/volumes/users.ts";
import type { StateStore } from "../state/ports.ts";

/** Docker keeps the same number for `since`. */
const MAX_KEPT_EVENTS = 256;

/** Docker's event message with scope "swarm". */
export interface SwarmEvent {
  readonly type: "node" | "service" | "secret" | "config" | "network" | "backup";
  readonly action: "create" | "update" | "remove" | "fail";
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** The leader's clock at the commit, which is the same on every manager. */
  readonly timeMs: number;
}

/** The cluster's events as they are committed. */
export interface SwarmEventFeed {
  /** The last events, oldest first. */
  recent(): readonly SwarmEvent[];
  /** Called synchronously for each new event. Returns an unsubscribe. */
  subscribe(listener: (event: SwarmEvent) => void): () => void;
}

/** Turns commits into Docker's events (moby daemon/events.go). Tasks have no events. */
export class SwarmEventLog implements SwarmEventFeed {
  readonly #recent: SwarmEvent[] = [];
  readonly #listeners = new Set<(event: SwarmEvent) => void>();
  readonly #stop: () => void;
  readonly #store: StateStore;

  constructor(store: StateStore) {
    this.#store = store;
    this.#stop = store.onCommit(commit => this.#onCommit(commit));
  }

  recent(): readonly SwarmEvent[] {
    return this.#recent;
  }

  subscribe(listener: (event: SwarmEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  close(): void {
    this.#stop();
    this.#listeners.clear();
  }

  #onCommit(commit: Commit): void {
    for (const change of commit.events) {
      const plainEvent = toEvent(change, this.#store.view, commit.nowMs);
      if (plainEvent === null) continue;
      const { by } = commit;
      const event = by
        ? { ...plainEvent, attributes: { ...plainEvent.attributes, by } }
        : plainEvent;
      this.#recent.push(event);
      if (this.#recent.length > MAX_KEPT_EVENTS) this.#recent.shift();
      for (const listener of this.#listeners) listener(event);
    }
  }
}

type Attributes = Record<string, string>;

interface EventSource<Row> {
  readonly type: SwarmEvent["type"];
  readonly name: (row: Row) => string;
  /** Attributes of an update; null if no visible field has changed. */
  readonly changes: (before: Row, after: Row) => Attributes | null;
  /** Whether users no longer see the row. */
  readonly gone?: (row: Row) => boolean;
}

/** The event for a change of a row; null if users see no change. A null row does not exist. */
function describe<Row extends { readonly id: string }>(
  kind: EventSource<Row>,
  before: Row | null,
  after: Row | null,
  timeMs: number,
): SwarmEvent | null {
  const isGone = (row: Row | null): row is null => row === null || kind.gone?.(row) === true;
  const row = isGone(after) ? before : after;
  if (row === null || (isGone(before) && isGone(after))) return null;
  const base = { type: kind.type, id: row.id, timeMs };
  const attributes = { name: kind.name(row) };
  if (isGone(before)) return { ...base, action: "create", attributes };
  if (isGone(after)) return { ...base, action: "remove", attributes };
  const changes = kind.changes(before, after);
  if (changes === null) return null;
  return { ...base, action: "update", attributes: { ...attributes, ...changes } };
}

function toEvent(change: RowEvent, view: StateView, timeMs: number): SwarmEvent | null {
  switch (change.table) {
    case "nodes":
      return describe(nodesIn(view), change.before, change.after, timeMs);
    case "members":
      return change.after === null ? demoted(view, change.before, timeMs) : null;
    case "services":
      return describe(SERVICE, change.before, change.after, timeMs);
    case "secrets":
      return describe(SECRET, change.before, change.after, timeMs);
    case "configs":
      return describe(CONFIG, change.before, change.after, timeMs);
    case "networks":
      return describe(NETWORK, change.before, change.after, timeMs);
    case "backups":
      return backupEvent(view, change.before, change.after, timeMs);
    default:
      return null;
  }
}

/** The event for a new backup, or a failed backup or check. Users see it if they may see its `service`. */
function backupEvent(
  view: StateView,
  before: Backup | null,
  after: Backup | null,
  timeMs: number,
): SwarmEvent | null {
  if (before === null || after === null) return null;
  const { id, last, failure, check } = after;
  const service = usersOf(view, id)[0]?.service.spec.Name;
  const attributes = { name: id, ...(service && { service }) };
  const event = { type: "backup", id, timeMs } as const;
  const newFailure = failure?.atMs === before.failure?.atMs ? null : failure;
  const newCheck = check?.atMs === before.check?.atMs ? null : check;
  const error = newFailure?.message || newCheck?.problem;
  if (error) return { ...event, action: "fail", attributes: { ...attributes, error } };
  const isNewBackup = last?.atMs !== before.last?.atMs;
  return isNewBackup ? { ...event, action: "create", attributes } : null;
}

/** `name.old` and `name.new` where they differ. */
function difference(name: string, before: string, after: string): Attributes {
  return before === after ? {} : { [`${name}.old`]: before, [`${name}.new`]: after };
}

const nodeName = (node: Node): string => node.spec.Name || hostnameOf(node) || node.id;

/**
 * Describes node events. A demotion changes the role only once the node has left the Raft group
 * (SwarmKit's `Node.Role`). Docker's `leader` and `reachability` are omitted: stored nodes lack them.
 */
function nodesIn(view: StateView): EventSource<Node> {
  return {
    type: "node",
    name: nodeName,
    changes: (before, after) => {
      const isDemotion = before.spec.Role === "manager" && after.spec.Role === "worker";
      const attributes = {
        ...difference("availability", before.spec.Availability, after.spec.Availability),
        ...(isDemotion && isMember(view, after.id)
          ? {}
          : difference("role", before.spec.Role, after.spec.Role)),
        ...difference("state", before.status.state, after.status.state),
      };
      const specChanged = JSON.stringify(before.spec) !== JSON.stringify(after.spec);
      return specChanged || Object.keys(attributes).length > 0 ? attributes : null;
    },
  };
}

function isMember(view: StateView, nodeId: string): boolean {
  return [...view.table("members").all()].some(member => member.nodeId === nodeId);
}

/** The event for a completed demotion. Null for a manager that left by itself or was removed. */
function demoted(view: StateView, member: Member | null, timeMs: number): SwarmEvent | null {
  const node = member === null ? undefined : view.table("nodes").get(member.nodeId);
  if (node === undefined || node.spec.Role === "manager") return null;
  const attributes = { name: nodeName(node), ...difference("role", "manager", "worker") };
  return { type: "node", action: "update", id: node.id, attributes, timeMs };
}

/** The old and new image. A new build with the same name counts as a change. */
function imageChange(before: Service, after: Service): Attributes {
  const old = readService(before.spec).image;
  const now = readService(after.spec).image;
  return old === now
    ? {}
    : { "image.old": withoutClusterDigests(old), "image.new": withoutClusterDigests(now) };
}

function replicasText(service: Service): string {
  const { mode } = readService(service.spec);
  return mode === "replicated" ? String(replicasOf(service)) : "";
}

/** What happened to the schedule of a service: a run failed, or none was started when it was due. */
function runText({ schedule: before }: Service, { schedule: after }: Service): Attributes {
  if ((after?.failed ?? 0) > (before?.failed ?? 0)) return { run: "failed" };
  const skipped = after?.skipped ?? null;
  return skipped !== null && skipped.dueMs !== before?.skipped?.dueMs ? { run: "skipped" } : {};
}

const SERVICE: EventSource<Service> = {
  type: "service",
  name: service => service.spec.Name,
  gone: service => service.pendingDelete,
  changes: (before, after) => {
    const attributes = {
      ...imageChange(before, after),
      ...difference("replicas", replicasText(before), replicasText(after)),
      ...(after.updateStatus === null
        ? {}
        : difference("updatestate", before.updateStatus?.state ?? "", after.updateStatus.state)),
      ...runText(before, after),
    };
    const hasOtherChange =
      before.specVersion !== after.specVersion ||
      JSON.stringify(before.endpoint) !== JSON.stringify(after.endpoint);
    return hasOtherChange || Object.keys(attributes).length > 0 ? dropEmpty(attributes) : null;
  },
};

/** Drops empty attributes, such as the old state of an update that has just begun. */
function dropEmpty(attributes: Attributes): Attributes {
  return Object.fromEntries(Object.entries(attributes).filter(([, value]) => value !== ""));
}

const noAttributes = (): Attributes => ({});

const SECRET: EventSource<Secret> = {
  type: "secret",
  name: secret => secret.spec.Name,
  changes: noAttributes,
};

const CONFIG: EventSource<Config> = {
  type: "config",
  name: config => config.spec.Name,
  changes: noAttributes,
};

const NETWORK: EventSource<Network> = {
  type: "network",
  name: network => network.spec.Name,
  changes: noAttributes,
};
