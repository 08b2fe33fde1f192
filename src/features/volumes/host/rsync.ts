import { constants } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Duplex, Writable } from "node:stream";
import { MIB } from "../../../base/units.ts";
import { joinStreams } from "../../../rpc/tunnel/stream.ts";
import { flush } from "../../../system/files/durable.ts";
import { loopbackPair } from "../../../system/sockets/loopback-pair.ts";
import { type Changes, clearChanges, isEmpty } from "./changes.ts";
import {
  FileLists,
  type ListSource,
  LOST_TIME_S,
  listAndFlush,
  listOfFolder,
  listOfStream,
  pathList,
  sendList,
} from "./file-list.ts";
import { isEmptyFolder } from "./folders.ts";
import { failureOf, outputOf, type ProgramOptions, runProgram, WITH_DAEMON } from "./programs.ts";

/**
 * Copies a directory with rsync, through a stream or on this host (docs/design/volumes.md). A copy takes
 * several *rounds*: *live* rounds while containers still write, and a last round while they are stopped or
 * paused, which must be short and exact.
 */

/** The sender runs in a chroot, so links that a container creates cannot lead to files of the host. */
const SENDER_CONFIG = `reverse lookup = no
log file = /dev/null
[volume]
path = %SWARMD_VOLUME%
use chroot = yes
read only = yes
uid = 0
gid = 0
numeric ids = yes
munge symlinks = no
`;

/**
 * The shell command of the sender. If a listed file has become a FIFO, rsync waits for ever to open it. So
 * a sender that has not woken for two seconds gets a SIGCHLD. That fails the open, after which rsync goes on
 * and ends with code 23. Its other waits continue after the signal.
 */
const SEND = `while sleep 2 && now=$(grep ctxt_switches /proc/$$/status); do
  [ "$now" != "$last" ] || kill -s CHLD $$; last=$now
done >/dev/null 2>&1 &
exec rsync --daemon --config="$SWARMD_CONFIG"`;

/**
 * The shell command that rsync runs in place of a TCP connection. It connects rsync (on stdin and stdout)
 * with the stream (file descriptor 3), and ends when the stream ends.
 */
const CONNECT = "exec 4<&0 2>/dev/null; cat <&4 >&3 & cat <&3; kill $!";

const COPY_FLAGS = [
  "-aHAX",
  "--numeric-ids",
  "--inplace",
  "--no-whole-file",
  // By default, rsync misses a second write within the same second.
  "--modify-window=-1",
];

export const CLONE = ["cp", "--archive", "--reflink=always"];

/**
 * The exit codes of rsync that each mode tolerates: files vanished (24), or changed while being read
 * (23).
 */
const TOLERATED_CODES = { none: [], vanished: [24], any: [23, 24] } as const;
type Tolerance = keyof typeof TOLERATED_CODES;

/** `--sparse` makes rsync much slower, so it is used only if it saves at least this much. */
const HOLE_BYTES_MIN = MIB;

/** Some file systems round the time of a write down by up to this much. */
export const COARSE_TIME_MS = 2_000;

export interface Transfer {
  readonly dir: string;
  readonly stream: Duplex;
  readonly signal: AbortSignal;
}

export async function hasRsync(signal: AbortSignal): Promise<boolean> {
  const end = await runProgram(["sh", "-c", "command -v rsync"], { signal });
  if (end.code === null) throw failureOf("the search for rsync", end);
  return end.code === 0;
}

/** Writes the sender's configuration, and returns the variables that `SEND` needs. */
async function senderEnv(dir: string, runDir: string): Promise<Record<string, string>> {
  const config = join(runDir, "rsyncd.conf");
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  // Another sender may be reading the file, so it is not truncated.
  await writeFile(config, SENDER_CONFIG, { flag: constants.O_WRONLY | constants.O_CREAT });
  return { SWARMD_CONFIG: config, SWARMD_VOLUME: dir };
}

/** Sends the list of the directory's files, and then serves it. */
export async function sendFolder(
  transfer: Transfer,
  { isLive, list }: { readonly isLive: boolean; readonly list?: ListSource | undefined },
  runDir: string,
): Promise<void> {
  const { dir, stream, signal } = transfer;
  await sendList(list ?? listOfFolder(dir, isLive, signal), stream, signal);
  await serveFolder(transfer, runDir);
}

