import type { Command } from "commander";
import { collect, offSwitch } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { checkKeyOutput } from "../keys/key-place.ts";
import { type EncryptionFlags, updateEncryption } from "../network/encrypt-all.ts";
import { type ExternalCa, parseExternalCa, readPem } from "../service/external-ca.ts";
import { parseBytes, parseCount, parseDuration, parseInteger } from "../service/parse.ts";
import type { ApiNode } from "../types.ts";

/**
 * The settings of a cluster as the API has them. Fields that are missing here are passed on
 * unchanged.
 */
export interface SwarmSpec {
  readonly CAConfig?: {
    readonly NodeCertExpiry?: number;
    readonly ExternalCAs?: readonly ExternalCa[];
    readonly SigningCACert?: string;
    readonly SigningCAKey?: string;
    readonly ForceRotate?: number;
  };
  readonly Dispatcher?: { readonly HeartbeatPeriod?: number };
  readonly EncryptionConfig?: { readonly AutoLockManagers?: boolean };
  readonly Orchestration?: { readonly TaskHistoryRetentionLimit?: number };
  readonly Raft?: { readonly KeepOldSnapshots?: number; readonly SnapshotInterval?: number };
}

export interface Swarm {
  readonly Version: { readonly Index: number };
  readonly Spec: SwarmSpec;
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
  readonly RootRotationInProgress?: boolean;
  readonly TLSInfo?: { readonly TrustRoot?: string; readonly CertIssuerPublicKey?: string };
}

export interface SpecFlags {
  readonly certExpiry?: string;
  readonly dispatcherHeartbeat?: string;
  readonly externalCa: readonly string[];
  readonly maxSnapshots?: string;
  readonly snapshotInterval?: string;
  readonly taskHistoryLimit?: string;
}

/** Interval at which the state of a running rotation is requested. */
const ROTATION_POLL_MS = 500;
/** After this time, the nodes that have not renewed are named. */
const ROTATION_SLOW_MS = 15_000;
const MAX_NAMED_NODES = 10;

export function addSpecFlags(command: Command): Command {
  return command
    .option("--cert-expiry <duration>", "validity period for node certificates (2160h)")
    .option("--dispatcher-heartbeat <duration>", "dispatcher heartbeat period (5s)")
    .option("--external-ca <spec>", "protocol=cfssl,url=…[,cacert=FILE], repeatable", collect, [])
    .option("--max-snapshots <n>", "number of additional Raft snapshots to retain")
    .option("--snapshot-interval <n>", "number of log entries between Raft snapshots (10000)")
    .option("--task-history-limit <n>", "task history retention limit (5)");
}

/** Flags with one value: Commander's key, the flag, and the part and field that store the value. */
const FIELDS = [
  ["certExpiry", "cert-expiry", "CAConfig", "NodeCertExpiry", parseDuration],
  ["dispatcherHeartbeat", "dispatcher-heartbeat", "Dispatcher", "HeartbeatPeriod", parseDuration],
  ["maxSnapshots", "max-snapshots", "Raft", "KeepOldSnapshots", parseCount],
  ["snapshotInterval", "snapshot-interval", "Raft", "SnapshotInterval", parseCount],
  [
    "taskHistoryLimit",
    "task-history-limit",
    "Orchestration",
    "TaskHistoryRetentionLimit",
    parseInteger,
  ],
] as const;

/** Returns the spec with the values of the flags. Parts without a flag remain absent. */
export function withFlags(spec: SwarmSpec, flags: SpecFlags): SwarmSpec {
  let changed = spec;
  for (const [key, flag, part, field, parse] of FIELDS) {
    const text = flags[key];
    if (text === undefined) continue;
    changed = { ...changed, [part]: { ...changed[part], [field]: parse(flag, text) } };
  }
  if (flags.externalCa.length === 0) return changed;
  const ExternalCAs = flags.externalCa.map(parseExternalCa);
  return { ...changed, CAConfig: { ...changed.CAConfig, ExternalCAs } };
}

