import { readFileSync } from "node:fs";
import { type Command, Option } from "commander";
import { errorMessage } from "../../src/base/errors.ts";
import { keyValue } from "../../src/base/text.ts";
import { collect } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { Fleet } from "../hosts/fleet.ts";
import { lockHosts } from "../hosts/lock.ts";
import type { PackageSource } from "../hosts/packages.ts";
import { chosenEncryption, type EncryptionFlags } from "../network/encrypt-all.ts";
import { returnToSwarm } from "./back.ts";
import { endSwarm } from "./finish.ts";
import { switchToSwarmd } from "./switch.ts";
import { openHosts } from "./takeover.ts";

export interface FromSwarmFlags extends EncryptionFlags {
  readonly fromSwarm?: boolean;
  readonly back?: boolean;
  readonly finish?: boolean;
  readonly socket?: "swarmd" | "engine";
  readonly without?: readonly string[];
  readonly allowEmpty?: readonly string[];
  readonly secret?: readonly string[];
  readonly context: string;
  readonly openFirewall?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export function addFromSwarmFlags(command: Command): void {
  const repeatable = (flags: string, help: string): Option =>
    new Option(flags, `${help}, repeatable`).argParser((value, all: readonly string[] = []) =>
      collect(value, all),
    );
  const options = [
    new Option("--from-swarm", "take over the Docker swarm on these hosts").conflicts([
      ...["apiAddr", "label", "managers", "network", "restore", "securityUpdates", "upgrade"],
    ]),
    new Option("--back", "with --from-swarm: let the swarm run the services again").conflicts(
      "finish",
    ),
    new Option("--finish", "with --from-swarm: take the Engines out of swarm mode permanently"),
    new Option(
      "--socket <whose>",
      "with --from-swarm: the socket for containers that mount docker.sock",
    ).choices(["swarmd", "engine"]),
    repeatable(
      "--secret <name=file>",
      "with --from-swarm: the value of a secret that cannot be read",
    ),
    repeatable(
      "--allow-empty <service>",
      "with --from-swarm: it may start without the data that the plan names",
    ),
    repeatable("--without <service>", "with --from-swarm: leave this service out"),
  ];
  for (const option of options) command.addOption(option);
}

/** Checks the flags and reads their files. Returns what to do with the hosts; null without `--from-swarm`. */
export function readFromSwarm(
  context: CliContext,
  flags: FromSwarmFlags,
  packages: PackageSource,
): ((fleet: Fleet) => Promise<void>) | null {
  const { back, finish, socket, without, allowEmpty, secret } = flags;
  if (flags.fromSwarm !== true) {
    if ([back, finish, socket, without, allowEmpty, secret].every(flag => flag === undefined))
      return null;
    throw new CliError("these flags need --from-swarm", EXIT_USAGE);
  }
  const givenSecrets = new Map((secret ?? []).map(readSecret));
  const choices = {
    socket: socket ?? null,
    without: without ?? [],
    allowEmpty: allowEmpty ?? [],
    givenSecrets: [...givenSecrets.keys()],
  };
  const [isDryRun, isSure] = [flags.dryRun === true, flags.yes === true];
  return async fleet => {
    if (!isDryRun) await lockHosts(fleet);
    const takeover = { context, fleet, hosts: await openHosts(fleet), isDryRun, isSure };
    if (back === true) await returnToSwarm(takeover, choices.allowEmpty);
    else if (finish === true) await endSwarm(takeover);
    else
      await switchToSwarmd(takeover, {
        packages,
        contextName: flags.context,
        encryptsAll: chosenEncryption(flags),
        opensFirewall: flags.openFirewall === true,
        choices,
        givenSecrets,
      });
  };
}

function readSecret(text: string): readonly [name: string, base64: string] {
  const [name, path] = keyValue(text);
  if (name === "" || path === "") throw new CliError("invalid --secret: use NAME=FILE", EXIT_USAGE);
  try {
    return [name, readFileSync(path).toString("base64")];
  } catch (error) {
    throw new CliError(`cannot read the file of secret ${name}: ${errorMessage(error)}`);
  }
}
