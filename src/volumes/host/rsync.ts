import { constants } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { isEmptyFolder } from "./folders.ts";
import {
  failureOf,
  flush,
  outputOf,
  type ProgramOptions,
  runProgram,
  WITH_DAEMON,
} from "./programs.ts";

/** Copies a folder with rsync, through a stream or on this host. docs/design/volumes.md has the reasons. */

/** In a chroot, links that a container makes during the copy cannot lead to files of the host. */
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

/** Connects rsync's socket with the stream, and closes it when the stream ends. */
const CONNECT = "exec 4<&0 2>/dev/null; cat <&4 >&3 & cat <&3; kill $!";

const COPY_FLAGS = [
  "-aHAX",
  "--numeric-ids",
  "--delete",
  "--inplace",
  "--no-whole-file",
  // By default, rsync misses a second write within the same second.
  "--modify-window=-1",
];

/** Files have changed or vanished while they were read. */
const CHANGED_CODES: readonly (number | null)[] = [23, 24];

/** Some file systems round the time of a write down by up to this much. */
const COARSE_TIME_MS = 2_000;

export interface Transfer {
  readonly dir: string;
  readonly stream: Duplex;
  readonly signal: AbortSignal;
}

export async function hasRsync(signal: AbortSignal): Promise<boolean> {
  return (await runProgram(["sh", "-c", "command -v rsync"], { signal })).code === 0;
}

async function writeSenderConfig(runDir: string): Promise<string> {
  const config = join(runDir, "rsyncd.conf");
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  // Another sender may be reading the file, so it is not truncated.
  await writeFile(config, SENDER_CONFIG, { flag: constants.O_WRONLY | constants.O_CREAT });
  return config;
}

/** Lets the other side read the folder, and nothing else. That side learns of errors. */
export async function sendFolder({ dir, stream, signal }: Transfer, runDir: string): Promise<void> {
  const config = await writeSenderConfig(runDir);
  const script = 'exec rsync --daemon --config="$0" <&3 >&3';
  await runProgram(["sh", "-c", script, config], { stream, signal, env: { SWARMD_VOLUME: dir } });
}

/**
 * Makes the folder equal to that of the sender, and writes it to disk.
 *
 * @param flushedAtMs - when the source was flushed, if programs may be writing to it. Null if none runs.
 */
export async function receiveFolder(
  { dir, stream, signal }: Transfer,
  flushedAtMs: number | null,
): Promise<void> {
  const isLive = flushedAtMs !== null;
  const options = { stream, signal, env: { RSYNC_CONNECT_PROG: CONNECT } };
  await fetchInto(dir, isLive ? CHANGED_CODES : [], options);
  if (isLive) await prepareNextRound(dir, flushedAtMs, signal);
  await flush(dir, signal);
}

/** What a copy of a folder that programs write to may lack, as exit codes of rsync. */
const GAPS = { none: [], vanished: [24], any: CHANGED_CODES } as const;

/** Makes `to` equal to `from`, a folder of this host. */
export async function copyFolder(
  copy: { readonly from: string; readonly to: string; readonly gaps: keyof typeof GAPS },
  runDir: string,
  signal: AbortSignal,
): Promise<void> {
  const env = {
    RSYNC_CONNECT_PROG: 'exec rsync --daemon --config="$SWARMD_CONFIG"',
    SWARMD_CONFIG: await writeSenderConfig(runDir),
    SWARMD_VOLUME: copy.from,
  };
  await fetchInto(copy.to, GAPS[copy.gaps], { signal, env });
}

async function fetchInto(
  dir: string,
  tolerated: readonly (number | null)[],
  options: ProgramOptions,
): Promise<void> {
  const flags = (await isEmptyFolder(dir)) ? [...COPY_FLAGS, "--sparse"] : COPY_FLAGS;
  const command = [...WITH_DAEMON, "rsync", ...flags, "rsync://source/volume/", `${dir}/`];
  const end = await runProgram(command, options);
  if (end.code !== 0 && !tolerated.includes(end.code)) throw failureOf("rsync", end);
}

/**
 * A write through mapped memory changes the time of a file only if its page was clean. So files that
 * changed since the flush lose their time, and are compared again. Further names of a file go, because
 * a write in place would change them too, although the source may have separate files by then.
 */
export async function prepareNextRound(
  dir: string,
  flushedAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const since = `@${Math.floor((flushedAtMs - COARSE_TIME_MS) / 1000)}`;
  const links = ["-links", "+1", "-delete"];
  const recent = ["-newermt", since, "-exec", "touch", "-c", "-m", "-d", "@1", "{}", "+"];
  await outputOf(["find", dir, "-type", "f", "(", ...links, "-o", ...recent, ")"], signal);
}
