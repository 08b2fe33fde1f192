import { ENCRYPTED_PORT } from "../../model/state/overlay.ts";
import { MESH_PREFIX } from "./names.ts";
import { HOST_TABLE } from "./nft.ts";

/**
 * Computes the commands that let swarmd's devices pass the host's firewall: firewalld, iptables or plain
 * nftables. With `isOpen`, each function adds what is missing, and without it removes what swarmd added.
 */

type Command = readonly string[];

/** Lists firewalld's whole table: the chains that name devices differ between its versions. */
export const FIREWALLD_TABLE = ["nft", "list", "table", "inet", "firewalld"];
const COMMENT = 'comment "swarmd: encrypted networks"';

/** Adds devices to the zone `trusted` or removes them. swarmd's own table limits what they carry. */
export function firewalldChanges(
  table: string,
  devices: readonly string[],
  isOpen: boolean,
): readonly Command[] {
  // The output of FIREWALLD_TABLE is empty on a host without firewalld.
  if (table === "") return [];
  const verb = isOpen ? "add" : "remove";
  const isInZone = (device: string): boolean => table.includes(`"${device}"`);
  return devices
    .filter(device => (isOpen ? !isInZone(device) : isInZone(device)))
    .map(device => ["firewall-cmd", "--zone=trusted", `--${verb}-interface=${device}`]);
}

/** For ufw and plain iptables, given the output of `iptables -S`. An empty chain needs no rule. */
export function iptablesChanges(listing: string, isOpen: boolean): readonly Command[] {
  return Object.entries({ INPUT: "-i", OUTPUT: "-o" }).flatMap(([chain, side]) => {
    const rule = `${chain} ${side} ${MESH_PREFIX}+ -p udp -m udp --dport ${ENCRYPTED_PORT} -j ACCEPT`;
    const mayDrop = listing.includes(`-P ${chain} DROP`) || listing.includes(`-A ${chain} `);
    if (!mayDrop) return [];
    const hasRule = listing.includes(`-A ${rule}`);
    const isAsWanted = hasRule === isOpen;
    if (isAsWanted) return [];
    return [["iptables", "-w", isOpen ? "-I" : "-D", ...rule.split(" ")]];
  });
}

/** An nftables chain that belongs to neither swarmd, firewalld nor iptables. */
export interface ForeignChain {
  readonly name: readonly [family: string, table: string, chain: string];
  readonly hook: string;
}

const IPV4_TABLE = /^table (ip|inet) (\S+) \{(.*?)^\}/gms;
const OWN_PACKETS = /chain (\S+) \{[^}]*?type filter hook (input|output) /g;

/** The chains of plain nftables that filter the host's own packets, given `nft list chains`. */
export function foreignChains(listing: string): readonly ForeignChain[] {
  return [...listing.matchAll(IPV4_TABLE)].flatMap(([, family = "", table = "", chains = ""]) => {
    if (table === "firewalld" || table.startsWith(HOST_TABLE)) return [];
    return [...chains.matchAll(OWN_PACKETS)].flatMap(
      ([, chain = "", hook = ""]): ForeignChain[] => {
        const isOfIptables = family === "ip" && chain === hook.toUpperCase();
        return isOfIptables ? [] : [{ name: [family, table, chain], hook }];
      },
    );
  });
}

/** Adds or deletes the accept rule in a plain nftables chain, given the output of `nft -a list chain`. */
export function nftChanges(
  { name, hook }: ForeignChain,
  listing: string,
  isOpen: boolean,
): readonly Command[] {
  const [, handle] = new RegExp(`${COMMENT} # handle (\\d+)`).exec(listing) ?? [];
  if (handle !== undefined) {
    return isOpen ? [] : [["nft", "delete", "rule", ...name, "handle", handle]];
  }
  if (!isOpen) return [];
  const mayDrop = /\b(drop|reject|jump|goto)\b/.test(listing);
  if (!mayDrop) return [];
  const device = `${hook === "input" ? "iifname" : "oifname"} "${MESH_PREFIX}*"`;
  return [
    ["nft", "insert", "rule", ...name, `${device} udp dport ${ENCRYPTED_PORT} accept ${COMMENT}`],
  ];
}
