import { MS_PER_S } from "../../base/units.ts";

/** The rules of a gate, for `nft -f` in the network namespace of a container. */

export const GATE_TABLE = "inet swarmd_gate";

/** Works whether or not there is one. */
export const NO_GATE = `table ${GATE_TABLE}\ndelete table ${GATE_TABLE}\n`;

/**
 * Replaces the gate in one step. It needs both conditions: the time-out counts from when nft runs, which
 * may be late, and the time of day can be set back.
 */
export function gateScript(kernelMs: number, leftMs: number): string {
  // A time-out of 0 would be none.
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
