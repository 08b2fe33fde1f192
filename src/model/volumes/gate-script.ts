import { SwarmError } from "../../base/errors.ts";
import { MS_PER_DAY, MS_PER_S } from "../../base/units.ts";

/**
 * The nftables rules of a *gate*: a firewall in a container's network namespace that drops its outgoing
 * packets when a lease runs out. It ensures that a container has stopped answering before its standby
 * takes over (docs/design/standby.md).
 */

export const GATE_TABLE = "inet swarmd_gate";

/** The script that removes the gate. It works whether or not there is one. */
export const NO_GATE = `table ${GATE_TABLE}\ndelete table ${GATE_TABLE}\n`;

/** The capabilities with which a container could remove its gate. */
const POWERFUL = /^(CAP_)?(NET_ADMIN|ALL)$/i;

/** Why a gate cannot block this container's traffic. Null if it can. */
export function gateEscape(container: {
  readonly networks: readonly string[];
  readonly isPrivileged: boolean;
  readonly capabilities: readonly string[];
}): string | null {
  const { networks, isPrivileged, capabilities } = container;
  if (networks.includes("host")) return "uses the host's network";
  return isPrivileged || capabilities.some(capability => POWERFUL.test(capability))
    ? "has NET_ADMIN"
    : null;
}

/**
 * How far `date` may differ from the daemon's clock. Tests shift that clock by years, but a wrong unit
 * is off by far more.
 */
const PLAUSIBLE_MS = 5 * 365 * MS_PER_DAY;

/**
 * Parses and validates the output of `date +%s`. nft takes any number, and a wrong one would close a
 * gate at a random time.
 */
export function kernelTimeOf(output: string, nowMs: number): number {
  const ms = /^\d+\n?$/.test(output) ? Number(output) * MS_PER_S : Number.NaN;
  if (Math.abs(ms - nowMs) < PLAUSIBLE_MS) return ms;
  const text = `"date +%s" prints ${JSON.stringify(output.trim())}, which is not the time in seconds`;
  throw new SwarmError("failed_precondition", text);
}

/**
 * The script that atomically replaces the gate with one that closes after `leftMs`. It needs both a
 * timeout and a deadline: the timeout counts from when nft runs, which may be late, and the clock of
 * the deadline can be set back.
 */
export function gateScript(kernelMs: number, leftMs: number): string {
  // At least 10 ms, because 0 means no timeout.
  const timeout = `timeout ${Math.max(10, Math.floor(leftMs))}ms`;
  return `${NO_GATE}table ${GATE_TABLE} {
  set lease { type nf_proto; flags timeout; elements = { ipv4 ${timeout}, ipv6 ${timeout} }; }
  chain output {
    type filter hook output priority raw; policy drop;
    oif "lo" accept
    meta nfproto @lease meta time < ${Math.floor((kernelMs + leftMs) / MS_PER_S)} accept
  }
}
`;
}
