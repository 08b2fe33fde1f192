import { statfs } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { finished } from "node:stream/promises";
import { withSignal } from "../../../base/async.ts";
import { SwarmError } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import { MANIFEST } from "../../../model/project-files/fill-manifest.ts";
import { flush } from "../../../system/files/durable.ts";
import { hasHiddenManifest, manifestPathOf } from "../../project-files/host/manifest-place.ts";
import { failureOf, outputOf, runProgram } from "./programs.ts";
import type { Transfer } from "./rsync.ts";

/** Writes and reads archives of volumes with GNU tar. */

const ATTRIBUTES = ["--numeric-owner", "--acls", "--xattrs"];
/** The only namespaces that Linux has. The tar of macOS adds others, such as `com.apple.provenance`. */
const XATTR_NAMESPACES = ["user", "security", "trusted", "system"];
const CREATE = [
  "--create",
  "--xattrs-include=*",
  "--format=posix",
  "--sparse",
  "--warning=no-file-ignored",
];
const EXTRACT = [
  "--extract",
  "--same-owner",
  "--same-permissions",
  ...XATTR_NAMESPACES.map(namespace => `--xattrs-include=${namespace}.*`),
  "--warning=no-timestamp",
  "--warning=no-unknown-keyword",
  // Only with this flag does tar print `END_MARK` at the archive's end, so that a cut-off archive is
  // noticed.
  "--block-number",
];
const END_MARK = "** Block of NULs **";

/** The exit code of tar if a file has changed while it was read. */
const CHANGED_CODE = 1;
/** The kernel takes the times of files from a clock that lags by up to a tick. */
const TICK_MS = 20;

/**
 * Writes the directory as an archive. Fails if anything in it has changed since `startedAtMs`, because
 * a database in such an archive would be damaged. Pass null if no container mounts the directory.
 */
export async function exportFolder(
  { dir, stream, signal }: Transfer,
  startedAtMs: number | null,
): Promise<void> {
  // Only after a flush does the next write to mapped memory give a file a new time.
  if (startedAtMs !== null) await flush(dir, signal);
  const command = ["tar", ...CREATE, ...ATTRIBUTES, "--file=-", "--directory", dir, "."];
  // The manifest, the record of a project's files, may lie next to the directory. Put it into the archive.
  if (await hasHiddenManifest(dir)) {
    const name = basename(manifestPathOf(dir));
    command.push(`--transform=s/^${name}$/.\\/${MANIFEST}/S`, "--directory", dirname(dir), name);
  }
  const end = await runProgram(["sh", "-c", 'exec "$@" >&3', "sh", ...command], { stream, signal });
  const mayHaveChanged = startedAtMs !== null && end.code === CHANGED_CODE;
  if (end.code !== 0 && !mayHaveChanged) throw failureOf("tar", end);
  const changed = startedAtMs === null ? null : await changedSince(dir, startedAtMs, signal);
  // The last bytes of tar may still wait for a slow reader, and the job's report must count them.
  if (changed === null && end.code === 0)
    return withSignal(finished(stream, { readable: false }), signal);
  const what = changed === null || changed === "/" ? "a file" : changed;
  throw new SwarmError(
    "failed_precondition",
    `${what} changed during the export, so the archive is not consistent: ` +
      "stop the services that write to the volume, and export it again",
  );
}

/** An entry at or below the path that has changed since `atMs`, such as `/a`. Null if there is none. */
export async function changedSince(
  path: string,
  atMs: number,
  signal: AbortSignal,
): Promise<string | null> {
  const since = `@${((atMs - TICK_MS) / 1000).toFixed(3)}`;
  const entry = await outputOf(
    ["find", path, "-ignore_readdir_race", "-newerct", since, "-printf", "/%P", "-quit"],
    signal,
  );
  return entry || null;
}

/**
 * Unpacks an archive into the empty directory. tar keeps all entries inside it, and warns of entries
 * that lead outside. The archive is refused on any warning.
 */
export async function importFolder({ dir, stream, signal }: Transfer): Promise<void> {
  const command = ["tar", ...EXTRACT, ...ATTRIBUTES, "--file=-", "--directory", dir];
  const end = await runProgram(["sh", "-c", 'exec "$@" <&3', "sh", ...command], { stream, signal });
  if (end.stderr.includes("Archive is compressed")) {
    throw refusal("it is compressed: unpack it first, for example with gunzip");
  }
  if (end.code !== 0 || end.stderr !== "") {
    // Check the free space, because on a full disk tar may only report a short write.
    const { bavail, bsize } = await statfs(dir);
    const cause = bavail * bsize < MIB ? "the node's disk is full: " : "";
    throw refusal(cause + failureOf("tar", end).message);
  }
  if (!end.stdout.includes(END_MARK)) throw refusal("its end is missing");
  await flush(dir, signal);
}

function refusal(reason: string): SwarmError {
  return new SwarmError("invalid_argument", `the archive was not imported: ${reason}`);
}
