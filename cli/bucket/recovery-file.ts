import { open, stat, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDir } from "../../src/files/durable.ts";
import type { BucketAccess } from "../../src/model/state/bucket-rows.ts";
import { readBytes } from "../compose-file/read-bytes.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** The recovery file has all that is needed to read a bucket. A shell can run it to get the variables. */

const HEADER = "# swarmd recovery file";
const ADDRESS = "SWARMD_BUCKET";
const PASSWORD = "SWARMD_BUCKET_PASSWORD";

const WORDS = `# Whoever has this file can read and delete all backups, with every secret of the cluster.
# Without it nobody can restore them. Keep it in a password manager, not on the cluster's hosts.
#
# To restore everything on new servers:
#
#     swarmd up --restore FILE root@HOST1 root@HOST2 root@HOST3
#
# To get the data of a volume with restic alone (0.14 or newer), run this as root. FILE is the path of
# this file, and NAME is the volume. The bucket has a directory for each one below volumes/.
#
#   $ . FILE
#   $ repository=volumes/NAME
#   $ export RESTIC_REPOSITORY="$${ADDRESS}/$repository"
#   $ export RESTIC_PASSWORD="$(printf %s "$repository:$${PASSWORD}" | sha256sum | cut -c1-64)"
#   $ restic --no-lock snapshots
#   $ restic --no-lock restore latest --target restored
#
# The files are then in restored/_data. A snapshot with a tag writer= is complete only if a file in the
# repository's directory complete/ ends with the number of its tag at=. If not, name an earlier snapshot
# instead of "latest". With repository=cluster, the snapshots of /state are files for \`swarmd restore\`,
# and those of /image.tar are files for \`docker load\`.
`;

export function recoveryText({ address, credentials, password }: BucketAccess): string {
  const variables = { [ADDRESS]: address, [PASSWORD]: password, ...credentials };
  const lines = Object.entries(variables).map(([name, value]) => `export ${name}='${value}'\n`);
  return `${HEADER}\n#\n${WORDS}\n${lines.join("")}`;
}

/** Never overwrites a file, which may be the only key to another bucket. */
export async function createRecoveryFile(path: string, access: BucketAccess): Promise<void> {
  const options = { flag: "wx", mode: 0o600, flush: true };
  await writeFile(path, recoveryText(access), options).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
    throw new CliError(`${path} exists: name a new file`, EXIT_USAGE);
  });
  await syncDir(dirname(path));
}

/** Reads lines of NAME=VALUE, also with `export` and quotes. Errors quote nothing from the file. */
export function readVariables(path: string): Record<string, string> {
  const lines = readBytes(path).toString("utf8").split(/\r?\n/);
  const entries = lines.flatMap((line, i) => {
    if (/^\s*(?:#|$)/.test(line)) return [];
    const [, name, , value] = /^\s*(?:export\s+)?(\w+)=(["']?)(.*)\2$/.exec(line.trimEnd()) ?? [];
    if (name !== undefined && value !== undefined) return [[name, value] as const];
    throw new CliError(`${path}: line ${i + 1} is not NAME=VALUE`, EXIT_USAGE);
  });
  return Object.fromEntries(entries);
}

export function readRecoveryFile(path: string): BucketAccess {
  const { [ADDRESS]: address, [PASSWORD]: password, ...credentials } = readVariables(path);
  if (address !== undefined && password !== undefined) return { address, credentials, password };
  throw new CliError(`${path} is not a recovery file of swarmd bucket set`, EXIT_USAGE);
}

/** Reads only the beginning of a regular file, because a backup may be large, or a pipe. */
export async function isRecoveryFile(path: string): Promise<boolean> {
  if (!(await stat(path)).isFile()) return false;
  const file = await open(path, "r");
  const { buffer } = await file.read(Buffer.alloc(HEADER.length)).finally(() => file.close());
  return buffer.toString() === HEADER;
}

export function bodyOf({ address, credentials, password }: BucketAccess) {
  return { Address: address, Credentials: credentials, Password: password };
}
