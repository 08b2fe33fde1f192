import type { Command } from "commander";
import { backupRows } from "../../src/model/answers/bucket-views.ts";
import {
  dataText,
  type MoveView,
  standbyText,
  stateText,
} from "../../src/model/answers/slot-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { backUp, lastText, listBackups } from "../bucket/backups.ts";
import { changeEach } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { timeoutFlag, type WaitFlags } from "../follow.ts";
import { capitalize, humanDuration } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { exportVolume, importVolume } from "../volume/archives.ts";
import { liftGates } from "../volume/gates.ts";
import { matches, noSuchVolume, onlyOne, placeIn, refOf, type Volume } from "../volume/lookup.ts";
import { type MoveFlags, moveVolume, progressText, useVolume } from "../volume/moves.ts";
import { acceptFileNames } from "./volume-names.ts";

const AT_HELP = "the last backup until then, such as 14:00, '2026-03-01 14:00' or 2h";

const NAME: Column<Volume> = { name: "Name", title: "VOLUME", of: volume => volume.name };
const NODE: Column<Volume> = { name: "Node", title: "NODE", of: volume => volume.hostname };
const SERVICE: Column<Volume> = { name: "Service", of: volume => volume.service };
const SLOT: Column<Volume> = { name: "Slot", of: volume => String(volume.slot) };
const STATE: Column<Volume> = {
  name: "State",
  title: "STATE",
  of: volume => capitalize(volume.state),
  inTable: volume => capitalize(stateText(volume)),
};

const KEPT_COLUMNS = [
  NAME,
  NODE,
  { ...SERVICE, title: "SERVICE" },
  { ...SLOT, title: "SLOT" },
  STATE,
];

function allColumns(nowMs: number): readonly Column<Volume>[] {
  const lastWrite = ({ size }: Volume): string =>
    size ? `${humanDuration(Math.max(0, nowMs - size.changedAtMs))} ago` : "";
  return [
    NAME,
    NODE,
    SERVICE,
    SLOT,
    { name: "Size", title: "SIZE", of: ({ size }) => (size ? formatBytes(size.bytes) : "") },
    { name: "LastWrite", title: "LAST WRITE", of: lastWrite },
    { name: "Users", title: "USERS", of: ({ users = [] }) => users.join(",") },
    {
      name: "Data",
      title: "DATA",
      of: ({ data = "stateful" }) => dataText(data),
    },
    STATE,
  ];
}

/** The table has the column only if a bucket is set. */
async function backupColumns(context: CliContext): Promise<readonly Column<Volume>[]> {
  const bucket = await context.client().own("GET /swarmd/v1/bucket");
  if (!bucket.address) return [];
  const backups = new Map(backupRows(bucket).map(backup => [backup.name, backup]));
  const of = ({ name, state, isLatest }: Volume): string => {
    const backup = backups.get(name);
    if (state !== "in use" && !isLatest) return "";
    const last = backup === undefined ? "never" : lastText(backup, context.nowMs());
    return backup?.problem ? `${last} (problem: see swarmd bucket status)` : last;
  };
  return [{ name: "Backup", title: "BACKUP", of }];
}

async function list(
  context: CliContext,
  flags: ListFlags & { readonly all?: boolean },
): Promise<void> {
  const volumes = await context
    .client()
    .own("GET /swarmd/v1/volumes", { query: { all: flags.all } });
  const keyOf = (volume: Volume): string =>
    flags.all
      ? `${volume.name} ${volume.hostname}`
      : `${volume.service}.${volume.slot} ${refOf(volume)}`;
  const inOrder = volumes.toSorted((a, b) =>
    keyOf(a).localeCompare(keyOf(b), "en", { numeric: true }),
  );
  const columns = flags.all ? allColumns(context.nowMs()) : KEPT_COLUMNS;
  const of = (volume: Volume): string => standbyText(volume.standby, context.nowMs());
  const standby = volumes.some(of) ? [{ name: "Standby", title: "STANDBY", of }] : [];
  printList(
    context,
    inOrder,
    [...columns, ...standby, ...(await backupColumns(context))],
    flags,
    refOf,
  );
}

/** A volume that only `ls --all` shows must be named with its node: a script may have meant another. */
async function remove(context: CliContext, refs: readonly string[]): Promise<void> {
  const client = context.client();
  await changeEach(context, refs, async ref => {
    const listed = (await client.own("GET /swarmd/v1/volumes")).filter(volume =>
      matches(volume, ref),
    );
    const params = onlyOne(listed, ref) ?? placeIn(ref);
    if (params === null) {
      const all = await client.own("GET /swarmd/v1/volumes", { query: { all: true, name: ref } });
      const copies = all.filter(volume => matches(volume, ref)).map(refOf);
      if (copies.length === 0) noSuchVolume(ref);
      throw new CliError(`name volume ${ref} with its node: ${copies.join(" or ")}`);
    }
    await client.own("DELETE /swarmd/v1/volumes/{node}/{name}", { params });
    context.out(`${ref}\n`);
  });
}

const MOVE_COLUMNS: readonly Column<MoveView>[] = [
  { name: "Volumes", title: "VOLUMES", of: move => move.volumes.join(",") },
  { name: "Kind", title: "KIND", of: move => move.kind },
  { name: "From", title: "FROM", of: move => move.from },
  { name: "To", title: "TO", of: move => move.to },
  { name: "Phase", of: move => move.phase },
  { name: "State", title: "STATE", of: move => capitalize(progressText(move)), isLong: true },
];

