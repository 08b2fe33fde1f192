import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { replaceFile } from "../../system/files/durable.ts";

/** Version of the data directory: which files it has, and what they mean. */
export const DATA_FORMAT = 1;

/**
 * Converts a data directory to the next format. It may be interrupted and repeated. It runs before
 * anything opens the directory.
 */
export interface Migration {
  readonly from: number;
  /** Description for the log. */
  readonly what: string;
  run(dataDir: string): Promise<void>;
}

/** One migration for each earlier format, in order. */
export const MIGRATIONS: readonly Migration[] = [];

export interface DataFormatOptions {
  readonly dataDir: string;
  readonly productVersion: string;
  /** The format to convert to. Default: DATA_FORMAT. */
  readonly format?: number;
  readonly migrations?: readonly Migration[];
}

interface FormatRecord {
  readonly format: number;
  /** The swarmd version that wrote the file. */
  readonly by: string;
}

/**
 * Checks the format of the directory, and converts an older one. Throws failed_precondition if a
 * newer swarmd wrote it, and data_loss if the format cannot be read.
 */
export async function ensureDataFormat(
  options: DataFormatOptions,
  deps: { readonly logger: Logger },
): Promise<void> {
  const { dataDir, productVersion, format = DATA_FORMAT, migrations = MIGRATIONS } = options;
  const path = join(dataDir, "format.json");
  const found = await readRecord(path);
  if (found !== null && found.format > format) {
    throw new SwarmError(
      "failed_precondition",
      `the data directory ${dataDir} was written by swarmd ${found.by} in format ${found.format}; ` +
        `this is swarmd ${productVersion}, which supports formats up to ${format}. Start that ` +
        "version again, or start this one on an empty directory and join it or restore a backup",
    );
  }
  // Without format.json, the directory is new or was written before that file existed, in format 1.
  let current = found?.format ?? (migrations.length === 0 ? format : 1);
  while (current < format) {
    const migration = migrations.find(({ from }) => from === current);
    if (migration === undefined) {
      throw new SwarmError(
        "failed_precondition",
        `this swarmd cannot migrate the data directory ${dataDir} from format ${current}: start an ` +
          "intermediate version first",
      );
    }
    deps.logger.info("migrating the data directory", { from: current, what: migration.what });
    await migration.run(dataDir);
    current += 1;
    await writeRecord(path, { format: current, by: productVersion });
  }
  if (found === null) await writeRecord(path, { format: current, by: productVersion });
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
    const { format, by } = JSON.parse(text) as Partial<FormatRecord>;
    if (!Number.isSafeInteger(format) || Number(format) < 1) return null;
    return { format: Number(format), by: String(by) };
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
