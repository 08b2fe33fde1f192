import {
  FAILURE_ACTION,
  RESOLUTION_MODE,
  RESTART_CONDITION,
  UPDATE_ORDER,
} from "../../src/model/api/api-shapes.ts";
import type { ServiceSpec, UpdateConfig } from "../../src/model/api/service-spec.ts";
import { SERVICE_DEFAULTS } from "../../src/model/service/defaults.ts";
import { CANARY_LABEL } from "../../src/model/service/options/update-canary.ts";
import {
  type Mutable,
  parseBytes,
  parseCommand,
  parseCount,
  parseCpus,
  parseCredentialSpec,
  parseDuration,
  parseInteger,
  parseRatio,
  usage,
} from "./parse.ts";

/** A spec that the flags of a command change. */
export type Draft = Mutable<ServiceSpec>;

/** Returns an object inside the spec, and creates it if it is missing. */
export type Section<S> = (draft: Draft) => S;

function within<S extends object, K extends keyof S>(
  outer: Section<S>,
  key: K,
): Section<NonNullable<S[K]>> {
  return draft => {
    const object = outer(draft);
    object[key] ??= {} as NonNullable<S[K]>;
    return object[key] as NonNullable<S[K]>;
  };
}

export const specOf: Section<Draft> = draft => draft;
export const taskOf = within(specOf, "TaskTemplate");
export const containerOf = within(taskOf, "ContainerSpec");
const privileges = within(containerOf, "Privileges");
const health = within(containerOf, "Healthcheck");
export const dnsConfig = within(containerOf, "DNSConfig");
const resources = within(taskOf, "Resources");
const limits = within(resources, "Limits");
export const reservations = within(resources, "Reservations");
const restart = within(taskOf, "RestartPolicy");
export const placement = within(taskOf, "Placement");
export const logDriver = within(taskOf, "LogDriver");
export const endpoint = within(specOf, "EndpointSpec");

/**
 * The defaults of an update. The API takes a missing parallelism for 0, which is all tasks at once,
 * so one flag alone must bring the other defaults too.
 */
function updateDefaults(): Mutable<UpdateConfig> {
  const { parallelism, delayNs, monitorNs, failureAction, maxFailureRatio, order } =
    SERVICE_DEFAULTS.update;
  return {
    Parallelism: parallelism,
    Delay: delayNs,
    Monitor: monitorNs,
    FailureAction: failureAction,
    MaxFailureRatio: maxFailureRatio,
    Order: order,
  };
}

const update: Section<Mutable<UpdateConfig>> = draft => {
  draft.UpdateConfig ??= updateDefaults();
  return draft.UpdateConfig;
};

const rollback: Section<Mutable<UpdateConfig>> = draft => {
  draft.RollbackConfig ??= updateDefaults();
  return draft.RollbackConfig;
};

type Read<T> = (flag: string, value: string) => T;
type Setter = (draft: Draft, value: string, flag: string) => void;

function put<S extends object, K extends keyof S>(
  section: Section<S>,
  key: K,
  read: Read<NonNullable<S[K]>>,
): Setter {
  return (draft, value, flag) => {
    section(draft)[key] = read(flag, value);
  };
}

const text: Read<string> = (_flag, value) => value;
const shellTest: Read<string[]> = (_flag, value) => (value === "" ? [] : ["CMD-SHELL", value]);
const parseSwap: Read<number> = (flag, value) => (value === "-1" ? -1 : parseBytes(flag, value));

function oneOf<T extends string>(accepted: readonly T[]): Read<T> {
  return (flag, value) => {
    const found = accepted.find(item => item === value);
    if (found === undefined) throw usage(flag, value, `must be one of ${accepted.join(", ")}`);
    return found;
  };
}

type FieldFlag = readonly [name: string, value: string, help: string, set?: Setter];

/** The flags of an update or a rollback. They differ only in their names. */
function rolloutFlags(
  name: "update" | "rollback",
  config: Section<Mutable<UpdateConfig>>,
  actions: typeof FAILURE_ACTION.values,
): readonly FieldFlag[] {
  const done = name === "update" ? "updated" : "rolled back";
  return [
    [
      `${name}-parallelism`,
      "n",
      `tasks ${done} at once (0 = all, default 1)`,
      put(config, "Parallelism", parseCount),
    ],
    [
      `${name}-delay`,
      "duration",
      `delay between ${name}s (default 0s)`,
      put(config, "Delay", parseDuration),
    ],
    [
      `${name}-monitor`,
      "duration",
      `time after each task ${name} to watch for failure (default 5s)`,
      put(config, "Monitor", parseDuration),
    ],
    [
      `${name}-failure-action`,
      "action",
      `${actions.join(", ").replace(/, (\w+)$/, " or $1")} (default pause)`,
      put(config, "FailureAction", oneOf(actions)),
    ],
    [
      `${name}-max-failure-ratio`,
      "ratio",
      "failure rate to tolerate (default 0)",
      put(config, "MaxFailureRatio", parseRatio),
    ],
    [
      `${name}-order`,
      "order",
      "start-first or stop-first (default stop-first)",
      put(config, "Order", oneOf(UPDATE_ORDER.values)),
    ],
  ];
}

