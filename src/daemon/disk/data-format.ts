import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, errorMessage, SwarmError } from "../../base/errors.ts";
import { HOST_STEPS } from "../../migrations/host/steps.ts";
import type { HostProgress } from "../../migrations/migrate-host.ts";
import { replaceFile } from "../../system/files/durable.ts";
import { nodeFileOf } from "./folders.ts";

/**
 * Version of the data directory. It rises only with a change that earlier releases would misread, because
 * they then refuse the directory. A migration alone does not raise it.
 */
export const DATA_FORMAT = 1;

interface FormatRecord {
  readonly format: number;
  /** The swarmd version that created the file. */
  readonly by: string;
  /** The number of the last step of src/migrations/host that has ended. */
  readonly lastMigration: number;
}

/**
 * Checks the format of the directory, and returns how far it is migrated. Throws failed_precondition if a
 * newer swarmd wrote it, and data_loss if the format cannot be read.
 */
export async function checkDataFormat(
  dataDir: string,
  productVersion: string,
): Promise<HostProgress> {
  const path = join(dataDir, "format.json");
  const found = await readRecord(path);
  // Without format.json, the directory is new or was written before that file existed, in format 1.
  const isNew = !existsSync(nodeFileOf(dataDir));
  const lastMigration = isNew ? HOST_STEPS.length : 0;
  const record = found ?? { format: DATA_FORMAT, by: productVersion, lastMigration };
  if (record.format > DATA_FORMAT) {
    throw new SwarmError(
      "failed_precondition",
      `the data directory ${dataDir} was written by swarmd ${record.by} in format ${record.format}; ` +
        `this is swarmd ${productVersion}, which supports formats up to ${DATA_FORMAT}. Start that ` +
        "version again, or start this one on an empty directory and join it or restore a backup",
    );
  }
  if (found === null) await writeRecord(path, record);
  return {
    last: record.lastMigration,
    save: last => writeRecord(path, { ...record, lastMigration: last }),
  };
}

async function readRecord(path: string): Promise<FormatRecord | null> {
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return null;
    throw new SwarmError("failed_precondition", `${path}: ${errorMessage(error)}`);
  }
  const record = parseRecord(text);
  if (record !== null) return record;
  throw new SwarmError(
    "data_loss",
    `${path} is damaged: put {"format": ${DATA_FORMAT}, "by": "…"} there if this version wrote the ` +
      "directory, otherwise remove the directory and join the cluster again",
  );
}

function parseRecord(text: string): FormatRecord | null {
  try {
    const { format, by, lastMigration } = JSON.parse(text) as Partial<FormatRecord>;
    if (!Number.isSafeInteger(format) || Number(format) < 1) return null;
    // Steps are repeatable, so a number that is missing or invalid only makes all of them run.
    const isCount = Number.isSafeInteger(lastMigration) && Number(lastMigration) > 0;
    return {
      format: Number(format),
      by: String(by),
      lastMigration: isCount ? Number(lastMigration) : 0,
    };
  } catch {
    return null;
  }
}

async function writeRecord(path: string, record: FormatRecord): Promise<void> {
  try {
    await replaceFile(path, `${JSON.stringify(record)}\n`);
  } catch (error) {
    throw new SwarmError("failed_precondition", `${path}: ${errorMessage(error)}`, {}, error);
  }
}
