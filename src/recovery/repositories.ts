import { createHash } from "node:crypto";
import type { Repository } from "../model/node/backup-work.ts";
import { type BucketAccess, CLUSTER_BACKUP } from "../model/state/bucket-rows.ts";
import { storedName } from "../model/volumes/directories.ts";

export const CLUSTER_PATH = "cluster";

/**
 * The restic repository of a volume, a directory or `CLUSTER_BACKUP`. The recovery file derives the
 * same password with sha256sum, so the derivation must never change.
 */
export function resticRepository(access: BucketAccess, name: string): Repository {
  const path = name === CLUSTER_BACKUP ? CLUSTER_PATH : `volumes/${storedName(name)}`;
  const password = createHash("sha256").update(`${path}:${access.password}`).digest("hex");
  return { bucket: access.address, path, credentials: access.credentials, password };
}