async function listMoves(context: CliContext, flags: ListFlags): Promise<void> {
  const moves = await context.client().own("GET /swarmd/v1/moves");
  printList(context, moves, MOVE_COLUMNS, flags, ({ id }) => id);
}

async function cancel(context: CliContext, ref: string): Promise<void> {
  const name = placeIn(ref)?.name ?? ref;
  await context.client().own("DELETE /swarmd/v1/moves/{name}", { params: { name } });
  context.out(`${ref}\n`);
}

async function release(
  context: CliContext,
  refs: readonly string[],
  flags: { readonly force?: boolean },
): Promise<void> {
  const client = context.client();
  await changeEach(context, refs, async ref => {
    const params = { ref };
    const { volumes, hostname } = await client.own("GET /swarmd/v1/replicas/{ref}/tie", { params });
    for (const name of volumes) {
      context.warn(
        `volume ${name} of ${ref} stays on node ${hostname}, and ${ref} starts without it`,
      );
    }
    await client.own("POST /swarmd/v1/replicas/{ref}/release", {
      params,
      query: { force: flags.force === true },
    });
    context.out(`${ref}\n`);
  });
}

const FORCE_HELP =
  "also if a node that is down may still use another copy: make sure first that it is off";

/** `swarmd volume …`: the local volumes of services on all nodes. */
export function addVolumeCommands(program: Command, context: CliContext): void {
  const volume = program
    .command("volume")
    .description("Find, move, back up and restore the volumes of services");
  acceptFileNames(volume, context);
  volume
    .command("ls")
    .alias("list")
    .description("List kept volumes and those of stateful services")
    .option("-a, --all", "the volumes of all services, with size, last write and users")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object a line")
    .option("-q, --quiet", "only display NODE/NAME")
    .action(flags => list(context, flags));
  volume
    .command("rm")
    .alias("remove")
    .description("Remove volumes that are not in use, with their data")
    .argument("<volume...>", "NAME or NODE/NAME")
    .action((refs: string[]) => remove(context, refs));
  volume
    .command("move")
    .description("Move a volume and its services to another node")
    .argument("<volume>")
    .argument("[node]", "by default, the scheduler chooses one", "")
    .option("-y, --yes", "do not ask")
    .option("-d, --detach", "do not wait for the end")
    .addOption(timeoutFlag())
    .action((ref: string, node: string, flags: MoveFlags) => moveVolume(context, ref, node, flags));
  volume
    .command("moves")
    .description("List the moves of the last hour")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object a line")
    .action((flags: ListFlags) => listMoves(context, flags));
  volume
    .command("cancel")
    .description("Cancel the move of a volume")
    .argument("<volume>")
    .action((ref: string) => cancel(context, ref));
  volume
    .command("use")
    .description(
      "Choose one of several copies of a volume, or its standby, and restart its services there",
    )
    .argument("<node/volume>")
    .option("-f, --force", FORCE_HELP)
    .action((ref: string, flags) => useVolume(context, ref, flags));
  volume
    .command("lift-gate")
    .description("Let this host's services with a standby answer again, without a quorum")
    .option("-y, --yes", "do not ask; make sure first that they have not failed over")
    .action(flags => liftGates(context, flags));
  volume
    .command("backup")
    .description("Back up a kept volume to the bucket now")
    .argument("<volume>")
    .option("--list", "list its backups instead")
    .addOption(timeoutFlag())
    .action((name: string, flags: WaitFlags & { readonly list?: boolean }) =>
      flags.list === true ? listBackups(context, name) : backUp(context, name, flags.timeout),
    );
  volume
    .command("restore")
    .description("Restore a volume from the bucket; its present data is kept")
    .argument(
      "<volume>",
      "NAME, NAME,NAME for volumes that belong together, or a lost host for all of its volumes",
    )
    .argument("[node]", "by default its own node, or one that the scheduler chooses", "")
    .option("--at <time>", AT_HELP)
    .option("-y, --yes", "do not ask; make sure first that a host that is down is off")
    .option("-d, --detach", "do not wait for the end")
    .addOption(timeoutFlag())
    .action(async (name: string, node: string, flags) => {
      // Loaded only here, because they bring the reader of compose files along.
      const { isHost, LostHost } = await import("../bucket/lost-host.ts");
      if (await isHost(context, name)) return new LostHost(context, name, node, flags).restore();
      await (await import("../bucket/restore.ts")).restoreVolume(context, name, node, flags);
    });
  volume
    .command("export")
    .description("Write a volume or one of its backups to standard output, as a tar archive")
    .argument("<volume>", "NAME or NODE/NAME")
    .argument("[path...]", "with --at: only these files and directories of the volume")
    .option("--at <time>", AT_HELP)
    .action((ref: string, paths: string[], flags) => exportVolume(context, ref, paths, flags));
  volume
    .command("import")
    .description("Replace the data of an empty or stopped volume with a directory or a tar archive")
    .argument("<volume>", "NAME or NODE/NAME")
    .argument(
      "[path]",
      "a local directory or mounted file; without it, an archive is read from standard input",
    )
    .option(
      "-f, --force",
      `also if this copy may be the newest after a restore of the state, and ${FORCE_HELP}`,
    )
    .action((ref: string, path: string | undefined, flags) =>
      importVolume(context, ref, path, flags),
    );
}

/** `service release`. */
export function addReleaseCommand(service: Command, context: CliContext): void {
  service
    .command("release")
    .description(
      "Let replicas (such as db.1) that wait for their node start on another one, without their data",
    )
    .option(
      "-f, --force",
      "also if the node is down: make sure first that it runs nothing any more",
    )
    .argument("<replica...>")
    .action((refs: string[], flags) => release(context, refs, flags));
}
