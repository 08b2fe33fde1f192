import { UPLINK } from "./names.ts";

/**
 * Reads the output of `iptables -S`, to see whether the FORWARD chain lets the packets of containers and
 * of published ports pass. kernel/host-rules.ts runs the commands.
 */

/** The chain for users' rules (Docker, "Packet filtering and firewalls"). */
export const USER_CHAIN = "DOCKER-USER";
export const FORWARD_CHAIN = "FORWARD";

/** Whether the Engine's rules for containers are in use, given the output of `iptables -S`. */
export function hasEngineRules(listing: string): boolean {
  return /^-A FORWARD .*-j DOCKER/m.test(listing);
}

/**
 * Whether the Engine's rules were removed. `iptables -F` leaves the chains and the policy. `nft flush
 * ruleset` leaves nothing, so only `wereSeen` distinguishes it from an Engine that does not use
 * iptables.
 */
export function lacksEngineRules(listing: string, wereSeen: boolean): boolean {
  if (hasEngineRules(listing)) return false;
  const lines = listing.split("\n").map(line => line.trim());
  return wereSeen || (lines.includes("-N DOCKER") && lines.includes("-P FORWARD DROP"));
}

/**
 * Whether iptables drops what the Engine's bridges send. After a change to the Engine's nftables back end,
 * the policy and the jump to the users' chain stay, and the rules that accept are gone.
 */
export function dropsBridges(listing: string): boolean {
  const accepts = /^-A \S+ .*-i (docker|br-)\S* .*-j ACCEPT/m;
  return /^-P FORWARD DROP/m.test(listing) && !accepts.test(listing);
}

/** Rules of iptables that accept packets of published ports, without their chain. */
export const ACCEPT_RULES: readonly (readonly string[])[] = ["-i", "-o"].map(direction => [
  ...[direction, UPLINK.hostDevice],
  ...["-j", "ACCEPT"],
]);

/**
 * Returns the changes that accept packets of published ports, given the output of `iptables -S`.
 * They are needed if the policy of FORWARD is DROP, as Engines, ufw and swarmd set it. The rules
 * follow those of the users, who can close published ports in DOCKER-USER.
 */
export function forwardChanges(listing: string): readonly (readonly string[])[] {
  const lines = listing.split("\n").map(line => line.trim());
  const forward = lines.filter(line => line.startsWith(`-A ${FORWARD_CHAIN} `));
  const userChainAt = forward.indexOf(`-A ${FORWARD_CHAIN} -j ${USER_CHAIN}`);
  const changes: (readonly string[])[] = [];
  // The position right after the jump to the users' chain. Positions start at 1.
  let position = userChainAt + 2;
  for (const rule of ACCEPT_RULES) {
    const at = forward.indexOf(["-A", FORWARD_CHAIN, ...rule].join(" "));
    // A rule after that jump stays. One before it is moved, which shifts the later positions.
    if (at > userChainAt) continue;
    if (at >= 0) {
      changes.push(["-D", FORWARD_CHAIN, ...rule]);
      position -= 1;
    }
    changes.push(["-I", FORWARD_CHAIN, `${position}`, ...rule]);
  }
  return changes;
}
