import { PORT_MAX } from "../../../base/units.ts";
import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { parseDurationMs } from "../../text/durations.ts";
import {
  type LabelRow,
  labelsWith,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  type ServiceOption,
} from "./option.ts";

/**
 * The HTTP or TCP checks that labels request for a service's tasks, like the probes of Kubernetes:
 * - `swarmd.startup`: the other checks begin after it has succeeded. A task that fails it is replaced.
 * - `swarmd.ready`: a task does not count as running before it has succeeded.
 * - `swarmd.live`: a task that fails it is replaced.
 */
export const CHECK_KINDS = ["startup", "ready", "live"] as const;
export type CheckKind = (typeof CHECK_KINDS)[number];

/** The request to a program in the container. */
export interface CheckTarget {
  readonly scheme: "http" | "https" | "tcp";
  readonly port: number;
  /** For http and https, with the query. */
  readonly path: string;
  readonly headers: Labels;
  readonly timeoutMs: number;
}

export interface Check extends CheckTarget {
  readonly intervalMs: number;
  /** Number of failures in a row after which the check has failed. */
  readonly failures: number;
  /** Number of successes in a row after which the check has succeeded. */
  readonly successes: number;
  /** Time from the start of the container to the first request. */
  readonly delayMs: number;
}

export type Checks = Readonly<Partial<Record<CheckKind, Check>>>;

const COUNT_MAX = 1_000;
const LONGEST_MS = 3_600_000;
const TARGET_TEXT =
  "http://:PORT/PATH, https://:PORT/PATH or tcp://:PORT, with no host before the colon";

/** The labels that make a check. */
const CHECK_LABELS: readonly Omit<LabelRow, "allowed">[] = [
  {
    key: "swarmd.startup",
    effect: "The other checks wait until this one succeeds. The task fails if it fails.",
  },
  { key: "swarmd.ready", effect: "The task is running when this check first succeeds." },
  { key: "swarmd.live", effect: "The task fails if this check fails." },
];

interface OptionRule {
  /** The default value. */
  readonly usual: number;
  /** The description in the reference. */
  readonly effect: string;
  readonly allowed: string;
  /** Returns null for an invalid value. */
  readonly read: (text: string) => number | null;
}

function duration(usual: number, minMs: number, effect: string): OptionRule {
  return {
    usual,
    effect,
    allowed: `a duration from ${minMs === 0 ? "0s" : `${minMs}ms`} to 1h`,
    read: text => {
      const ms = parseDurationMs(text);
      return ms !== null && ms >= minMs && ms <= LONGEST_MS ? ms : null;
    },
  };
}

function count(usual: number, effect: string): OptionRule {
  return {
    usual,
    effect,
    allowed: `an integer from 1 to ${COUNT_MAX}`,
    read: text => (/^[1-9][0-9]{0,3}$/.test(text) && Number(text) <= COUNT_MAX ? +text : null),
  };
}

/** The options of a check, such as `swarmd.ready.timeout`. Their defaults are those of Kubernetes. */
const OPTIONS = {
  interval: duration(10_000, 1_000, "Time between two requests. Default: 10s."),
  timeout: duration(1_000, 1, "Time after which a request counts as failed. Default: 1s."),
  failures: count(3, "Failures in a row until the check fails. Default: 3."),
  successes: count(1, "Successes in a row until the check succeeds. Default: 1."),
  delay: duration(0, 0, "Time from the container's start to the first request. Default: 0s."),
} satisfies Record<string, OptionRule>;
type OptionName = keyof typeof OPTIONS;

