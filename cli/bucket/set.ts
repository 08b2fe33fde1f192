import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { MS_PER_S } from "../../src/base/units.ts";
import type { BackupView } from "../../src/model/answers/bucket-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { type BucketAccess, CLUSTER_BACKUP } from "../../src/model/state/bucket-rows.ts";
import { plural } from "../../src/model/text/amounts.ts";
import { lastCopyMs } from "../../src/model/volumes/moves.ts";
import { replaceFile } from "../../src/system/files/durable.ts";
import { ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { unsavedLines } from "../format/unsaved.ts";
import { checkKeyInput, checkKeyPlace } from "../keys/key-place.ts";
import type { Volume } from "../volume/lookup.ts";
import {
  bodyOf,
  createRecoveryFile,
  readRecoveryFile,
  readVariables,
  recoveryText,
} from "./recovery-file.ts";

export interface SetFlags {
  readonly credentialsFile?: string;
  readonly recoveryFile: string;
  readonly weeklyStart?: true;
  readonly weeklyStartOff?: true;
}

const PASSWORD_BYTES = 32;
const BAD_REQUEST = 400;

/** `swarmd bucket set`. The password is on this machine's disk before anything is encrypted with it. */
export async function setBucket(
  context: CliContext,
  given: string,
  flags: SetFlags,
): Promise<void> {
  const { recoveryFile: path, credentialsFile } = flags;
  checkKeyPlace(path);
  if (credentialsFile !== undefined) checkKeyInput(credentialsFile);
  const address = given.replace(/(?<=.)\/+$/, "");
  const known = existsSync(path) ? readRecoveryFile(path) : null;
  if (known !== null && known.address !== address) {
    throw new CliError(
      `${path} is the key to ${known.address}: name a new recovery file`,
      EXIT_USAGE,
    );
  }
  const access: BucketAccess = {
    address,
    credentials:
      credentialsFile === undefined ? (known?.credentials ?? {}) : readVariables(credentialsFile),
    password: known?.password ?? randomBytes(PASSWORD_BYTES).toString("base64url"),
  };
  if (known === null) await createRecoveryFile(path, access);
  const body = {
    ...bodyOf(access),
    StartsWeekly: flags.weeklyStartOff ? false : flags.weeklyStart,
  };
  const setting = context.client().own("POST /swarmd/v1/bucket", { body });
  const { unableNodes } = await setting.catch(async (error: unknown) => {
    // After other errors the cluster may have stored the password.
    const isRefused = error instanceof ApiError && [BAD_REQUEST, 403, 404].includes(error.status);
    if (known === null && isRefused) await rm(path);
    throw error;
  });
  if (known !== null) await replaceFile(path, recoveryText(access));
  context.out(`Backups go to ${address}.\n\n`);
  const { backups, isPaused, unsaved, startsWeekly } = await context
    .client()
    .own("GET /swarmd/v1/bucket");
  await tellVolumes(context, backups);
  if (unsaved?.length) context.out(`${unsavedLines(unsaved).join("\n")}\n\n`);
  if (startsWeekly) context.out("Each compose project is started from its backup once a week.\n");
  const next = isPaused
    ? "This cluster writes nothing to the bucket before: swarmd bucket resume"
    : "The first backups start now. See: swarmd bucket status";
  context.out(
    `Nothing can be restored without ${path}. Store it in a password manager, away from these hosts.\n` +
      `${next}\n`,
  );
  if (unableNodes === 0) return;
  throw new CliError(
    `the bucket is set, but ${plural(unableNodes, "node")} cannot make backups. ` +
      "Fix that, and run this command again",
  );
}

async function tellVolumes(context: CliContext, backups: readonly BackupView[]): Promise<void> {
  const all = await context.client().own("GET /swarmd/v1/volumes", { query: { all: true } });
  const used = all.filter(({ state }) => state === "in use");
  const rows = backups
    .filter(({ name }) => name !== CLUSTER_BACKUP)
    .map(backup =>
      rowOf(
        backup,
        used.find(({ name }) => name === backup.name),
      ),
    );
  const titles = ["VOLUME", "NODE", "SCHEDULE", "EXTRA DISK SPACE", "EXPECTED PAUSE"];
  if (rows.length > 0) context.out(`${formatTable(titles, rows)}\n`);
}

/** The pause is longest if all files have changed. */
function rowOf({ name, schedule, pauseLimitMs }: BackupView, volume: Volume | undefined): string[] {
  const { hostname = "", size } = volume ?? {};
  if (schedule === "off") return [name, hostname, schedule, "", ""];
  // Its backups read a snapshot.
  if (volume?.standby) return [name, hostname, schedule, "none", "none"];
  if (!size) return [name, hostname, schedule, "unknown", "unknown"];
  const ms = lastCopyMs(size);
  const over =
    ms > pauseLimitMs ? `, and fails at ${pauseLimitMs / MS_PER_S} s: see swarmd.backup.pause` : "";
  const pause = pauseLimitMs === 0 ? "none" : `up to ${Math.ceil(ms / MS_PER_S)} s${over}`;
  return [name, hostname, schedule, formatBytes(size.bytes), pause];
}
