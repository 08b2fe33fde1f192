import type { Clock } from "../../../src/base/clock.ts";
import type { EngineVolume } from "../../../src/engine/volumes.ts";

export interface Folder {
  readonly ino: number;
  mtimeMs: number;
  records: number[];
  /** What a loss of power leaves of a copy that is not flushed. Null: everything. */
  onDisk: number[] | null;
}

interface Volume extends EngineVolume {
  /** Of the directory that has the folder. */
  readonly ino: number;
  folder: Folder;
  /** The folder was moved away. */
  isBare?: boolean;
  /** The files beside the folder. */
  readonly notes: Map<string, string>;
}

export const DISK_BYTES = 2 ** 40;
const REASONS = {
  EINVAL: "invalid argument",
  ENOENT: "no such file or directory",
  ENOSPC: "no space left on device",
};

export function fileError(code: keyof typeof REASONS, path: string): Error {
  return Object.assign(new Error(`${code}: ${REASONS[code]}, ${path}`), { code });
}

/** The disk of an Engine. The data of a volume is a list of records. */
export class Volumes {
  readonly byName = new Map<string, Volume>();
  readonly root: string;
  isFull = false;
  readonly #clock: Clock;
  #inodes = 0;

  constructor(host: string, clock: Clock) {
    this.root = `/${host}`;
    this.#clock = clock;
  }

  get freeBytes(): number {
    return this.isFull ? 0 : DISK_BYTES;
  }

  /** Does nothing if it exists. */
  create(Name: string, Labels: EngineVolume["Labels"] = null): Volume {
    return this.byName.getOrInsertComputed(Name, () => {
      const Mountpoint = `${this.root}/volumes/${Name}/_data`;
      this.needRoom(Mountpoint);
      const folder = { ino: ++this.#inodes, mtimeMs: 0, records: [], onDisk: null };
      const { ino } = folder;
      return { Name, Labels, Driver: "local", Mountpoint, ino, folder, notes: new Map() };
    });
  }

  /** The volume that the path is in. */
  at(path: string): Volume {
    const volume = this.byName.get(path.split("/")[3] ?? "");
    if (volume === undefined) throw fileError("ENOENT", path);
    return volume;
  }

  needRoom(path: string): void {
    if (this.isFull) throw fileError("ENOSPC", path);
  }

  recordsIn(dir: string): readonly number[] {
    return [...this.at(dir).folder.records];
  }

  /** Writes like a database, which syncs. */
  append(folder: Folder, record: number): void {
    folder.records.push(record);
    folder.onDisk?.push(record);
    folder.mtimeMs = this.#clock.nowMs();
  }

  /** Writes like a program that copies, which does not sync. */
  fill(dir: string, records: readonly number[]): void {
    const { folder } = this.at(dir);
    if (records.length > 0) this.needRoom(dir);
    folder.onDisk ??= folder.records;
    folder.records = [...records];
    folder.mtimeMs = this.#clock.nowMs();
  }

  flush(): void {
    for (const { folder } of this.byName.values()) folder.onDisk = null;
  }

  loseCache(): void {
    for (const { folder } of this.byName.values()) folder.records = folder.onDisk ?? folder.records;
    this.flush();
  }
}
