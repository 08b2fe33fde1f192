import { ifValid } from "../../../base/errors.ts";
import type { Labels } from "../../api/service-spec.ts";
import { parseSize } from "../../text/quantities.ts";
import type { Claim } from "../claim.ts";
import { type DeviceOptions, parseDevices, parseGpus } from "./devices.ts";
import { labelsWith, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/**
 * Options of `docker run` that Docker's API of services has no field for. A service has them as labels:
 * `swarmd.` and the name of the flag, with the flag's value. Compose files and flags become such labels.
 */

/** Fields of Docker API `HostConfig`. */
export interface HostOptions extends DeviceOptions {
  readonly Privileged?: boolean;
  readonly ShmSize?: number;
  readonly IpcMode?: string;
  readonly PidMode?: string;
  readonly CgroupParent?: string;
  readonly Runtime?: string;
  /** Mount options by path. */
  readonly Tmpfs?: Readonly<Record<string, string>>;
  readonly SecurityOpt?: readonly string[];
}

/** Whether a value gives the container power over its host, so that only admins may set it. */
type Power = (text: string) => boolean;

const ALWAYS: Power = () => true;
const NEVER: Power = () => false;

interface ContainerOption {
  /** The name of the flag of `docker run`. */
  readonly name: string;
  readonly allowed: string;
  readonly effect: string;
  readonly isPower: Power;
  /** Null if the value is invalid. */
  readonly read: (text: string) => HostOptions | null;
}

/** The prefix of a runtime's name in the result of `hostRequirements`. */
export const RUNTIME_REQUIREMENT = "runtime ";

function size(text: string): HostOptions | null {
  const ShmSize = ifValid(() => parseSize(text)) ?? 0;
  return ShmSize > 0 && Number.isSafeInteger(ShmSize) ? { ShmSize } : null;
}

const TMPFS = /^(\/[^:;]*)(?::([\w=,.%-]+))?$/;

function tmpfs(text: string): HostOptions | null {
  const words = text.split(";");
  const mounts = words.flatMap(word => {
    const [, path, options = ""] = TMPFS.exec(word) ?? [];
    return path === undefined ? [] : [[path, options] as const];
  });
  const Tmpfs = Object.fromEntries(mounts);
  // An invalid word or a repeated path leaves fewer mounts than words.
  return Object.keys(Tmpfs).length === words.length ? { Tmpfs } : null;
}

/** The allowed security options. Custom seccomp profiles are not, because nodes do not have users' files. */
const SECURITY_OPTION = new RegExp(
  "^(?:no-new-privileges(?:=(?:true|false))?|seccomp=unconfined|apparmor=[\\w./-]+|" +
    "label=(?:disable|(?:user|role|type|level):[\\w:.,-]+))$",
);

/** The security options that any user may set. Another AppArmor profile of the host might confine nothing. */
const CONFINES = /^(?:no-new-privileges(?:=true)?|apparmor=docker-default|label=level:.*)$/;

function securityOptions(text: string): HostOptions | null {
  const SecurityOpt = text.split(";");
  return SecurityOpt.every(word => SECURITY_OPTION.test(word)) ? { SecurityOpt } : null;
}

const IPC_MODES: readonly string[] = ["none", "private", "shareable", "host"];
const WORD = /^[\w./:@-]{1,256}$/;

const OPTIONS: readonly ContainerOption[] = [
  {
    name: "device",
    allowed:
      "a host device such as /dev/ttyUSB0, /dev/ttyUSB0:/dev/modem or /dev/ttyUSB0:/dev/modem:rw, " +
      "or vendor/class=name; separate several with commas",
    effect: "Gives the container devices of its host. Tasks go only to hosts that have them.",
    isPower: ALWAYS,
    read: parseDevices,
  },
  {
    name: "gpus",
    allowed:
      'all, a number, "device=ID,ID", or these with driver=, capabilities= and options=, as in ' +
      "docker run --gpus; separate several requests with ;",
    effect: "Gives the container GPUs of its host.",
    isPower: ALWAYS,
    read: parseGpus,
  },
  {
    name: "privileged",
    allowed: "true or false",
    effect: "Gives the container extended privileges. The cluster must allow it.",
    isPower: text => text === "true",
    read: text => (["true", "false"].includes(text) ? { Privileged: text === "true" } : null),
  },
  {
    name: "shm-size",
    allowed: "a size such as 64m or 1g",
    effect: "The size of /dev/shm. Default: 64m.",
    isPower: NEVER,
    read: size,
  },
  {
    name: "ipc",
    allowed: `one of ${IPC_MODES.join(", ")}`,
    effect: "The container's IPC namespace. The cluster must allow host.",
    isPower: text => text === "host",
    read: text => (IPC_MODES.includes(text) ? { IpcMode: text } : null),
  },
  {
    name: "pid",
    allowed: "host",
    effect: "The container sees the processes of its host. The cluster must allow it.",
    isPower: ALWAYS,
    read: text => (text === "host" ? { PidMode: text } : null),
  },
  {
    name: "cgroup-parent",
    allowed: "the name or path of a cgroup",
    effect: "The parent cgroup of the container.",
    isPower: ALWAYS,
    read: text => (WORD.test(text) ? { CgroupParent: text } : null),
  },
  {
    name: "runtime",
    allowed: "the name of a runtime",
    effect:
      "The runtime of Docker Engine that runs the container. Tasks go only to hosts that have it.",
    isPower: ALWAYS,
    read: text => (WORD.test(text) ? { Runtime: text } : null),
  },
  {
    name: "tmpfs",
    allowed:
      "a path in the container, alone or with mount options, such as /run or " +
      "/tmp:size=64m,mode=1777; separate several with ;",
    effect: "Mounts a tmpfs.",
    isPower: NEVER,
    read: tmpfs,
  },
  {
    name: "security-opt",
    allowed:
      "no-new-privileges, seccomp=unconfined, apparmor=PROFILE, label=disable or label=type:TYPE " +
      "(also user, role, level); separate several with ;",
    effect: "Security options of the container. AppArmor profiles must be loaded on the hosts.",
    isPower: text => !text.split(";").every(word => CONFINES.test(word)),
    read: securityOptions,
  },
];

const byKey: ReadonlyMap<string, ContainerOption> = new Map(
  OPTIONS.map(option => [optionLabel(option.name), option]),
);

/** The label for a flag of `docker run`. */
export function optionLabel(name: string): string {
  return `swarmd.${name}`;
}

/** The option of this name; undefined if there is none. */
export function containerOption(name: string): ContainerOption | undefined {
  return byKey.get(optionLabel(name));
}

function isContainerOption(key: string): boolean {
  return byKey.has(key);
}

/** What the service's labels ask of the Engine. Invalid values are left out. */
export function hostOptions(labels: Labels): HostOptions {
  let options: HostOptions = {};
  for (const [key, { read }] of byKey) {
    const value = labels[key];
    const more = value === undefined ? null : read(value);
    if (more === null) continue;
    // Both `device` and `gpus` make requests, so these add up instead of replacing each other.
    const DeviceRequests = [...(options.DeviceRequests ?? []), ...(more.DeviceRequests ?? [])];
    options = { ...options, ...more, ...(DeviceRequests.length > 0 && { DeviceRequests }) };
  }
  return options;
}

/** The options in the labels as text for users: "device=/dev/ttyUSB0", "privileged". */
export function optionTexts(labels: Labels | undefined): readonly string[] {
  return OPTIONS.flatMap(({ name }) => {
    const value = labels?.[optionLabel(name)];
    return value === undefined || value === "false" ? [] : [optionText(name, value)];
  });
}

function optionText(name: string, value: string): string {
  return value === "true" ? name : `${name}=${value}`;
}

function powersOf(labels: Labels): readonly Claim[] {
  return OPTIONS.flatMap(({ name, isPower }): readonly Claim[] => {
    const value = labels[optionLabel(name)];
    if (value === undefined || !isPower(value)) return [];
    return [{ kind: "power", name: optionText(name, value) }];
  });
}

/**
 * The options, such as `ipc=host`, that not even an admin may set unless the cluster has
 * `--allow-privileged`. They are a subset of those with `isPower`.
 */
export function hostAccess({ Privileged, IpcMode, PidMode }: HostOptions): readonly string[] {
  return [
    ...(Privileged === true ? ["privileged"] : []),
    ...(IpcMode === "host" ? ["ipc=host"] : []),
    ...(PidMode === "host" ? ["pid=host"] : []),
  ];
}

/** Lists the devices and the runtime that the host must have: "/dev/ttyUSB0", "2 GPUs", "runtime crun". */
export function hostRequirements(options: HostOptions): readonly string[] {
  const { Devices = [], DeviceRequests = [], Runtime } = options;
  const requested = DeviceRequests.flatMap(({ Driver, Count, DeviceIDs }) => {
    if (Driver === "cdi") return DeviceIDs;
    if (DeviceIDs.length > 0) return DeviceIDs.map(id => `GPU ${id}`);
    return Count > 1 ? [`${Count} GPUs`] : ["GPU"];
  });
  const runtime = Runtime === undefined ? [] : [`${RUNTIME_REQUIREMENT}${Runtime}`];
  return [...Devices.map(({ PathOnHost }) => PathOnHost), ...requested, ...runtime];
}

export const CONTAINER_OPTIONS: ServiceOption<HostOptions> = {
  ...OPTION_DEFAULTS,
  claims: (_options, labels) => powersOf(labels),
  conflicts: options => (hostAccess(options).length > 0 ? ["privileged"] : []),
  labels: [...byKey].map(([key, { allowed, effect, read }]) => ({
    key,
    allowed,
    effect,
    accepts: value => read(value) !== null,
  })),
  read: hostOptions,
  ofTasks: labels => labelsWith(labels, isContainerOption),
};