/** Serves the directory, read-only, to the other end of the stream. Errors of rsync are reported there. */
export async function serveFolder(
  { dir, stream, signal }: Transfer,
  runDir: string,
): Promise<void> {
  const env = await senderEnv(dir, runDir);
  // Give rsync a TCP socket as stdin. Otherwise rsync 3.5.1 serves the directory to everybody on port 873.
  const { near, far } = await loopbackPair(signal);
  joinStreams(stream, near);
  await runProgram(["sh", "-c", SEND], { socket: far, signal, env }).finally(() => far.destroy());
}

/** Makes the directory equal to the sender's, and flushes it to disk. Returns what `copyFolder` does. */
export async function receiveFolder(
  { dir, stream, signal }: Transfer,
  { isLive }: { readonly isLive: boolean },
): Promise<boolean> {
  const lists = await FileLists.of(dir, listOfStream(stream, signal), signal);
  const isWhole = await update(dir, lists, isLive ? "any" : "none", remoteSender(stream, signal));
  await flush(dir, signal);
  // Accept only after the flush: a power cut could leave files with the right size and time, but no data.
  await lists.accept();
  return isWhole;
}

/** As `copyChanges`, from a sender that serves its directory. Flushes the copy. */
export async function receiveChanges(
  { dir, stream, signal }: Transfer,
  changes: Changes,
): Promise<void> {
  if (isEmpty(changes)) return;
  const addedHoles = await clearChanges(dir, changes, { keepsFiles: true }, signal);
  await fetchChanges(dir, changes, addedHoles, remoteSender(stream, signal));
  await flush(dir, signal);
}

function remoteSender(stream: Duplex, signal: AbortSignal): ProgramOptions {
  return { stream, signal, env: { RSYNC_CONNECT_PROG: CONNECT } };
}

/** Two folders of this host. */
export interface LocalCopy {
  readonly from: string;
  readonly to: string;
  readonly runDir: string;
}

/**
 * Makes `to` equal to `from` while programs may be writing. `tolerance` says which errors are ignored.
 * If any are, this is a live round, whose list ends with a flush of `from`.
 * Returns whether the copy is *whole*: rsync has failed on no file that still exists.
 */
export async function copyFolder(
  copy: LocalCopy,
  tolerance: Tolerance,
  signal: AbortSignal,
  list: ListSource = tolerance === "none"
    ? listOfFolder(copy.from, /* isLive */ true, signal)
    : listAndFlush(copy.from, signal),
): Promise<boolean> {
  const lists = await FileLists.of(copy.to, list, signal);
  const isWhole = await update(copy.to, lists, tolerance, { signal, env: await localSender(copy) });
  await lists.accept();
  return isWhole;
}

/** Makes a whole copy equal to `from` again, to which nothing writes. No other entries are read. */
export async function copyChanges(
  copy: LocalCopy,
  changes: Changes,
  { isClone }: { readonly isClone: boolean },
  signal: AbortSignal,
): Promise<void> {
  if (isEmpty(changes)) return;
  const addedHoles = await clearChanges(copy.to, changes, { keepsFiles: !isClone }, signal);
  if (isClone) {
    // rsync then finds these files equal, and does the rest.
    const list = pathList(changes.files.map(({ path }) => `.${path}`));
    const command = [...WITH_DAEMON, "xargs", "-0r", ...CLONE, "--parents", "-t", copy.to];
    const write = async (input: Writable): Promise<void> => void input.write(list);
    const end = await runProgram(command, { signal, cwd: copy.from, write });
    if (end.code !== 0) throw failureOf("cp", end);
  }
  await fetchChanges(copy.to, changes, addedHoles, { signal, env: await localSender(copy) });
}

async function fetchChanges(
  dir: string,
  { files, others }: Changes,
  addedHoles: number,
  options: ProgramOptions,
): Promise<void> {
  // With `./` in front of the paths, rsync also copies the attributes of the top directory.
  const list = pathList([...others, ...files.map(({ path }) => path)].map(path => `.${path}`));
  const isSparse = addedHoles >= HOLE_BYTES_MIN;
  await fetchInto(
    dir,
    { tolerance: "none", isSparse, scope: ["--files-from=-", "--from0"] },
    {
      ...options,
      // Otherwise rsync compares each file that it gets with each path in the list.
      env: { ...options.env, RSYNC_OLD_ARGS: "1" },
      write: async input => void input.write(list),
    },
  );
}

/**
 * Makes `to` equal to `from` after `copyFolder` and `prepareNextRound`, while the writers are paused.
 * To keep the pause short, rsync starts before the list of files is ready. It runs again in the rare
 * case that the list shows changes which it could have missed, or new holes.
 */
