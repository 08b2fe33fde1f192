import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { canonicalIp, familyOf, type IpFamily } from "../../text/ip.ts";
import { type CheckedService, NO_CLAIMS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/** Labels of a service for fixed addresses: `swarmd.network.NETWORK.KIND`. */
export const NETWORK_LABEL_PREFIX = "swarmd.network.";
const LABEL = /^swarmd\.network\.([^.]+)\.([a-z0-9]+)$/;

/** `ipv4`, `ipv6` and `mac` are addresses of the task, `vip` and `vip6` of the service. */
export type NetworkLabelKind = "ipv4" | "ipv6" | "mac" | "vip" | "vip6";

interface KindRule {
  readonly allowed: string;
  /** Describes the effect in the reference (`npm run docs`). */
  readonly effect: string;
  /** Returns the value in the form in which values are compared; null for an invalid one. */
  readonly read: (value: string) => string | null;
}

const MAC = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/;
/** The bit in the first byte that marks a multicast address (IEEE 802). */
const MULTICAST_BIT = 1;

function address(family: IpFamily, effect: string): KindRule {
  return {
    effect,
    allowed: `an ${family === "ipv4" ? "IPv4" : "IPv6"} address`,
    read: value => {
      const text = canonicalIp(value);
      return text !== null && familyOf(text) === family ? text : null;
    },
  };
}

const SINGLE_TASK_ONLY =
  "For services that never have two tasks: at most one replica, order stop-first.";

const NETWORK_LABEL_KINDS: Readonly<Record<NetworkLabelKind, KindRule>> = {
  ipv4: address("ipv4", `The task's address on this network. ${SINGLE_TASK_ONLY}`),
  ipv6: address("ipv6", `The task's IPv6 address on this network. ${SINGLE_TASK_ONLY}`),
  vip: address("ipv4", "The service's virtual address on this network."),
  vip6: address("ipv6", "The service's virtual IPv6 address on this network."),
  mac: {
    effect: `The MAC address of the task's device on this network. ${SINGLE_TASK_ONLY}`,
    allowed: "the MAC address of one device, such as 02:00:00:12:34:56",
    read: value => {
      const text = value.toLowerCase();
      const first = Number.parseInt(text.slice(0, 2), 16);
      return MAC.test(text) && (first & MULTICAST_BIT) === 0 ? text : null;
    },
  },
};

export interface NetworkLabel {
  readonly key: string;
  readonly network: string;
  readonly kind: NetworkLabelKind;
  /** The value in the form in which values are compared. */
  readonly value: string;
}

function isKind(text: string): text is NetworkLabelKind {
  return Object.hasOwn(NETWORK_LABEL_KINDS, text);
}

/** The valid labels for fixed addresses, in order of their keys. */
export function networkLabelsOf(labels: Labels): readonly NetworkLabel[] {
  const found: NetworkLabel[] = [];
  for (const [key, text] of Object.entries(labels)) {
    const [, network = "", kind = ""] = LABEL.exec(key) ?? [];
    const value = isKind(kind) ? NETWORK_LABEL_KINDS[kind].read(text) : null;
    if (isKind(kind) && value !== null) found.push({ key, network, kind, value });
  }
  return found.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** Refuses an unknown label of this kind, and an invalid value. */
function validateNetworkLabel(key: string, text: string): void {
  const kind = LABEL.exec(key)?.[2] ?? "";
  if (!isKind(kind)) {
    const ends = Object.keys(NETWORK_LABEL_KINDS).map(name => `.${name}`);
    throw refusal(
      `unknown label ${key}: it must be ${NETWORK_LABEL_PREFIX}NETWORK with ${ends.join(", ")}`,
    );
  }
  if (NETWORK_LABEL_KINDS[kind].read(text) !== null) return;
  throw refusal(
    `invalid value '${text}' of label ${key}: it must be ${NETWORK_LABEL_KINDS[kind].allowed}`,
  );
}

/**
 * Refuses:
 * - an address that two labels ask for;
 * - a virtual address for a service in endpoint mode dnsrr, which has none;
 * - a task's address if the service can have two tasks at once, because both would need it.
 */
function refuse(service: CheckedService): void {
  const asked = new Map<string, string>();
  for (const { key, kind, network, value } of networkLabelsOf(service.labels)) {
    const other = asked.get(`${network} ${value}`);
    if (other !== undefined) throw refusal(`labels ${other} and ${key} ask for the same address`);
    asked.set(`${network} ${value}`, key);
    if (isVirtualIp(kind)) {
      if (service.usesVips) continue;
      throw refusal(`label ${key}: a service with endpoint mode dnsrr has no virtual address`);
    }
    const why = whySeveralTasks(service);
    if (why !== null)
      throw refusal(`label ${key} sets an address that only one task can have, ${why}`);
  }
}

/** Why the service can have several tasks at once, as the end of a sentence. Null if it cannot. */
function whySeveralTasks({
  isGlobal,
  isJob,
  replicas,
  concurrent,
  startsFirst,
}: CheckedService): string | null {
  if (isGlobal) return "and a global service has one on every node";
  const count = isJob ? concurrent : replicas;
  if (count > 1) return `and the service runs ${count} at once`;
  return startsFirst ? "and order start-first runs two during an update" : null;
}

/** Whether the address is one of the service, and not of its task. */
function isVirtualIp(kind: NetworkLabelKind): boolean {
  return kind === "vip" || kind === "vip6";
}

export const FIXED_ADDRESSES: ServiceOption<readonly NetworkLabel[]> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: fixed => (fixed.length > 0 ? ["addresses"] : []),
  labels: [],
  family: {
    rows: Object.entries(NETWORK_LABEL_KINDS).map(([kind, { allowed, effect }]) => ({
      key: `${NETWORK_LABEL_PREFIX}NETWORK.${kind}`,
      allowed,
      effect,
    })),
    keys: [`${NETWORK_LABEL_PREFIX}NETWORK.ipv4`],
    has: key => key.startsWith(NETWORK_LABEL_PREFIX),
    check: validateNetworkLabel,
  },
  read: networkLabelsOf,
  refuse,
  // A changed address replaces the task, because a running container cannot change its addresses.
  ofTasks: labels => {
    const fixed = networkLabelsOf(labels).filter(({ kind }) => !isVirtualIp(kind));
    return Object.fromEntries(fixed.map(({ key, value }) => [key, value]));
  },
};
