import { closeSync, readSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { errnoOf } from "../../../base/errors.ts";
import { KIB } from "../../../base/units.ts";

/**
 * Reads the changes of a whole file system from fanotify(7). Events name files by their handles, so they
 * arrive whichever mount or hard link the writer has used.
 */

/** Constants of Linux, which are equal on all processors that swarmd supports. */
const FAN_CLOEXEC = 0x1;
const FAN_NONBLOCK = 0x2;
const FAN_UNLIMITED_QUEUE = 0x10;
const FAN_REPORT_FID = 0x200;
const FAN_REPORT_DFID_NAME = 0xc00;
const FAN_MARK_ADD = 0x1;
const FAN_MARK_FILESYSTEM = 0x100;
const FAN_MODIFY = 0x2;
const FAN_ATTRIB = 0x4;
const FAN_CLOSE_WRITE = 0x8;
const FAN_MOVE = 0xc0;
const FAN_CREATE = 0x100;
const FAN_DELETE = 0x200;
const FAN_MOVE_SELF = 0x800;
const FAN_ONDIR = 0x4000_0000;
const INFO_TYPE_FID = 1;
const AT_FDCWD = -100;

const ENTRY_EVENTS = FAN_CREATE | FAN_DELETE | FAN_MOVE;
const INODE_EVENTS = FAN_MODIFY | FAN_ATTRIB | FAN_MOVE_SELF;

/** Offsets in `struct fanotify_event_metadata`, and in each `struct fanotify_event_info_fid` after it. */
const EVENT = { headerLength: 6, mask: 8 };
const INFO = { length: 2, handleLength: 12, handle: 20 };

/**
 * ext4, XFS and btrfs, by their numbers in statfs(2). Only this kernel changes their files, and a handle
 * begins with the inode number. NFS clients keep handles across upgrades, so that layout is fixed.
 */
const FILE_SYSTEMS = [0xef53, 0x5846_5342, 0x9123_683e];

const BUFFER_BYTES = 256 * KIB;
/** More than an event with two handles and a name takes. */
const EVENT_BYTES_MAX = KIB;

/** The low 32 bits of an inode number. If two files share them, both count as changed. */
export type InodeKey = number;

export function keyOf(inode: bigint): InodeKey {
  return Number(BigInt.asUintN(32, inode));
}

export type FileEvent =
  | { readonly kind: "changed"; readonly inode: InodeKey }
  /** A file that was open for writing has lost its last descriptor or mapping. */
  | { readonly kind: "closed"; readonly inode: InodeKey }
  /** An entry of the directory `inode` has come or gone. The name has one character for each byte. */
  | {
      readonly kind: "entry";
      readonly inode: InodeKey;
      readonly name: string;
      readonly isMovedDirectory: boolean;
    }
  /** Events are missing. */
  | { readonly kind: "gap" };

export class FileEvents implements Disposable {
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Null if the kernel cannot report the changes: before Linux 5.9, or in a subvolume of btrfs. */
  static async of(dir: string): Promise<FileEvents | null> {
    if (!FILE_SYSTEMS.includes((await statfs(dir)).type)) return null;
    // Node.js does not offer these calls.
    const library = (await import("koffi")).default.load(null);
    const init = library.func("int fanotify_init(uint32_t, uint32_t)");
    const mark = library.func("int fanotify_mark(int, uint32_t, uint64_t, int, str)");
    // The usual limit of the queue is reached within a second, while the daemon may be busy.
    const queue = FAN_CLOEXEC | FAN_NONBLOCK | FAN_UNLIMITED_QUEUE;
    const fd: number = init(queue | FAN_REPORT_FID | FAN_REPORT_DFID_NAME, 0);
    if (fd < 0) return null;
    const mask = ENTRY_EVENTS | INODE_EVENTS | FAN_CLOSE_WRITE | FAN_ONDIR;
    if (mark(fd, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, mask, AT_FDCWD, dir) === 0)
      return new FileEvents(fd);
    closeSync(fd);
    return null;
  }

  /** The events up to now. */
  *read(): Generator<FileEvent> {
    const buffer = this.#buffer;
    for (let size = BUFFER_BYTES; size > BUFFER_BYTES - EVENT_BYTES_MAX;) {
      try {
        size = readSync(this.#fd, buffer);
      } catch (error) {
        if (errnoOf(error) !== "EAGAIN") yield { kind: "gap" };
        return;
      }
      for (let at = 0; at < size; at += buffer.readUInt32LE(at)) yield* eventsAt(buffer, at);
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

/** Decodes one record. The kernel merges the events of one file into it. */
function eventsAt(buffer: Buffer, start: number): readonly FileEvent[] {
  const end = start + buffer.readUInt32LE(start);
  const mask = buffer.readUInt32LE(start + EVENT.mask);
  const events: FileEvent[] = [];
  // The directory comes first, and then the file, unless the event is about the directory itself.
  let inode: InodeKey | undefined;
  let at = start + buffer.readUInt16LE(start + EVENT.headerLength);
  for (; at < end; at += buffer.readUInt16LE(at + INFO.length)) {
    inode = buffer.readUInt32LE(at + INFO.handle);
    if (buffer[at] === INFO_TYPE_FID || (mask & ENTRY_EVENTS) === 0) continue;
    const nameAt = at + INFO.handle + buffer.readUInt32LE(at + INFO.handleLength);
    const name = buffer.toString("latin1", nameAt, buffer.indexOf(0, nameAt));
    const isMovedDirectory = (mask & FAN_MOVE) !== 0 && (mask & FAN_ONDIR) !== 0;
    events.push({ kind: "entry", inode, name, isMovedDirectory });
  }
  if (inode === undefined) return [{ kind: "gap" }];
  if (mask & INODE_EVENTS) events.push({ kind: "changed", inode });
  if (mask & FAN_CLOSE_WRITE) events.push({ kind: "closed", inode });
  return events;
}
