import { execFile } from "node:child_process";
import { readdir, readlink } from "node:fs/promises";
import { promisify } from "node:util";
import { programEnv } from "../../src/base/commands.ts";
import { errorMessage, orMissing } from "../../src/base/errors.ts";
import { GATE_TABLE } from "../../src/model/volumes/gate-script.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";

const RISK =
  "If the rest of the cluster is running, these services have failed over. Then two copies take writes, " +
  "and the writes on this host end up in an old copy that no service uses.\n" +
  "The standby gets no writes until the managers are back. " +
  "If this host dies before that, it lacks all of them.\n";

function namespaceOf(pid: string): Promise<string | null> {
  // EACCES: a process that not even root may inspect is not a container.
  return orMissing(readlink(`/proc/${pid}/ns/net`), ["ENOENT", "ESRCH", "EACCES"]);
}

/** Null if the process has ended. */
async function nftIn(pid: string, command: string): Promise<string | null> {
  const args = [`--net=/proc/${pid}/ns/net`, "nft", command];
  try {
    return (await promisify(execFile)("nsenter", args, { env: programEnv(process.env["PATH"]) }))
      .stdout;
  } catch (error) {
    if ((await namespaceOf(pid)) === null) return null;
    throw new CliError(`cannot run nft for process ${pid}: ${errorMessage(error).trim()}`);
  }
}

/** One process of each network namespace that has a gate. */
async function gatedProcesses(): Promise<readonly string[]> {
  const seen = new Set<string | null>([null]);
  const gated: string[] = [];
  for (const pid of (await readdir("/proc")).filter(name => /^\d+$/.test(name))) {
    const namespace = await namespaceOf(pid);
    if (seen.has(namespace)) continue;
    const tables = await nftIn(pid, "list tables");
    if (tables !== null) seen.add(namespace);
    if (tables?.includes(GATE_TABLE)) gated.push(pid);
  }
  return gated;
}

/** `swarmd volume lift-gate`. It needs neither the daemon nor the Engine. */
export async function liftGates(
  context: CliContext,
  flags: { readonly yes?: boolean },
): Promise<void> {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    throw new CliError("run this as root on the host of the services that do not answer");
  const gated = await gatedProcesses();
  if (gated.length === 0) throw new CliError("no container of this host has a gate");
  context.out(RISK);
  if (flags.yes !== true) await confirm(context, "Lift the gate?");
  for (const pid of gated) await nftIn(pid, `delete table ${GATE_TABLE}`);
  context.out(
    `Lifted the gate of ${gated.length === 1 ? "1 container" : `${gated.length} containers`}.\n`,
  );
}
