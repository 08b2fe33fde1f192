import { type Command, Option } from "commander";
import { collect, offSwitch } from "../argv.ts";
import { OPTION_FLAGS } from "./container-options.ts";
import { FIELD_FLAGS, FIELD_SWITCHES } from "./fields.ts";
import { addGrouped } from "./flag-groups.ts";

/**
 * The flags as Commander returns them: text, repeated text, or a switch. A flag that the user did
 * not give is absent.
 */
export type Flags = Readonly<Record<string, string | readonly string[] | boolean | undefined>>;

/** Returns Commander's key of a flag, for example `limitCpu` for `limit-cpu`. */
function keyOf(name: string): string {
  return name.replace(/-([a-z])/g, (_all, letter: string) => letter.toUpperCase());
}

export function textOf(flags: Flags, name: string): string | undefined {
  const value = flags[keyOf(name)];
  return typeof value === "string" ? value : undefined;
}

export function listOf(flags: Flags, name: string): readonly string[] {
  const value = flags[keyOf(name)];
  return Array.isArray(value) ? value : [];
}

/** Returns undefined if the user did not give the switch, so that the field keeps its value. */
export function switchOf(
  flags: Flags,
  name: (typeof FIELD_SWITCHES)[number][0],
): boolean | undefined {
  if (isSet(flags, `${name}-off`)) return false;
  return isSet(flags, name) ? true : undefined;
}

/** Returns whether the user gave the switch. Commander stores `--no-x` as `x: false`. */
export function isSet(flags: Flags, name: string): boolean {
  return name.startsWith("no-")
    ? flags[keyOf(name.slice("no-".length))] === false
    : flags[keyOf(name)] === true;
}

/** A flag: its name, the placeholder of its value (empty for a switch), and its help. */
type FlagRow = readonly [name: string, value: string, help: string, ...unknown[]];

const SWITCHES: readonly FlagRow[] = [
  ["no-healthcheck", "", "disable any container-specified HEALTHCHECK"],
  ["privileged", "", "give extended privileges to the containers"],
  ["no-resolve-image", "", "do not query the registry to resolve image digest"],
  ["with-registry-auth", "", "send registry authentication details to swarm agents"],
];

const WAIT_FLAGS: readonly FlagRow[] = [
  ["detach", "", "exit immediately instead of waiting for the service to converge"],
  ["quiet", "", "suppress progress output"],
];

/** Repeatable flags. `update` has two of each: NAME-add and NAME-rm. */
const LISTS: readonly FlagRow[] = [
  ["label", "key=value", "service labels"],
  ["container-label", "key=value", "container labels"],
  ["env", "KEY=value", "environment variables"],
  ["group", "group", "supplementary user groups for the container"],
  ["mount", "mount", "file system mounts"],
  ["device", "host[:container[:rwm]]", "host devices"],
  ["tmpfs", "path[:options]", "tmpfs mounts"],
  ["security-opt", "option", "security options"],
  ["cap", "capability", "Linux capabilities"],
  ["sysctl", "key=value", "sysctl options"],
  ["ulimit", "name=soft[:hard]", "ulimit options"],
  ["generic-resource", "kind=value", "user defined resources"],
  ["constraint", "expression", "placement constraints"],
  ["placement-pref", "spread=label", "placement preferences"],
  ["network", "network", "network attachments"],
  ["publish", "port", "published ports"],
  ["dns", "address", "custom DNS servers"],
  ["dns-option", "option", "DNS options"],
  ["dns-search", "domain", "custom DNS search domains"],
  ["host", "host:ip", "custom host-to-IP mappings"],
  ["secret", "secret", "secrets for the containers"],
  ["config", "config", "configs for the containers"],
];

const SHORT: Readonly<Record<string, string>> = {
  workdir: "-w, ",
  user: "-u, ",
  tty: "-t, ",
  label: "-l, ",
  env: "-e, ",
  publish: "-p, ",
  detach: "-d, ",
  quiet: "-q, ",
};

function optionOf([name, value, help]: FlagRow, isList: boolean): Option {
  const words = `${SHORT[name] ?? ""}--${name}${value === "" ? "" : ` <${value}>`}`;
  const option = new Option(words, help);
  return isList ? option.argParser<readonly string[]>(collect).default([]) : option;
}

/** The flags with one value, and the switches, that `create` and `update` have in common. */
function commonOptions(): readonly Option[] {
  const fields = FIELD_SWITCHES.map(([name, , help]): FlagRow => [name, "", help]);
  const rows = [...FIELD_FLAGS, ...OPTION_FLAGS, ...fields, ...SWITCHES, ...WAIT_FLAGS];
  return [
    ...rows.map(row => optionOf(row, false)),
    ...[...FIELD_SWITCHES.map(([name]) => name), "privileged"].map(offSwitch),
  ];
}

function createOptions(): readonly Option[] {
  const lists: readonly FlagRow[] = [
    ...LISTS.filter(([name]) => name !== "cap"),
    ["env-file", "file", "read in a file of environment variables"],
    ["log-opt", "key=value", "logging driver options"],
    ["cap-add", "capability", "add Linux capabilities"],
    ["cap-drop", "capability", "drop Linux capabilities"],
  ];
  const own: readonly FlagRow[] = [
    ["name", "name", "service name"],
    ["mode", "mode", "replicated, global, replicated-job or global-job"],
  ];
  return [
    ...own.map(row => optionOf(row, false)),
    ...commonOptions(),
    ...lists.map(row => optionOf(row, true)),
  ];
}

/** Flags of `service create`. */
export function addCreateFlags(command: Command): Command {
  return addGrouped(command, createOptions());
}

/** Flags that mean nothing for a container that runs once. */
const NOT_FOR_ONE_OFF =
  /^--(mode|replicas|max-concurrent|update-|rollback-|restart-|endpoint-mode|publish|detach|quiet)/;

/** Flags of `run`. */
export function addRunFlags(command: Command): Command {
  return addGrouped(command, [
    new Option("-d, --detach", "print the name of the job and exit"),
    new Option("-i, --interactive", "send standard input to the container"),
    new Option("--rm", "no effect: the container is always removed"),
    ...createOptions().filter(({ long = "" }) => !NOT_FOR_ONE_OFF.test(long)),
  ]);
}

/** Flags of `service update`. */
export function addUpdateFlags(command: Command): Command {
  const lists = LISTS.flatMap(([name, value, help]): FlagRow[] => [
    [`${name}-add`, value, `add or update ${help}`],
    [name === "cap" ? "cap-drop" : `${name}-rm`, value, `remove ${help}`],
  ]);
  const own: readonly FlagRow[] = [
    ["image", "image", "service image tag"],
    ["args", "command", "service command args"],
    ["force", "", "force update even if no changes require it"],
    ["rollback", "", "rollback to previous specification"],
  ];
  return addGrouped(command, [
    ...own.map(row => optionOf(row, false)),
    ...commonOptions(),
    ...[...lists, ["log-opt", "key=value", "logging driver options"] as const].map(row =>
      optionOf(row, true),
    ),
  ]);
}