/** Prints a new unlock key, with the same words as docker. */
export async function printUnlockKey(context: CliContext): Promise<void> {
  const key = await unlockKey(context);
  if (key === "") throw new CliError("no unlock key is set");
  context.out(
    "To unlock a swarm manager after it restarts, run the `swarmd unlock`\n" +
      `command and provide the following key:\n\n    ${key}\n\n` +
      "Remember to store this key in a password manager, since without it you\n" +
      "will not be able to restart the manager.\n",
  );
}

async function unlockKey(context: CliContext): Promise<string> {
  const answer = await context.client().get<{ readonly UnlockKey?: string }>("/swarm/unlockkey");
  return answer.UnlockKey ?? "";
}

type UpdateFlags = SpecFlags &
  EncryptionFlags & {
    readonly autolock?: boolean;
    readonly autolockOff?: boolean;
    readonly foreignLabels?: string;
    readonly logLimit?: string;
    readonly allowPrivileged?: boolean;
    readonly allowPrivilegedOff?: boolean;
    readonly yes?: boolean;
  };

export async function updateSwarm(
  context: CliContext,
  swarm: Swarm,
  spec: SwarmSpec,
  rotated: "worker token" | "manager token" | "unlock key" | "nothing" = "nothing",
): Promise<void> {
  await context.client().post("/swarm/update", spec, {
    version: swarm.Version.Index,
    rotateWorkerToken: rotated === "worker token",
    rotateManagerToken: rotated === "manager token",
    rotateManagerUnlockKey: rotated === "unlock key",
  });
}

function isSomethingSaid(flags: UpdateFlags): boolean {
  return Object.values(flags).some(value => !Array.isArray(value) || value.length > 0);
}

async function update(context: CliContext, { yes = false, ...flags }: UpdateFlags): Promise<void> {
  if (!isSomethingSaid(flags)) {
    throw new CliError("nothing to update: no flag given (see swarmd update --help)", EXIT_USAGE);
  }
  const { foreignLabels, allowPrivileged, allowPrivilegedOff, ...others } = flags;
  const { encryptAll, encryptAllOff, logLimit, ...settings } = others;
  // An invalid value must be found before the first of several requests.
  withFlags({}, settings);
  if (logLimit !== undefined) {
    const body = { Bytes: parseBytes("log-limit", logLimit) };
    await context.client().own("POST /swarmd/v1/disks/log-limit", { body });
  }
  if (encryptAll || encryptAllOff) await updateEncryption(context, !encryptAllOff, yes);
  if (foreignLabels !== undefined) await understandLabels(context, foreignLabels);
  if (allowPrivilegedOff === true) await setPrivileged(context, false);
  else if (allowPrivileged === true) await setPrivileged(context, true);
  const isNewlyLocked = isSomethingSaid(settings) && (await updateSpec(context, settings));
  context.out("Swarm updated.\n");
  if (isNewlyLocked) await printUnlockKey(context);
}

async function understandLabels(context: CliContext, names: string): Promise<void> {
  const Foreign = names === "none" ? [] : names.split(",");
  const { note } = await context.client().own("POST /swarmd/v1/labels", { body: { Foreign } });
  if (note !== "") context.warn(note);
}

async function setPrivileged(context: CliContext, Allowed: boolean): Promise<void> {
  const { services } = await context
    .client()
    .own("POST /swarmd/v1/privileged", { body: { Allowed } });
  if (Allowed || services.length === 0) return;
  const list = services.map(({ name, options }) => `${name} (${options.join(", ")})`).join(", ");
  context.warn(`services that keep their host privileges until you update them: ${list}`);
}

