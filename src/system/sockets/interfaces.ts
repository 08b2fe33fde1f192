import { getSystemErrorName, promisify } from "node:util";
import { SwarmError } from "../../base/errors.ts";
import { addTo } from "../../base/lookups.ts";
import { familyOf, ipText } from "../../model/text/ip.ts";

/**
 * Reads this host's addresses like `os.networkInterfaces`, but on another thread. The kernel answers
 * only when it has the lock of all network devices (rtnl), and a host that removes many containers can
 * hold that lock for longer than an election timeout.
 */

export interface InterfaceAddress {
  readonly address: string;
  readonly prefixBits: number;
  /** Whether the interface is the loopback. */
  readonly internal: boolean;
}

/** Addresses by the name of their interface. Interfaces that are down are left out. */
export type HostInterfaces = Readonly<Record<string, readonly InterfaceAddress[]>>;

const AF_INET = 2;
/** The size of struct sockaddr_in6, and the byte range of the address in ip(7) and ipv6(7). */
const SOCKADDR_BYTES = 28;
const IPV4_BYTES = [4, 8] as const;
const IPV6_BYTES = [8, 24] as const;

/** libuv's uv_interface_address_t. */
interface Entry {
  readonly name: string;
  readonly isInternal: number;
  readonly address: Uint8Array;
  readonly netmask: Uint8Array;
}

type ReadEntries = () => Promise<readonly Entry[]>;

/** `reader` calls libuv, and is loaded on first use. `last` is the latest read, for which the next waits. */
const loaded: { reader?: Promise<ReadEntries>; last?: Promise<unknown> } = {};

export async function readInterfaces(): Promise<HostInterfaces> {
  loaded.reader ??= loadReader();
  const read = await loaded.reader;
  // Reads run one at a time, so that blocked reads cannot take the threads that Raft's writes need.
  const entries = (loaded.last ?? Promise.resolve()).then(read, read);
  loaded.last = entries;
  const byName = new Map<string, InterfaceAddress[]>();
  for (const entry of await entries) {
    addTo(byName, entry.name, addressOf(entry));
  }
  return Object.fromEntries(byName);
}

async function loadReader(): Promise<ReadEntries> {
  const { default: koffi } = await import("koffi");
  // koffi calls C functions. Null loads this process itself, which contains libuv. `.async` uses a thread.
  const library = koffi.load(null);
  const sockaddr = koffi.array("uint8_t", SOCKADDR_BYTES);
  const entry = koffi.struct({
    name: "const char *",
    hardwareAddress: "uint8_t [6]",
    isInternal: "int",
    address: sockaddr,
    netmask: sockaddr,
  });
  const list = promisify(
    library.func("int uv_interface_addresses(_Out_ void **, _Out_ int *)").async,
  );
  const free = library.func("void uv_free_interface_addresses(void *, int)");
  return async () => {
    // koffi writes each output parameter into an array of one element.
    const first: [unknown] = [null];
    const count: [number] = [0];
    const status: number = await list(first, count);
    if (status < 0) {
      const why = getSystemErrorName(status);
      throw new SwarmError("unavailable", `cannot read the addresses of this host: ${why}`);
    }
    try {
      return count[0] === 0 ? [] : koffi.decode(first[0], entry, count[0]);
    } finally {
      free(first[0], count[0]);
    }
  };
}

function addressOf({ address, netmask, isInternal }: Entry): InterfaceAddress {
  // The family is in native byte order.
  const isIpv4 = new Uint16Array(address.slice(0, 2).buffer)[0] === AF_INET;
  const [from, to] = isIpv4 ? IPV4_BYTES : IPV6_BYTES;
  const bytes = address.subarray(from, to);
  const mask = netmask.subarray(from, to);
  return {
    address: isIpv4 ? bytes.join(".") : ipv6Text(bytes),
    // The number of one bits in the mask.
    prefixBits: numberOf(mask).toString(2).replaceAll("0", "").length,
    internal: isInternal !== 0,
  };
}

/** Formats an IPv6 address. `ipText` alone would print an IPv4-mapped one (RFC 4291 2.5.5.2) as IPv4. */
function ipv6Text(bytes: Uint8Array): string {
  const text = ipText(numberOf(bytes));
  return familyOf(text) === "ipv4" ? `::ffff:${text}` : text;
}

function numberOf(bytes: Uint8Array): bigint {
  return bytes.reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);
}