/** A driver refuses the options of another one, so these go. */
const setLogDriver: Setter = (draft, Name) => {
  taskOf(draft).LogDriver = { Name };
};

const setCanary: Setter = (draft, value, flag) => {
  parseDuration(flag, value);
  draft.Labels = { ...draft.Labels, [CANARY_LABEL]: value };
};

/**
 * Flags with one value: name, placeholder, help, and the function that stores the value in its
 * field.
 */
export const FIELD_FLAGS: readonly FieldFlag[] = [
  [
    "hostname",
    "string",
    "container hostname, may be a template",
    put(containerOf, "Hostname", text),
  ],
  [
    "entrypoint",
    "command",
    "overwrite the default ENTRYPOINT of the image",
    put(containerOf, "Command", parseCommand),
  ],
  ["workdir", "path", "working directory inside the container", put(containerOf, "Dir", text)],
  [
    "user",
    "user",
    "username or UID (format: <name|uid>[:<group|gid>])",
    put(containerOf, "User", text),
  ],
  ["stop-signal", "signal", "signal to stop the container", put(containerOf, "StopSignal", text)],
  [
    "stop-grace-period",
    "duration",
    "time to wait before force killing a container (default 10s)",
    put(containerOf, "StopGracePeriod", parseDuration),
  ],
  ["isolation", "name", "service container isolation mode", put(containerOf, "Isolation", text)],
  [
    "credential-spec",
    "spec",
    "credential spec for managed service account",
    put(privileges, "CredentialSpec", parseCredentialSpec),
  ],
  [
    "oom-score-adj",
    "n",
    "tune host's OOM preferences (-1000 to 1000)",
    put(containerOf, "OomScoreAdj", parseInteger),
  ],
  ["limit-cpu", "cpus", "limit CPUs", put(limits, "NanoCPUs", parseCpus)],
  ["limit-memory", "bytes", "limit memory", put(limits, "MemoryBytes", parseBytes)],
  [
    "limit-pids",
    "n",
    "limit maximum number of processes (0 = unlimited)",
    put(limits, "Pids", parseCount),
  ],
  ["memory-swap", "bytes", "swap bytes (-1 for unlimited)", put(resources, "SwapBytes", parseSwap)],
  [
    "memory-swappiness",
    "n",
    "tune memory swappiness (0-100), -1 to reset",
    put(resources, "MemorySwappiness", parseInteger),
  ],
  ["reserve-cpu", "cpus", "reserve CPUs", put(reservations, "NanoCPUs", parseCpus)],
  ["reserve-memory", "bytes", "reserve memory", put(reservations, "MemoryBytes", parseBytes)],
  ["health-cmd", "command", "command to run to check health", put(health, "Test", shellTest)],
  [
    "health-interval",
    "duration",
    "time between running the check",
    put(health, "Interval", parseDuration),
  ],
  [
    "health-timeout",
    "duration",
    "maximum time to allow one check to run",
    put(health, "Timeout", parseDuration),
  ],
  [
    "health-retries",
    "n",
    "consecutive failures needed to report unhealthy",
    put(health, "Retries", parseCount),
  ],
  [
    "health-start-period",
    "duration",
    "start period before counting retries towards unstable",
    put(health, "StartPeriod", parseDuration),
  ],
  [
    "health-start-interval",
    "duration",
    "time between checks during the start period",
    put(health, "StartInterval", parseDuration),
  ],
  [
    "endpoint-mode",
    "mode",
    "endpoint mode: vip or dnsrr",
    put(endpoint, "Mode", oneOf(RESOLUTION_MODE.values)),
  ],
  ["log-driver", "name", "logging driver for the service", setLogDriver],
  [
    "restart-condition",
    "condition",
    "none, on-failure or any (default any)",
    put(restart, "Condition", oneOf(RESTART_CONDITION.values)),
  ],
  [
    "restart-delay",
    "duration",
    "delay between restart attempts (default 5s)",
    put(restart, "Delay", parseDuration),
  ],
  [
    "restart-max-attempts",
    "n",
    "maximum number of restarts before giving up",
    put(restart, "MaxAttempts", parseCount),
  ],
  [
    "restart-window",
    "duration",
    "window used to evaluate the restart policy",
    put(restart, "Window", parseDuration),
  ],
  ["replicas", "n", "number of tasks"],
  [
    "replicas-max-per-node",
    "n",
    "maximum number of tasks per node (0 = unlimited)",
    put(placement, "MaxReplicas", parseCount),
  ],
  ["max-concurrent", "n", "number of job tasks to run concurrently"],
  ...rolloutFlags("update", update, FAILURE_ACTION.values),
  [
    "update-canary",
    "duration",
    "update one task, and the others after it has run this long (default 0s)",
    setCanary,
  ],
  ...rolloutFlags("rollback", rollback, ["pause", "continue"]),
];

/** Switches, each with its field of the container. */
export const FIELD_SWITCHES = [
  ["init", "Init", "use an init inside each container to forward signals and reap processes"],
  ["read-only", "ReadOnly", "mount the container's root filesystem as read only"],
  ["tty", "TTY", "allocate a pseudo-TTY"],
] as const;
