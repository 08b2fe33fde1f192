import type { Command } from "commander";
import { offSwitch } from "../argv.ts";
import { backUp, checkBucket, showStatus } from "../bucket/backups.ts";
import { createRecoveryFile } from "../bucket/recovery-file.ts";
import { confirmAndRestoreAll } from "../bucket/restore.ts";
import { type SetFlags, setBucket } from "../bucket/set.ts";
import { checkStarts } from "../bucket/start-checks.ts";
import type { CliContext } from "../context.ts";
import type { ListFlags } from "../format/list.ts";
import { checkKeyPlace } from "../keys/key-place.ts";

/** `swarmd bucket …`: backups of everything in one place outside the cluster. */
export function addBucketCommands(program: Command, context: CliContext): void {
  const bucket = program
    .command("bucket")
    .description("Back up volumes, images and the cluster's state to S3, sftp or a directory");
  bucket
    .command("set")
    .description("Set the bucket, and back up every kept volume hourly from now on")
    .argument(
      "<address>",
      "s3:https://HOST/BUCKET, sftp:USER@HOST:PATH, or a directory on every host",
    )
    .requiredOption(
      "--recovery-file <path>",
      "file to create with the keys for a restore, or the existing one",
    )
    .option(
      "--credentials-file <path>",
      "for S3: lines with AWS_ACCESS_KEY_ID= and AWS_SECRET_ACCESS_KEY=",
    )
    .option("--weekly-start", "run 'bucket check --start' once a week; =false ends that")
    .addOption(offSwitch("weekly-start"))
    .action((address: string, flags: SetFlags) => setBucket(context, address, flags));
  bucket
    .command("status")
    .description("Show the last backup of each volume; the exit code is 1 if there is a problem")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object a line")
    .action((flags: ListFlags) => showStatus(context, flags));
  bucket
    .command("backup")
    .description("Back up all kept volumes, the images and the cluster's state now")
    .action(() => backUp(context, ""));
  bucket
    .command("check")
    .description("Restore the newest backups into scratch directories, and verify them")
    .option("--start", "instead, start each compose project from its backup, in a temporary fork")
    .action(({ start }: { readonly start?: boolean }) =>
      start ? checkStarts(context) : checkBucket(context),
    );
  bucket
    .command("restore")
    .description("In a restored cluster: remove the old nodes, and restore their volumes")
    .option("-y, --yes", "do not ask")
    .action(flags => confirmAndRestoreAll(context, flags));
  bucket
    .command("resume")
    .description("Let a restored cluster write to the bucket")
    .option("-f, --force", "also if another cluster has written to it, or backups are gone from it")
    .action(async ({ force }: { readonly force?: boolean }) => {
      await context.client().own("POST /swarmd/v1/bucket/resume", { query: { force } });
      context.out("This cluster makes backups. See: swarmd bucket status\n");
    });
  bucket
    .command("recovery-file")
    .description("Write a lost recovery file again")
    .argument("<path>", "file to create")
    .action(async (path: string) => {
      checkKeyPlace(path);
      await createRecoveryFile(path, await context.client().own("GET /swarmd/v1/bucket/keys"));
      context.out(`Store ${path} in a password manager, away from these hosts.\n`);
    });
  bucket
    .command("unset")
    .description("Stop making backups; those in the bucket stay")
    .action(async () => {
      await context.client().own("DELETE /swarmd/v1/bucket");
      context.out("Nothing is backed up any more. Keep the recovery file to read the bucket.\n");
    });
}