export async function finishCopy(
  copy: LocalCopy,
  flushedAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { from, to } = copy;
  const options = { signal, env: await localSender(copy) };
  let kill = (): void => undefined;
  const onStart = (_: number, killIt: () => void): void => {
    kill = killIt;
  };
  const early = fetchInto(to, { tolerance: "none", isSparse: false }, { ...options, onStart });
  const ended = Promise.allSettled([early]).then(() => {
    // Never kill an ended rsync: its process id may have been reused.
    kill = () => undefined;
  });
  let lists: FileLists;
  try {
    const isLive = false;
    lists = await FileLists.of(to, listOfFolder(from, isLive, signal), signal);
    let hasOldTime = false;
    const holes = await lists.visitChanges(({ modifiedAtMs }) => {
      // The early rsync could miss only a changed file with an mtime from before the flush.
      // `prepareNextRound` has made it compare the content of the newer ones.
      hasOldTime ||= modifiedAtMs <= flushedAtMs - COARSE_TIME_MS;
    });
    const isEarlyRunEnough = !hasOldTime && holes.added < HOLE_BYTES_MIN;
    if (isEarlyRunEnough) return await early.then(() => lists.accept());
  } finally {
    kill();
    await ended;
  }
  await update(to, lists, "none", options);
  await lists.accept();
}

/**
 * Makes a directory of the host equal to `from`, which nothing writes to, and flushes it. No file is written
 * in place, because it may have a hard link outside the directory.
 */
export async function overwriteFolder(
  { from, to }: Omit<LocalCopy, "runDir">,
  signal: AbortSignal,
): Promise<void> {
  const flags = ["-aHAX", "--numeric-ids", "--delete-before", "--checksum", "--sparse"];
  await outputOf([...WITH_DAEMON, "rsync", ...flags, `${from}/`, `${to}/`], signal);
  await flush(to, signal);
}

async function localSender({ from, runDir }: LocalCopy): Promise<Record<string, string>> {
  return { RSYNC_CONNECT_PROG: SEND, ...(await senderEnv(from, runDir)) };
}

/** Runs rsync so that it compares every file that the lists show as changed, with `--sparse` if that pays. */
async function update(
  dir: string,
  lists: FileLists,
  tolerance: Tolerance,
  options: ProgramOptions,
): Promise<boolean> {
  let isSparse = true;
  if (await isEmptyFolder(dir)) await lists.forget();
  else {
    const { all, added } = await lists.markChanges();
    // `--sparse` is slow, and writers wait for the last round (tolerance `none`). So there, only newly
    // added holes justify it. Holes that the copy already has are kept without it, except around changes.
    isSparse = (tolerance === "none" ? added : all) >= HOLE_BYTES_MIN;
  }
  return fetchInto(dir, { tolerance, isSparse }, options);
}

interface Fetch {
  readonly tolerance: Tolerance;
  readonly isSparse: boolean;
  /** The flags that say which entries are copied. By default all are, and others are deleted. */
  readonly scope?: readonly string[];
}

/** Returns whether the copy is whole. */
async function fetchInto(
  dir: string,
  { tolerance, isSparse, scope = ["--delete"] }: Fetch,
  options: ProgramOptions,
): Promise<boolean> {
  const flags = [...COPY_FLAGS, ...scope, ...(isSparse ? ["--sparse"] : [])];
  const command = [...WITH_DAEMON, "rsync", ...flags, "rsync://source/volume/", `${dir}/`];
  const end = await runProgram(command, options);
  const isTolerated = TOLERATED_CODES[tolerance].some(code => code === end.code);
  if (end.code !== 0 && !isTolerated) throw failureOf("rsync", end);
  return end.code === 0 || TOLERATED_CODES.vanished.some(code => code === end.code);
}

/**
 * Prepares a copy of a live source for the next rsync.
 * - Files modified since the flush get `LOST_TIME_S`, so that they are compared again: a write through
 *   mapped memory updates the mtime only if its page was clean.
 * - Extra hard links are deleted: an in-place write would change them all, although they may be
 *   separate files in the source by then.
 */
export async function prepareNextRound(
  dir: string,
  flushedAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const since = `@${Math.floor((flushedAtMs - COARSE_TIME_MS) / 1000)}`;
  const links = ["-links", "+1", "-delete"];
  const recent = [
    "-newermt",
    since,
    "-exec",
    "touch",
    "-c",
    "-m",
    "-d",
    `@${LOST_TIME_S}`,
    "{}",
    "+",
  ];
  await outputOf(["find", dir, "-type", "f", "(", ...links, "-o", ...recent, ")"], signal);
}
