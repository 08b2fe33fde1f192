import type { Action, Round } from "./plan.ts";

/** What users, visitors and the receiver have seen of a project. All times are of the test's clock. */

/** Each is one kept volume. One service mounts the last two, so they are backed up together. */
export const STORES = ["postgres", "sqlite", "uploads"] as const;
export type Store = (typeof STORES)[number];

export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Visit extends Span {
  /** `page` writes nothing, and needs only the start-first service. */
  readonly target: Store | "page";
  /** Unique in its store. */
  readonly record: number;
  /** Empty if the visit was acknowledged. */
  readonly error: string;
  /** The process that has written the record. No two share a name. */
  readonly server: string;
}

/** Only drills, forks and developers write it. */
export const FOREIGN_RECORD = 999_999_999;

/** The records in some stores. */
export type Contents = { readonly [Name in Store]?: readonly number[] };

/**
 * What commands change, by name: `version`, `replicas`, `home of db` and so on. What could not be asked
 * is left out. The `version` of a broken release begins with `broken`.
 */
export type Facts = Readonly<Record<string, string>>;

export interface Command extends Span {
  readonly action: Action;
  readonly line: string;
  /** Null: it was killed, and could not say anything. */
  readonly code: number | null;
  readonly output: string;
  /** The facts after a success. Null: it may change that fact to anything. */
  readonly effect: Readonly<Record<string, string | null>>;
  /** Asked right after its end, until `endMs`. */
  readonly seen: Facts;
}

/** The project while no command, fault, release or move is under way. */
export interface Rest {
  readonly facts: Facts;
  /** The keys of the problems that need attention. */
  readonly problems: readonly string[];
  /** Whether visits of all targets succeed. */
  readonly isWorking: boolean;
}

export interface FaultSpan extends Span {
  /** It hit the database's home right after `status` had promised a failover. */
  readonly wasPromised?: boolean;
  /** The host that it has hit, or what else it has hit. */
  readonly where?: string;
}

/** A look at a standby whose copy swarmd calls verified. */
export interface Audit {
  readonly atMs: number;
  readonly isPromised: boolean;
  readonly hasImage: boolean;
  /** The sums of one round on the two hosts. */
  readonly original: string;
  readonly copy: string;
}

/** Another project has written into its standby volume until that failed, and has deleted the file. */
export interface Runaway extends Span {
  /** When the write failed. */
  readonly failedAtMs: number;
  /** Of the host's disk: before the write, right after its failure, and at the end. */
  readonly freeMb: { readonly before: number; readonly failed: number; readonly after: number };
  /** Whether `status` named the host's pool as full, with the volume. */
  readonly wasNamed: boolean;
}

export interface PlayedRound extends Round, Span {
  readonly commands: readonly Command[];
  /** When the fault really lasted. */
  readonly faulty: FaultSpan | null;
  /** By itself or by hand. */
  readonly hasFailedOver?: boolean;
  readonly before: Rest;
  /** Before anybody has followed the advice of `status`. */
  readonly after: Rest;
}

/** A restore that may have taken effect during its span. */
export interface Restore extends Span {
  readonly stores: readonly Store[];
  /** The time that it named. */
  readonly toMs: number;
  /** Of a whole project: the command has succeeded, and has called its data one moment. */
  readonly isOneMoment?: boolean;
  /** By then, a second restore has brought back what this one had discarded. */
  readonly undoneAtMs?: number;
}

/** The stores as they were read through the site, from `atMs` on. */
export interface Reading {
  readonly atMs: number;
  readonly contents: Contents;
}

/** A listed backup after it was restored, with all stores that were copied together. `atMs`: as listed. */
export interface Backup extends Reading {
  /** Why it could not be restored, or what the database's own check has found. */
  readonly error: string;
}

/** The time in which a container has certainly run. */
export interface ContainerRun extends Span {
  readonly role: "database" | "migration";
  readonly containerId: string;
  readonly host: string;
  /** A signal has ended it. */
  readonly isKilled: boolean;
}

/** The keys of the open problems: an answer of `status`, or what the receiver knows after a message. */
export interface Report {
  readonly atMs: number;
  readonly problems: readonly string[];
  /** The host that each problem of a host names first. */
  readonly blamed?: readonly string[];
}

/** After the last fault, and after following the advice of `status`. */
export interface Ending extends Rest {
  readonly atMs: number;
  /** Stages, pauses, locks, devices and processes that nothing needs. */
  readonly leftovers: readonly string[];
}

/** Each list is in the order of time. */
export interface ProjectHistory {
  readonly rounds: readonly PlayedRound[];
  readonly visits: readonly Visit[];
  readonly restores: readonly Restore[];
  readonly readings: readonly Reading[];
  readonly backups: readonly Backup[];
  readonly containers: readonly ContainerRun[];
  readonly audits?: readonly Audit[];
  readonly runaways?: readonly Runaway[];
  readonly statuses: readonly Report[];
  readonly messages: readonly Report[];
  /** Null while the run goes on. */
  readonly ending: Ending | null;
}

/** How a rule is broken. */
export interface Finding {
  readonly atMs: number;
  readonly text: string;
}

export function overlap(a: Span, b: Span): boolean {
  return a.startMs < b.endMs && b.startMs < a.endMs;
}

export function contains({ startMs, endMs }: Span, atMs: number): boolean {
  return startMs <= atMs && atMs <= endMs;
}

export function hasAction({ steps }: Round, ...actions: readonly Action[]): boolean {
  return steps.some(({ action }) => actions.includes(action));
}
