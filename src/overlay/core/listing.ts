import { type IpFamily, parseIp } from "../../model/text/ip.ts";
import { DETOUR_CHAIN, hostElement, tableFamily, zoneElement } from "./nft.ts";
import type { Rules, RulesByFamily } from "./program.ts";

/**
 * Compares the output of `nft -s list table` with the rules that swarmd has programmed, for audits. The
 * elements of sets and maps are compared with the plan. nft rewrites the text of chains, so they are
 * compared with the first listing after the table was loaded. nft.ts explains the names of the maps.
 *
 * A *distributing chain*, such as `n3`, picks one of 3 backends for a connection. These chains are added as
 * they are needed, so they are compared with each other instead. The chain of detours comes and goes too,
 * and only its rules are counted.
 */

/** The part of a listing that stays the same as long as the table exists. */
export interface RuleBase {
  /** All lines except elements and the chains that distribute connections. */
  readonly fixed: string;
  /** The text of the chains that distribute connections, by family, without the number of backends. */
  readonly share: Readonly<Record<string, string>>;
}

export interface RuleComparison {
  /** The first difference, in words for the log. Null if there is none. */
  readonly wrong: string | null;
  readonly base: RuleBase;
}

interface Listing {
  readonly fixed: string[];
  /** The elements of each set or map, by family and name, such as "ip be". */
  readonly elements: Map<string, Set<string>>;
  /** The body of each distributing chain, by family and name, such as "ip n3". */
  readonly chains: Map<string, string>;
}

const ADDED_CHAIN = new RegExp(`^chain (n\\d+|${DETOUR_CHAIN}) \\{$`);
const NAMED = /^(?:map|set) (\S+) \{$/;
const TABLE = /^table (\S+) \S+ \{$/;

/**
 * Compares a listing with the expected rules. `before` is the tables' first listing, or null if this is
 * it.
 */
export function compareRules(
  text: string,
  expected: RulesByFamily,
  families: readonly IpFamily[],
  before: RuleBase | null,
): RuleComparison {
  const listing = parseListing(text);
  const fixed = listing.fixed.join("\n");
  const share: Record<string, string> = { ...before?.share };
  const verdicts = families.map(family => compareFamily(listing, family, expected[family], share));
  const chainFault = before !== null && before.fixed !== fixed ? "its chains were changed" : null;
  return {
    wrong: chainFault ?? verdicts.find(wrong => wrong !== null) ?? null,
    base: { fixed, share },
  };
}

/**
 * The first difference in the table of one family, or null. The first distributing chain that is seen is
 * stored in `share`, and all others must equal it except for their number of backends.
 */
function compareFamily(
  { elements, chains }: Listing,
  family: IpFamily,
  rules: Rules,
  share: Record<string, string>,
): string | null {
  const ip = tableFamily(family);
  for (const [name, wanted] of expectedElements(rules)) {
    const found = elements.get(`${ip} ${name}`) ?? new Set();
    const expected = new Set([...wanted].map(normalize));
    const missing = [...expected].find(element => !found.has(element));
    if (missing !== undefined) return `its rules: ${name} lacks ${missing}`;
    const extra = [...found].find(element => !expected.has(element));
    if (extra !== undefined) return `its rules: ${name} has ${extra}`;
  }
  for (const count of rules.chains) {
    const body = chains.get(`${ip} n${count}`);
    if (body === undefined) return `its rules: chain n${count} is gone`;
    const [, mod = ""] = / mod (\d+) /.exec(body) ?? [];
    const template = body.replace(/ mod \d+ /, " mod # ");
    share[ip] ??= template;
    if (mod !== String(count) || template !== share[ip])
      return `its rules: chain n${count} was changed`;
  }
  const detours = chains.get(`${ip} ${DETOUR_CHAIN}`)?.match(/ dnat /g)?.length ?? 0;
  return detours === rules.detours.length ? null : `its rules: chain ${DETOUR_CHAIN} was changed`;
}

function expectedElements({
  hosts,
  self,
  allowed,
  targets,
  slots,
}: Rules): ReadonlyMap<string, readonly string[]> {
  const served = [...slots].filter(([, backends]) => backends.length > 0);
  return new Map([
    ["hosts", [...hosts].map(hostElement)],
    ["zones", [...hosts].map(zoneElement)],
    ["self", [...self].map(addr => `${addr} . ${addr}`)],
    ["allowed", [...allowed]],
    ["target", [...targets].map(([key, target]) => `${key} : ${target}`)],
    ["svc", served.map(([key, backends]) => `${key} : jump n${backends.length}`)],
    [
      "be",
      served.flatMap(([key, backends]) =>
        backends.map((backend, i) => `${key} . ${i} : ${backend}`),
      ),
    ],
  ]);
}

/** Names that nft uses on hosts without /etc/protocols. */
const PROTOCOLS: ReadonlyMap<string, string> = new Map([
  ["6", "tcp"],
  ["17", "udp"],
  ["132", "sctp"],
]);

const ZONE = /^((?:[0-9a-f]{2}:){5}[0-9a-f]{2}) : (\d{1,5})$/;

/**
 * Maps the number of a conntrack zone and its byte-swapped form to one number. nftables 0.9 swaps the two
 * bytes when it loads a zone. That is harmless, because each host still has a zone of its own.
 */
function normalizeZone(zone: number): number {
  return Math.min(zone, ((zone & 0xff) << 8) | (zone >> 8));
}

/** Gives equal elements the same text, however their numbers and addresses are written. */
function normalize(element: string): string {
  const [, mac, zone] = ZONE.exec(element.trim()) ?? [];
  if (zone !== undefined) return `${mac} : ${normalizeZone(Number(zone))}`;
  const [first = "", ...words] = element.trim().split(/\s+/).map(normalizeWord);
  return [PROTOCOLS.get(first) ?? first, ...words].join(" ");
}

function normalizeWord(word: string): string {
  if (/^0x[0-9a-f]+$/i.test(word)) return String(Number.parseInt(word, 16));
  if (!word.includes("::") && !/^[0-9a-f]{1,4}(:[0-9a-f]{1,4}){7}$/i.test(word)) return word;
  return parseIp(word)?.toString(16) ?? word;
}

function parseListing(text: string): Listing {
  const listing: Listing = { fixed: [], elements: new Map(), chains: new Map() };
  let family = "";
  let setName = "";
  // The distributing chain that is being read; empty outside of one.
  let chain = "";
  let isInElements = false;
  for (const raw of text.split("\n")) {
    const line = raw.trim();
    if (line === "") continue;
    family = TABLE.exec(line)?.[1] ?? family;
    setName = NAMED.exec(line)?.[1] ?? setName;
    const begun = ADDED_CHAIN.exec(line)?.[1];
    if (begun !== undefined) chain = begun;
    else if (chain !== "" && line === "}") chain = "";
    else if (chain !== "") {
      const key = `${family} ${chain}`;
      listing.chains.set(key, `${listing.chains.get(key) ?? ""} ${line} `);
    } else if (isInElements || line.startsWith("elements = {")) {
      isInElements = !line.endsWith("}");
      takeElements(listing, `${family} ${setName}`, line);
    } else listing.fixed.push(line);
  }
  return listing;
}

function takeElements({ elements }: Listing, key: string, line: string): void {
  const found = elements.getOrInsertComputed(key, () => new Set());
  for (const part of line.replace("elements = {", "").replace(/\}$/, "").split(",")) {
    if (part.trim() !== "") found.add(normalize(part));
  }
}
