import { existsSync } from "node:fs";
import { ClassicLevel } from "classic-level";
import { errnoOf, errorMessage, isDiskFull, SwarmError } from "../base/errors.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import type { NodeDescription, TaskStatus } from "../model/state/rows.ts";
import { withLevelCopy } from "../system/files/level-scratch.ts";
import { withoutCredentials } from "./core/credentials.ts";
import type { Goal, StopReason } from "./core/task-machine.ts";

/** What a node stores about one task. */
export interface TaskRecord {
  readonly assigned: AssignedTask;
  readonly goal: Goal;
  readonly status: TaskStatus;
  readonly stopReason: StopReason | null;
  /** When the container got its stop signal, if it did not end at once. */
  readonly signaledAtMs?: number;
  /**
   * When the task started a database server on a volume without a database. A failure soon afterwards may
   * have left the database half initialized.
   */
  readonly firstStartAtMs?: number;
  /** Set if the task has the container of its predecessor. */
  readonly adoption?: {
    /** The container's log before this time is not the task's. */
    readonly atMs: number;
    /**
     * When the container last exited before this task took it over. As long as the Engine shows this time,
     * the exit is the predecessor's, and this task has not run.
     */
    readonly finishedAtMs: number;
  };
}

/**
 * The worker's data on disk, one row for each assigned task. It never contains secrets, configs or
 * registry credentials. A power loss may destroy the last writes. That does no harm: the containers
 * are gone too, and the managers send the assignments again.
 */
export interface LocalStore {
  load(): Promise<readonly TaskRecord[]>;
  /** Saves some tasks and deletes others, all or nothing. */
  save(records: readonly TaskRecord[], forget: readonly string[]): Promise<void>;
  loadDescription(): Promise<NodeDescription | null>;
  saveDescription(description: NodeDescription): Promise<void>;
  clear(): Promise<void>;
  close(): Promise<void>;
}

const TASK_PREFIX = "task/";
/** Sorts after all keys of tasks, because "0" follows "/". */
const TASK_END = "task0";
const DESCRIPTION_KEY = "description";
/**
 * Small buffers. LevelDB keeps every version of a row in memory until the write buffer (by default 4
 * MB) is full. Rows are read only at the start, so a cache is of no use.
 */
const MEMORY = { writeBufferSize: 256 * 1024, cacheSize: 256 * 1024 } as const;

async function open(db: ClassicLevel<string, string>): Promise<void> {
  const { location: path } = db;
  try {
    await db.open();
  } catch (error) {
    const cause = error instanceof Error ? (error.cause ?? error) : error;
    const text = `cannot open the worker's task database ${path}: ${errorMessage(cause)}`;
    const isDamaged = errnoOf(cause) === "LEVEL_CORRUPTION";
    throw new SwarmError(isDamaged ? "data_loss" : "unavailable", text, { path }, error);
  }
}

/** A LocalStore in a LevelDB folder. */
export class LevelLocalStore implements LocalStore {
  readonly #db: ClassicLevel<string, string>;
  /** Rows to write, the latest of each key; null deletes the row. */
  readonly #pending = new Map<string, string | null>();
  #writing: Promise<void> = Promise.resolve();
  /** The write that waits for `#writing`, and will take all of `#pending`. Null if none is queued. */
  #next: Promise<void> | null = null;
  /** After a failure of the disk, LevelDB refuses all writes until it is opened again. */
  #mustReopen: boolean;

  private constructor(db: ClassicLevel<string, string>) {
    this.#db = db;
    this.#mustReopen = db.status !== "open";
  }

  /**
   * Opens or creates the store. Throws data_loss if it is damaged, and unavailable if it cannot be used
   * now. LevelDB cannot open on a full disk. The store is then returned anyway: reads use a temporary copy,
   * and each write tries to open the database again.
   */
  static async open(dir: string): Promise<LevelLocalStore> {
    const db = new ClassicLevel<string, string>(dir, MEMORY);
    await open(db).catch((error: unknown) => {
      if (!isDiskFull(error) || !existsSync(dir)) throw error;
    });
    return new LevelLocalStore(db);
  }

  /** Reads from the database, or from a temporary copy if a full disk has kept it from opening. */
  #read<T>(read: (db: ClassicLevel<string, string>) => Promise<T>): Promise<T> {
    if (this.#db.status === "open") return read(this.#db);
    return withLevelCopy(this.#db.location, async dir => {
      const copy = new ClassicLevel<string, string>(dir, MEMORY);
      await open(copy);
      return read(copy).finally(() => copy.close());
    });
  }

  async load(): Promise<readonly TaskRecord[]> {
    const values = await this.#read(db => db.values({ gt: TASK_PREFIX, lt: TASK_END }).all());
    return values.map(value => JSON.parse(value) as TaskRecord);
  }

  /** Erases the earlier versions of the tasks' rows, which LevelDB otherwise keeps in its files for long. */
  async compact(): Promise<void> {
    await this.#db.compactRange(TASK_PREFIX, TASK_END);
  }

  save(records: readonly TaskRecord[], forget: readonly string[]): Promise<void> {
    for (const record of records) {
      const stored = { ...record, assigned: withoutCredentials(record.assigned) };
      this.#pending.set(TASK_PREFIX + record.assigned.task.id, JSON.stringify(stored));
    }
    for (const taskId of forget) this.#pending.set(TASK_PREFIX + taskId, null);
    return this.#flush();
  }

  /** One write at a time, in the order of the calls. Calls during a write share the next one. */
  #flush(): Promise<void> {
    this.#next ??= this.#writing.then(
      () => this.#write(),
      () => this.#write(),
    );
    return this.#next;
  }

  #write(): Promise<void> {
    const rows = [...this.#pending];
    this.#pending.clear();
    this.#next = null;
    this.#writing = this.#writeRows(rows);
    return this.#writing;
  }

  async #writeRows(rows: readonly (readonly [string, string | null])[]): Promise<void> {
    if (this.#mustReopen) {
      await this.#db.close();
      await open(this.#db);
    }
    // This stays set if the write throws.
    this.#mustReopen = true;
    const batch = this.#db.batch();
    for (const [key, value] of rows) {
      if (value === null) batch.del(key);
      else batch.put(key, value);
    }
    await batch.write();
    this.#mustReopen = false;
  }

  async loadDescription(): Promise<NodeDescription | null> {
    const value = await this.#read(db => db.get(DESCRIPTION_KEY));
    return value === undefined ? null : (JSON.parse(value) as NodeDescription);
  }

  async saveDescription(description: NodeDescription): Promise<void> {
    this.#pending.set(DESCRIPTION_KEY, JSON.stringify(description));
    await this.#flush();
  }

  async clear(): Promise<void> {
    await this.#flush();
    await this.#db.clear();
  }

  async close(): Promise<void> {
    try {
      await this.#flush();
    } finally {
      await this.#db.close();
    }
  }
}