const LABEL = new RegExp(`^swarmd\\.(${CHECK_KINDS.join("|")})(?:\\.(.*))?$`);
const TARGET = /^(?:(tcp):\/\/:([0-9]{1,5})|(https?):\/\/:([0-9]{1,5})(\/[!-~]*)?)$/;
const HEADER = /^headers\.([!#$%&'*+.^_`|~0-9A-Za-z-]+)$/;
const HEADER_VALUE = /^[ -~]*$/;

/** All labels of checks. */
const ROWS: readonly LabelRow[] = [
  ...CHECK_LABELS.map(row => ({ ...row, allowed: TARGET_TEXT })),
  ...Object.entries(OPTIONS).map(([name, { allowed, effect }]) => ({
    key: `swarmd.CHECK.${name}`,
    allowed,
    effect,
  })),
  {
    key: "swarmd.CHECK.headers.HEADER",
    allowed: "printable ASCII characters",
    effect: "A header of the HTTP request.",
  },
];

/** Whether the label belongs to a check, even if its value is invalid. */
function isCheckLabel(key: string): boolean {
  return LABEL.test(key);
}

/** Refuses an unknown label of a check, an invalid value, and an option without its check. */
function validateCheckLabel(key: string, value: string, labels: Labels): void {
  // In `swarmd.ready.timeout`, the check is `swarmd.ready` and the option is `timeout`.
  const [, kind = "", option] = LABEL.exec(key) ?? [];
  const base = `swarmd.${kind}`;
  const invalid = (allowed: string): Error =>
    refusal(`invalid value '${value}' of label ${key}: it must be ${allowed}`);
  if (option === undefined) {
    if (readTarget(value) === null) throw invalid(TARGET_TEXT);
    return;
  }
  if (isOption(option)) {
    if (OPTIONS[option].read(value) === null) throw invalid(OPTIONS[option].allowed);
  } else if (HEADER.test(option)) {
    if (!HEADER_VALUE.test(value)) throw invalid("printable ASCII characters");
  } else {
    const ends = [...Object.keys(OPTIONS), "headers.NAME"].map(name => `.${name}`);
    throw refusal(`unknown label ${key}: it must be ${base}, alone or with ${ends.join(", ")}`);
  }
  if (labels[base] === undefined) throw refusal(`label ${key} has no effect without ${base}`);
  const isHeader = !isOption(option);
  if (isHeader && labels[base].startsWith("tcp:")) {
    throw refusal(`label ${key} has no effect on a TCP check`);
  }
}

/** The checks that valid labels ask for. */
export function checksOf(labels: Labels): Checks {
  const checks: Partial<Record<CheckKind, Check>> = {};
  for (const kind of CHECK_KINDS) {
    const check = checkOf(kind, labels);
    if (check !== null) checks[kind] = check;
  }
  return checks;
}

function checkOf(kind: CheckKind, labels: Labels): Check | null {
  const base = `swarmd.${kind}`;
  const target = readTarget(labels[base] ?? "");
  if (target === null) return null;
  const option = (name: OptionName): number =>
    OPTIONS[name].read(labels[`${base}.${name}`] ?? "") ?? OPTIONS[name].usual;
  const headers = Object.entries(labels).flatMap(([key, value]) => {
    const name = key.startsWith(`${base}.`) ? HEADER.exec(key.slice(base.length + 1))?.[1] : null;
    return name ? [[name, value] as const] : [];
  });
  return {
    ...target,
    headers: Object.fromEntries(headers),
    timeoutMs: option("timeout"),
    intervalMs: option("interval"),
    failures: option("failures"),
    successes: option("successes"),
    delayMs: option("delay"),
  };
}

/** Parses a value such as `http://:8080/health` or `tcp://:5432`. Null if it is invalid. */
export function readTarget(text: string): Pick<Check, "scheme" | "port" | "path"> | null {
  const [, tcp, tcpPort, http, httpPort, path = "/"] = TARGET.exec(text) ?? [];
  const port = Number(tcpPort ?? httpPort ?? 0);
  if (port === 0 || port > PORT_MAX) return null;
  if (tcp !== undefined) return { scheme: "tcp", port, path: "" };
  return { scheme: http === "https" ? "https" : "http", port, path };
}

function isOption(name: string): name is OptionName {
  return Object.hasOwn(OPTIONS, name);
}

export const CHECKS: ServiceOption<Checks> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [],
  family: {
    rows: ROWS,
    keys: CHECK_LABELS.map(({ key }) => key),
    has: isCheckLabel,
    check: validateCheckLabel,
  },
  read: checksOf,
  // Changed checks replace the tasks, so that the update waits until the new checks succeed.
  ofTasks: labels => labelsWith(labels, isCheckLabel),
};