/** Returns true if the update switched autolock on. Then there is a new unlock key. */
async function updateSpec(context: CliContext, flags: UpdateFlags): Promise<boolean> {
  const swarm = await context.client().get<Swarm>("/swarm");
  const changed = withFlags(swarm.Spec, flags);
  const lock = flags.autolockOff === true ? false : (flags.autolock ?? null);
  await updateSwarm(context, swarm, {
    ...changed,
    ...(lock === null ? {} : { EncryptionConfig: { AutoLockManagers: lock } }),
  });
  return lock === true && swarm.Spec.EncryptionConfig?.AutoLockManagers !== true;
}

async function unlock(context: CliContext): Promise<void> {
  const client = context.client();
  const { Swarm: local } = await client.get<{
    readonly Swarm: { readonly LocalNodeState: string };
  }>("/info");
  if (local.LocalNodeState === "inactive") throw new CliError("this node is not part of a swarm");
  if (local.LocalNodeState !== "locked") throw new CliError("swarm is not locked");
  const key = await context.secret("Enter unlock key: ");
  await client.post("/swarm/unlock", { UnlockKey: key });
}

interface QuietFlags {
  readonly quiet?: boolean;
  readonly rotate?: boolean;
}

async function showUnlockKey(context: CliContext, flags: QuietFlags): Promise<void> {
  checkKeyOutput(context);
  if (flags.rotate === true) {
    const swarm = await context.client().get<Swarm>("/swarm");
    if (swarm.Spec.EncryptionConfig?.AutoLockManagers !== true) {
      throw new CliError("cannot rotate because autolock is not turned on");
    }
    // Not afterwards, where a failure would keep the new key from the user.
    const nodes = await context.client().get<ApiNode[]>("/nodes");
    await updateSwarm(context, swarm, swarm.Spec, "unlock key");
    if (flags.quiet !== true) context.out("Successfully rotated manager unlock key.\n\n");
    for (const { ManagerStatus, Description } of nodes) {
      if (ManagerStatus?.Reachability !== "unreachable") continue;
      context.warn(
        `warning: ${Description?.Hostname} is unreachable. Keep the old key to unlock it once more`,
      );
    }
  }
  if (flags.quiet !== true) return printUnlockKey(context);
  const key = await unlockKey(context);
  if (key === "") throw new CliError("no unlock key is set");
  context.out(`${key}\n`);
}

