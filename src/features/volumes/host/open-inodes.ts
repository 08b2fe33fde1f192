import { existsSync } from "node:fs";
import { type InodeKey, keyOf } from "./file-events.ts";
import { recordsOf, runProgram } from "./programs.ts";

/**
 * Prints the position and inode of each descriptor that can write to a file, and each shared mapping. It
 * asks no file system, because one may be served by a paused container. A process whose first thread has
 * ended has the size 0, and shows its files only in the other threads.
 */
const SCRIPT = String.raw`cd /proc || exit
exec 2>&1
set -- [0-9]* $(grep -ls '^0 ' [0-9]*/statm | sed 's,statm,task/*,')
ended() { [ $? -lt 124 ] || echo failed; }
{ grep -hoE '^[^ ]+ ...s [^ ]+ [^ ]+ [0-9]+' $(printf '%s/maps ' "$@"); ended; }
{ find $(printf '%s/fd ' "$@") -maxdepth 1 -type l -perm -u=w -lname '/*' -printf '%hinfo/%f\n'; ended; } |
  { xargs -r grep -hE '^(pos|ino):'; ended; }`;

const INODE = /^(?:ino:\s|\S+ ...s \S+ \S+ )(\d+)$/;
const GONE = /: No such (file or directory|process)$/;
/** Linux also answers like this for a process that has just ended. */
const DENIED = /^\w+: '?([\d/]+(?:task\/\d+\/)?).*: Permission denied$/;

/**
 * The inodes, of any file system, to which a process can write without an event: through mapped memory, or
 * with asynchronous I/O. Null if Linux does not tell, as before 5.14.
 */
export async function openInodes(signal: AbortSignal): Promise<ReadonlySet<InodeKey> | null> {
  const inodes = new Set<InodeKey>();
  const seen = { position: false, inode: false, error: false };
  const { code } = await runProgram(["sh", "-c", SCRIPT], {
    signal,
    read: async output => {
      for await (const line of recordsOf(output, "\n")) {
        const [, inode] = INODE.exec(line) ?? [];
        seen.inode ||= line.startsWith("ino:");
        if (inode !== undefined) inodes.add(keyOf(BigInt(inode)));
        else if (line.startsWith("pos:")) seen.position = true;
        else seen.error ||= !isGone(line);
      }
    },
  });
  return code !== 0 || seen.error || (seen.position && !seen.inode) ? null : inodes;
}

/** Whether the error is about a process or a descriptor that has ended during the search. */
function isGone(error: string): boolean {
  const [, process] = DENIED.exec(error) ?? [];
  return process === undefined ? GONE.test(error) : !existsSync(`/proc/${process}`);
}
