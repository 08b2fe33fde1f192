import { readFile } from "node:fs/promises";
import { posix } from "node:path";
import { errnoOf, orMissing } from "../../../base/errors.ts";
import { type Access, accessOf } from "../../../model/project-files/file-traits.ts";
import { isAtOrBelow, NO_MANIFEST, parentOf } from "../../../model/project-files/fill-plan.ts";
import { replaceFile } from "../../../system/files/durable.ts";
import { mayTakeOwnership, type Owners, type Writer } from "../../../worker/core/file-owner.ts";
import type { Directory } from "./directory.ts";
import { setOwner } from "./new-files.ts";
import { OWN_PREFIX, storedManifest } from "./volume-manifest.ts";

/**
 * Decides which user owns the project's files in a volume. Several services with different users may write
 * to one path. The deployment ranks these *writers*, and the files go to the one that ranks highest,
 * whichever starts first (docs/design/project-files.md). `Owners` maps each uid that was given files to
 * the services that run as that uid. The empty path is the whole volume. A writer without a `service` is a
 * one-off task, and a *privileged* one can write whoever owns the files.
 */

/**
 * The path of the file that records the owners. It is next to the data directory and is not moved with
 * the volume; tasks write it again when they start on the new node.
 */
function recordOf(root: Directory): string {
  return `${root.origin}${OWN_PREFIX}owners`;
}

export async function storedOwners(root: Directory): Promise<Owners> {
  const lines = (await orMissing(readFile(recordOf(root), "utf8")))?.split("\n") ?? [];
  const rows = lines.filter(Boolean).map(line => line.split(" "));
  return new Map(rows.map(([uid, ...services]) => [Number(uid), services]));
}

function textOf(owners: Owners): string {
  return [...owners].map(([uid, services]) => `${[uid, ...services].join(" ")}\n`).join("");
}

export function saveOwners(root: Directory, owners: Owners): Promise<void> {
  return replaceFile(recordOf(root), textOf(owners));
}

/**
 * Makes the writer the owner of a path in the volume, unless a service with a better claim owns it.
 *
 * @param access - what the project sets for the path itself. An owner that is set there is kept.
 */
export async function claimPath(
  root: Directory,
  path: string,
  writer: Writer,
  access: Access,
): Promise<void> {
  const { uid, service, isPrivileged } = writer;
  const before = await storedOwners(root);
  const from = await uidAt(root, path);
  if (from === null || access.uid !== undefined) return;
  const takesOver = !isPrivileged && from !== uid && mayTakeOwnership(writer, from, before);
  if (takesOver) await handOver(root, path, { from, writer, access });
  // Take the service out of the record, because its uid may have changed. It is added again below.
  const owners = new Map(
    [...before].map(([id, all]) => [id, all.filter(other => other !== service)]),
  );
  // If the whole volume was handed over, the services of the former uid own nothing any more.
  if (takesOver && path === "" && owners.has(from)) owners.set(from, []);
  // The service owns the path now, or is recorded with this uid for another path of the volume.
  const owns = takesOver || from === uid || before.get(uid)?.some(name => name === service);
  // The record lists the users that swarmd has given files. A service is listed if it owns the path. A
  // one-off task's user is listed only after a handover: if it owned the path already, an entrypoint may
  // have set that.
  const isRecorded = !isPrivileged && (service === null ? takesOver : owns);
  if (isRecorded) {
    const added = service === null ? [] : [service];
    owners.set(uid, [...(owners.get(uid) ?? []), ...added].sort());
  }
  if (textOf(owners) === textOf(before)) return;
  await saveOwners(root, owners).catch((error: unknown) => {
    // A full disk must not keep a service from starting. Its next start writes the record.
    if (errnoOf(error) !== "ENOSPC") throw error;
  });
}

async function uidAt(root: Directory, path: string): Promise<number | null> {
  if (path === "") return (await root.handle.stat()).uid;
  const found = await root.below(parentOf(path), dir => dir.stat(posix.basename(path)));
  return found && Number(found.uid);
}

interface Handover {
  readonly from: number;
  readonly writer: Writer;
  readonly access: Access;
}

/** Gives the project's files to the writer. Files that containers created keep their owner. */
async function handOver(
  root: Directory,
  top: string,
  { from, writer, access }: Handover,
): Promise<void> {
  // `sent` has the entries that deployments wrote, and `data` the paths that have since become data.
  const { sent, data } = (await storedManifest(root)) ?? NO_MANIFEST;
  const give = async (dir: Directory, name: string, set: Access): Promise<void> => {
    if ((await dir.stat(name))?.uid === BigInt(from))
      await orMissing(setOwner(dir.at(name), { ...writer, ...set }));
  };
  const accessAt = (path: string): Access => accessOf(sent.get(path)?.access);
  const inner = [...sent.keys(), ...data].filter(path => path !== top && isAtOrBelow(top, path));
  for (const [parent, paths] of Map.groupBy(inner, parentOf)) {
    await root.below(parent, async dir => {
      for (const path of paths) await give(dir, posix.basename(path), accessAt(path));
    });
  }
  // The path itself comes last, so that the next start completes an interrupted handover.
  if (top === "") await setOwner(root.origin, { ...writer, ...access });
  else await root.below(parentOf(top), dir => give(dir, posix.basename(top), access));
}
