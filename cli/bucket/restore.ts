import type { RecoveryView, RestoreView } from "../../src/model/answers/bucket-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import type { BucketAccess } from "../../src/model/state/bucket-rows.ts";
import { exactTime } from "../../src/model/text/compose-commands.ts";
import { readDirectory } from "../../src/model/volumes/directories.ts";
import type { ApiClient } from "../client.ts";
import { restoreLostDirectories } from "../compose/restore.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { parseAt, whenText } from "../format/backup-times.ts";
import { NO_REPORTS } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import {
  followMoves,
  isOpen,
  type MoveFlags,
  replacedDataAdvice,
  START_LIMIT,
} from "../volume/moves.ts";
import { bodyOf } from "./recovery-file.ts";

const RESTORE = "POST /swarmd/v1/bucket/volumes/{name}/restore";

function offerText({ volumes, to, services, silentHosts }: RestoreView, nowMs: number): string {
  const lines = volumes.flatMap(({ name, bytes, atMs, isLive }) => [
    `Restoring ${name} (${formatBytes(bytes)}) on ${to}, as it was at ${whenText(atMs, nowMs)}.`,
    ...(isLive
      ? ["It was copied without a pause: a database in it is damaged, so load its dump."]
      : []),
  ]);
  if (volumes.some(({ keptAs }) => keptAs !== ""))
    lines.push("The present data is kept under another name.");
  if (services.length > 0) lines.push(`Then ${services.join(", ")} will start with that data.`);
  for (const host of silentHosts)
    lines.push(`Make sure that ${host} is off: it may still run the old containers.`);
  return `${lines.join("\n")}\n`;
}

/** Throws if the plan leaves a decision that `--yes` does not make. */
function checkObvious({ volumes, rivals }: RestoreView, command: string, nowMs: number): void {
  if (rivals.length === 0) return;
  const offer = (what: string, atMs: number): string =>
    `  ${what}: discards the writes since ${whenText(atMs, nowMs)}\n` +
    `    ${command} --at ${exactTime(Math.ceil(atMs))}`;
  const lines = [
    "the newest backup may be from after a loss of data, so nothing was changed. Choose one:",
    offer("the newest backup", Math.max(...volumes.map(({ atMs }) => atMs))),
    ...rivals.map(atMs => offer("the last one before that loss", atMs)),
  ];
  throw new CliError(lines.join("\n"));
}

/** `swarmd volume restore`. */
export async function restoreVolume(
  context: CliContext,
  name: string,
  node: string,
  flags: MoveFlags & { readonly at?: string },
): Promise<void> {
  const request = (to: string, at: number, plan: boolean): Promise<RestoreView> =>
    context.client().own(RESTORE, {
      params: { name },
      query: { to, at, plan, force: !flags.yes, ifOff: flags.yes },
    });
  const at = flags.at === undefined ? 0 : parseAt(flags.at, context.nowMs());
  let restore = await request(node, at, true);
  const { services } = restore;
  const before = flags.detach === true ? NO_REPORTS : await reportsBefore(context, { services });
  if (flags.yes === true) {
    checkObvious(restore, `swarmd volume restore ${name} ${node}`.trim(), context.nowMs());
    restore = await request(node, at, false);
  }
  context.out(offerText(restore, context.nowMs()));
  if (flags.yes !== true) {
    await confirm(context, "Continue?");
    // A further backup may have been made meanwhile.
    const shownMs = Math.max(...restore.volumes.map(({ atMs }) => atMs));
    restore = await request(node || restore.to, at || shownMs, false);
  }
  if (flags.detach === true) return;
  const moves = await followMoves(context, [restore], flags);
  const kept = restore.volumes.flatMap(({ keptAs }) =>
    keptAs === "" ? [] : `${restore.to}/${keptAs}`,
  );
  if (kept.length > 0)
    context.out(`The replaced data stays until you run: swarmd volume rm ${kept.join(" ")}\n`);
  const afterwards = `The data is restored.\n${replacedDataAdvice(moves)}`;
  await awaitOutcome(context, { kind: "restore", services, before }, { ...flags, afterwards });
}

export interface Addresses {
  readonly advertiseAddr?: string;
  readonly listenAddr?: string;
  readonly dataPathAddr?: string;
  readonly force?: boolean;
}

