import { createReadStream } from "node:fs";
import { mkdtempDisposable, open, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import type { Command } from "commander";
import { KIB } from "../../src/base/units.ts";
import type { BucketAccess } from "../../src/model/state/bucket-rows.ts";
import { syncDir } from "../../src/system/files/durable.ts";
import { isRecoveryFile, parseRecoveryFile } from "../bucket/recovery-file.ts";
import type { Addresses } from "../bucket/restore.ts";
import { restoreCluster } from "../bucket/restore.ts";
import { readBytes } from "../compose-file/read-bytes.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { checkKeyPlace } from "../keys/key-place.ts";
import { ensureDaemon } from "./swarm.ts";

const OWNER_ONLY = 0o600;

interface PassphraseFlags {
  readonly passphraseFile?: string;
}

type RestoreFlags = PassphraseFlags & Addresses;

/**
 * Reads the passphrase from the first line of the file. It is sent in a header, because others
 * could read a command line.
 */
async function passphraseHeaders(flags: PassphraseFlags): Promise<Record<string, string>> {
  if (flags.passphraseFile === undefined) return {};
  const [passphrase = ""] = readBytes(flags.passphraseFile).toString("utf8").split(/\r?\n/);
  if (passphrase === "") throw new CliError(`${flags.passphraseFile}: its first line is empty`, 2);
  return { "X-Swarmd-Passphrase": Buffer.from(passphrase).toString("base64") };
}

/**
 * Writes to a temporary folder and moves the file from there, so that an unfinished backup never replaces
 * a complete one. Another `swarmd backup` may write to the same file meanwhile.
 */
async function backup(context: CliContext, file: string, flags: PassphraseFlags): Promise<void> {
  checkKeyPlace(file);
  const headers = await passphraseHeaders(flags);
  const { signal } = context;
  const answer = await context.client().open("GET", "/swarmd/v1/backup", { headers, signal });
  await using folder = await mkdtempDisposable(`${file}.partial-`);
  let bytes = 0;
  const temporary = join(folder.path, "backup");
  const handle = await open(temporary, "wx", OWNER_ONLY);
  try {
    for await (const chunk of answer) {
      await handle.writeFile(chunk as Buffer);
      bytes += (chunk as Buffer).length;
    }
    if (!answer.complete) throw new CliError("the daemon sent an incomplete backup");
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(temporary, file);
  await syncDir(dirname(file));
  const size = `${Math.ceil(bytes / KIB)} KiB`;
  const secrecy =
    flags.passphraseFile === undefined
      ? "It is not encrypted and contains the cluster's root key and every secret: store it securely."
      : "It is encrypted and cannot be restored without the passphrase.";
  const rest =
    "The data in volumes is not in it: see swarmd bucket set --help, and swarmd volume backup.";
  context.out(`Backup written to ${file} (${size}). ${secrecy}\n${rest}\n`);
  context.out(await imagesNote(context));
}

/** Names the images that would be lost with the managers. The backup is complete without this. */
async function imagesNote(context: CliContext): Promise<string> {
  const start = "Images without a registry are not in it either";
  try {
    const names = await context.client().own("POST /swarmd/v1/images/savable");
    if (names.length === 0) return "";
    return `${start}. Save them on this manager:\n  docker save -o images.tar ${names.join(" ")}\n`;
  } catch (error) {
    return `${start}, and the cluster cannot provide them now (${faultText(error)}).\n`;
  }
}

async function restoreState(
  context: CliContext,
  access: BucketAccess,
  flags: RestoreFlags,
): Promise<void> {
  await ensureDaemon(context);
  await restoreCluster(context, context.client(), access, flags);
  context.out(
    "This node is its only manager. Join the other hosts (swarmd join-token). If the old hosts " +
      "are lost, then restore their volumes: swarmd bucket restore\n",
  );
}

/** Far more than a recovery file has. */
const START_BYTES = 256 * KIB;

async function restore(context: CliContext, file: string, flags: RestoreFlags): Promise<void> {
  // The file is read only once, because it may be a pipe.
  const stream = createReadStream(file);
  try {
    const start = await readStart(stream);
    if (isRecoveryFile(start)) await restoreState(context, parseRecoveryFile(start, file), flags);
    else await restoreFile(context, Readable.from(whole(start, stream)), flags);
  } finally {
    stream.destroy();
  }
}

async function readStart(stream: Readable): Promise<Buffer> {
  let start = Buffer.alloc(0);
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    start = Buffer.concat([start, chunk]);
    if (start.length >= START_BYTES) break;
  }
  return start;
}

async function* whole(start: Buffer, rest: Readable): AsyncGenerator<Buffer, void> {
  yield start;
  yield* rest;
}

async function restoreFile(
  context: CliContext,
  stream: Readable,
  flags: RestoreFlags,
): Promise<void> {
  const headers = await passphraseHeaders(flags);
  await ensureDaemon(context);
  const answer = await context.client().open("POST", "/swarmd/v1/restore", {
    query: {
      listenAddr: flags.listenAddr,
      advertiseAddr: flags.advertiseAddr,
      dataPathAddr: flags.dataPathAddr,
      force: flags.force === true,
    },
    headers: { "Content-Type": "application/octet-stream", ...headers },
    stream,
    signal: context.signal,
  });
  let text = "";
  for await (const chunk of answer) text += String(chunk);
  const nodeId = String(JSON.parse(text));
  context.out(
    `Cluster restored: current node (${nodeId}) is its only manager. \`swarmd node ls\` shows the ` +
      "other nodes of the backup as Unknown, and soon as Down, until they come back or join again " +
      "with `swarmd join`. Remove those that will not with `swarmd node rm`.\n" +
      "No data of volumes was restored: see swarmd restore --help.\n",
  );
}

const WHICH_BACKUP = `
The state has services, networks, secrets, configs and keys, but no data of volumes.
  everything, on a schedule    swarmd bucket set
  everything, now              swarmd bucket backup
  one volume, now              swarmd volume backup VOLUME
  one volume, as a tar file    swarmd volume export VOLUME`;

const WHICH_RESTORE = `
This command restores no data of volumes. From a bucket:
  one volume                   swarmd volume restore VOLUME
  volumes, after this command  swarmd bucket restore
  everything, on new hosts     swarmd up --restore RECOVERY_FILE HOST…`;

/** `backup` and `restore`. Docker has no such commands. */
export function addBackupCommands(program: Command, context: CliContext): void {
  program
    .command("backup")
    .description("Write the cluster's state to a file, without volumes and images (see bucket)")
    .addHelpText("after", WHICH_BACKUP)
    .showHelpAfterError(WHICH_BACKUP)
    .argument("<file>", "the file to write")
    .option("--passphrase-file <path>", "encrypt with the passphrase in this file's first line")
    .action((file: string, flags: PassphraseFlags) => backup(context, file, flags));
  program
    .command("restore")
    .description("Restore the cluster's state, without volumes; this host becomes its only manager")
    .addHelpText("after", WHICH_RESTORE)
    .showHelpAfterError(WHICH_RESTORE)
    .argument("<file>", "a file that `swarmd backup` wrote, or the recovery file of a bucket")
    .option("--passphrase-file <path>", "the passphrase it was encrypted with")
    .option("--advertise-addr <addr>", "advertised address (ip|interface)[:port]")
    .option("--listen-addr <addr>", "listen address (ip|interface)[:port]")
    .option("--data-path-addr <addr>", "address or interface for data path traffic")
    .option("--force", "restore even if managers of the backup's cluster are reachable")
    .action((file: string, flags: RestoreFlags) => restore(context, file, flags));
}
