import { familyOf, parseIp } from "../../model/text/ip.ts";

/**
 * A program that waits for an answer sends nothing, so no rule can reset its connection. It gets the other
 * side's packet of the handshake once more. TCP ignores such a packet, but acknowledges it (RFC 5961
 * section 4), and that acknowledgement gets the reset. A connection that works is not affected.
 */

interface Direction {
  readonly src: string;
  readonly dst: string;
  readonly sport: number;
  readonly dport: number;
}

const DIRECTION = /src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+)/g;
/** Connection tracking translates these whatever their sequence number, each in its direction. */
const [SYN, SYN_ACK] = [0x02, 0x12];
const TCP = 6;
const TCP_HEADER_BYTES = 20;
const HOPS = 64;

/** An awk program that selects the connections of these addresses: a network may have very many others. */
export function connectionsOf(addrs: ReadonlySet<string>): string {
  return `BEGIN { ${[...addrs].map(addr => `gone["src=${addr}"]`).join("; ")} }
/^failed$/ { exit 1 }
{ for (i = 1; i <= NF; i++) if ($i in gone) { print; next } }`;
}

/** The IP packets for the connections of these addresses, given the output of `conntrack -L -p tcp`. */
export function repeatedHandshakes(
  listing: string,
  gone: ReadonlySet<string>,
): readonly Uint8Array[] {
  return listing.split("\n").flatMap(line =>
    [...line.matchAll(DIRECTION)].flatMap(([, src = "", dst = "", sport, dport], at) => {
      if (!gone.has(src)) return [];
      const direction = { src, dst, sport: Number(sport), dport: Number(dport) };
      return [packet(direction, at === 0 ? SYN : SYN_ACK)];
    }),
  );
}

function addressBytes(addr: string): Buffer {
  const bytes = Buffer.from((parseIp(addr) ?? 0n).toString(16).padStart(32, "0"), "hex");
  return familyOf(addr) === "ipv4" ? bytes.subarray(-4) : bytes;
}

/** RFC 9293, 791 and 8200. The kernel fills in the length and the checksum of an IPv4 header. */
function packet({ src, dst, sport, dport }: Direction, flags: number): Uint8Array {
  const addresses = Buffer.concat([addressBytes(src), addressBytes(dst)]);
  const tcp = Buffer.alloc(TCP_HEADER_BYTES);
  tcp.writeUInt16BE(sport, 0);
  tcp.writeUInt16BE(dport, 2);
  tcp.set([(TCP_HEADER_BYTES / 4) << 4, flags], 12);
  const pseudoHeader = [addresses, Buffer.of(0, TCP, 0, TCP_HEADER_BYTES)];
  tcp.writeUInt16BE(checksum(Buffer.concat([...pseudoHeader, tcp])), 16);
  const header =
    familyOf(src) === "ipv4"
      ? Buffer.of(0x45, 0, 0, 0, 0, 0, 0, 0, HOPS, TCP, 0, 0)
      : Buffer.of(0x60, 0, 0, 0, 0, TCP_HEADER_BYTES, TCP, HOPS);
  return Buffer.concat([header, addresses, tcp]);
}

/** RFC 1071. */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