/** Makes a node without a cluster the only manager of the one in the bucket. */
export async function restoreCluster(
  context: CliContext,
  client: ApiClient,
  access: BucketAccess,
  { advertiseAddr = "", listenAddr = "", dataPathAddr = "", force = false }: Addresses,
): Promise<void> {
  const addresses = {
    AdvertiseAddr: advertiseAddr,
    ListenAddr: listenAddr,
    DataPathAddr: dataPathAddr,
  };
  const { atMs, warnings } = await client.own("POST /swarmd/v1/bucket/restore-cluster", {
    body: { ...bodyOf(access), ...addresses },
    query: { force },
    signal: context.interrupt,
  });
  for (const warning of warnings) context.warn(warning);
  context.out(`The cluster's state is that of ${whenText(atMs, context.nowMs())}.\n`);
}

/** `swarmd bucket restore`. */
export async function confirmAndRestoreAll(
  context: CliContext,
  flags: { readonly yes?: boolean },
): Promise<void> {
  if (flags.yes !== true) {
    const plan = await context
      .client()
      .own("POST /swarmd/v1/bucket/recover", { query: { plan: true } });
    if (plan.removed.length > 0) {
      context.out(`The entries of these lost nodes will be removed: ${plan.removed.join(", ")}\n`);
      context.out(
        "A host that still exists has newer data than the bucket: let it connect first.\n",
      );
      await confirm(context, "Continue?");
    }
  }
  await restoreAll(context);
}

/** Gives a restored cluster its volumes. One that fails does not stop the others. It can be repeated. */
export async function restoreAll(context: CliContext): Promise<void> {
  const client = context.client();
  const { lost, directories, unmet } = await client.own("POST /swarmd/v1/bucket/recover");
  const open = unmet.map(({ service, constraints }) => {
    return `no node meets the constraints of ${service}: ${constraints.join(", ")}`;
  });
  const before = await reportsBefore(context);
  const services: string[] = [];
  // The directories come first, while services that also have a volume still wait for that.
  for (const { name, obstacle } of directories)
    if (obstacle !== "") open.push(`${name} is not restored: ${obstacle}`);
  const restorable = directories.filter(({ obstacle }) => obstacle === "");
  for (const stack of new Set(restorable.map(({ name }) => readDirectory(name).stack))) {
    try {
      services.push(...(await restoreLostDirectories(context, stack)));
    } catch (error) {
      if (context.interrupt.aborted) throw error;
      open.push(`the directories of ${stack} are not restored: ${faultText(error)}`);
    }
  }
  const done = new Set<string>();
  for (const volume of lost) {
    const { name } = volume;
    // An interrupted run has left a restore that is under way.
    const moves = await client.own("GET /swarmd/v1/moves");
    const running = moves.find(move => move.volumes.includes(name) && isOpen(move));
    if (done.has(name)) continue;
    try {
      if (running === undefined) checkRestorable(volume);
      const restore = running ?? (await client.own(RESTORE, { params: { name } }));
      if ("silentHosts" in restore) context.out(offerText(restore, context.nowMs()));
      await followMoves(context, [restore]);
      services.push(...restore.services);
      for (const restored of restore.volumes)
        done.add(typeof restored === "string" ? restored : restored.name);
    } catch (error) {
      open.push(`volume ${name} is not restored: ${faultText(error)}`);
      if (context.interrupt.aborted) break;
    }
  }
  context.out(
    "This cluster writes nothing to the bucket. Unless this is a drill, run: swarmd bucket resume\n",
  );
  if (open.length > 0)
    throw new CliError(`${open.join("\n")}\nFix this, and then run: swarmd bucket restore`);
  const afterwards = "The volumes are restored. See: swarmd status";
  await awaitOutcome(
    context,
    { kind: "restore", services, before },
    { afterwards, timeout: START_LIMIT },
  );
}

function checkRestorable({
  name,
  isBackedUp,
  hasDriver,
  foundOn: [host],
}: RecoveryView["lost"][number]): void {
  if (host !== undefined) {
    throw new CliError(
      `${host} has a copy, which may be newer. Choose: swarmd volume use ${host}/${name}, ` +
        `or swarmd volume restore ${name}`,
    );
  }
  if (hasDriver)
    throw new CliError(
      "its driver keeps its data elsewhere. When the data is there: swarmd service release",
    );
  if (isBackedUp) return;
  throw new CliError(
    "its labels exclude it from backups. To start it empty: swarmd service release",
  );
}