interface CaFlags {
  readonly rotate?: boolean;
  readonly caCert?: string;
  readonly caKey?: string;
  readonly certExpiry?: string;
  readonly externalCa: readonly string[];
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

async function ca(context: CliContext, flags: CaFlags): Promise<void> {
  const swarm = await context.client().get<Swarm>("/swarm");
  if (flags.rotate !== true) {
    for (const [name, value] of [
      ["ca-cert", flags.caCert],
      ["ca-key", flags.caKey],
      ["cert-expiry", flags.certExpiry],
      ["external-ca", flags.externalCa[0]],
    ] as const) {
      if (value === undefined) continue;
      throw new CliError(`\`--${name}\` flag requires the \`--rotate\` flag to update the CA`);
    }
    return printTrustRoot(context, swarm);
  }
  if (flags.caKey !== undefined && flags.caCert === undefined) {
    const needs = "a --ca-cert flag and/or --external-ca flag";
    throw new CliError(`the --ca-key flag requires that ${needs} be provided as well`);
  }
  const spec = withFlags(swarm.Spec, flags);
  const own = spec.CAConfig ?? {};
  const given = flags.caCert === undefined ? "" : readPem(flags.caCert);
  const CAConfig = {
    ...own,
    SigningCACert: given,
    SigningCAKey: flags.caKey === undefined ? "" : readPem(flags.caKey),
    ForceRotate: (own.ForceRotate ?? 0) + (given === "" ? 1 : 0),
  };
  await updateSwarm(context, swarm, { ...spec, CAConfig });
  if (flags.detach === true) return;
  const rotated = await untilRotated(context, flags.quiet === true);
  if (flags.quiet !== true) printTrustRoot(context, rotated);
}

function untilRotated(context: CliContext, quiet: boolean): Promise<Swarm> {
  const slowMs = context.nowMs() + ROTATION_SLOW_MS;
  const afterwards = "The rotation continues in the background.";
  return follow(context, { afterwards, quiet, everyMs: ROTATION_POLL_MS }, async progress => {
    const swarm = await context.client().get<Swarm>("/swarm");
    if (swarm.RootRotationInProgress !== true) return swarm;
    progress.warn(await rotationText(context, swarm, context.nowMs() >= slowMs), "rotation");
    return new Pending("the rotation must end");
  });
}

/** Names the nodes that the rotation waits for, if they need help. */
async function rotationText(
  context: CliContext,
  { TLSInfo }: Swarm,
  isSlow: boolean,
): Promise<string> {
  const nodes = await context.client().get<readonly ApiNode[]>("/nodes");
  const late = nodes.filter(
    ({ Description }) => Description?.TLSInfo?.CertIssuerPublicKey !== TLSInfo?.CertIssuerPublicKey,
  );
  const namesOf = (some: readonly ApiNode[]): string =>
    some.map(({ ID, Description }) => Description?.Hostname ?? ID).join(" ");
  const text = "waiting until every node has a certificate of the new root";
  const down = namesOf(late.filter(({ Status }) => Status.State === "down"));
  if (down !== "") {
    return `${text}. These are down: ${down}. Start them, or remove them: swarmd node rm --force ${down}`;
  }
  if (!isSlow || late.length === 0) return text;
  const names = namesOf(late.slice(0, MAX_NAMED_NODES));
  return `${text}. These have none yet: ${names}. \`swarmd info\` there shows the reason`;
}

function printTrustRoot(context: CliContext, swarm: Swarm): void {
  const root = swarm.TLSInfo?.TrustRoot ?? "";
  if (root === "") throw new CliError("No CA information available");
  context.out(`${root.trimEnd()}\n`);
}

/** `update`, `unlock`, `unlock-key`, `ca`: the settings of the cluster. */
export function addSettingsCommands(program: Command, context: CliContext): void {
  addSpecFlags(program.command("update").description("Update the swarm's settings"))
    .option("--autolock", "require an unlock key to restart a manager (true|false)")
    .addOption(offSwitch("autolock"))
    .option(
      "--allow-privileged",
      "allow privileged services and the host's PID and IPC namespaces; =false refuses new ones",
    )
    .addOption(offSwitch("allow-privileged"))
    .option("--encrypt-all", "encrypt all networks between the hosts with WireGuard (true|false)")
    .addOption(offSwitch("encrypt-all"))
    .option("-y, --yes", "do not ask before --encrypt-all interrupts connections")
    .option(
      "--log-limit <bytes>",
      "for the log of each new container without a limit (30 MB); 0: none",
    )
    .option(
      "--foreign-labels <names>",
      "labels of other tools to support: cronjob,traefik, or none",
    )
    .action((flags: UpdateFlags) => update(context, flags));
  program
    .command("unlock")
    .description("Unlock this manager; the key is read from standard input")
    .action(() => unlock(context));
  program
    .command("unlock-key")
    .description("Manage the unlock key")
    .option("-q, --quiet", "only display the key")
    .option("--rotate", "rotate the unlock key")
    .action((flags: QuietFlags) => showUnlockKey(context, flags));
  program
    .command("ca")
    .description("Display and rotate the root CA")
    .option("--rotate", "rotate the swarm CA; without a certificate, a new one is generated")
    .option("--ca-cert <file>", "PEM file of the root certificate to use")
    .option("--ca-key <file>", "PEM file of its key")
    .option("--cert-expiry <duration>", "validity period for node certificates (2160h)")
    .option("--external-ca <spec>", "protocol=cfssl,url=…[,cacert=FILE], repeatable", collect, [])
    .option("-d, --detach", "exit without waiting until the rotation is complete")
    .option("-q, --quiet", "suppress progress output")
    .action((flags: CaFlags) => ca(context, flags));
}
