import { familyOf, parseIp } from "../../model/text/ip.ts";

/**
 * Builds packets that reset idle connections to a peer that has gone. A program that waits for an
 * answer sends nothing, so no rule can reset its connection. So the peer's handshake packet is
 * replayed. TCP ignores it but sends a challenge ACK (RFC 5961 section 4), and that ACK triggers the
 * reset. A working connection is not affected.
 */

interface Direction {
  readonly src: string;
  readonly dst: string;
  readonly sport: number;
  readonly dport: number;
}

const DIRECTION = /src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+)/g;
/** Conntrack translates these packets whatever their sequence number: SYN forwards, SYN-ACK as a reply. */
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
      // A line lists the client's direction first, and then that of the replies.
      return [packet(direction, at === 0 ? SYN : SYN_ACK)];
    }),
  );
}

function addressBytes(addr: string): Buffer {
  const bytes = Buffer.from((parseIp(addr) ?? 0n).toString(16).padStart(32, "0"), "hex");
  return familyOf(addr) === "ipv4" ? bytes.subarray(-4) : bytes;
}

/** Builds a TCP/IP packet (RFC 9293, 791, 8200). The kernel fills in the IPv4 length and checksum. */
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

/** The Internet checksum (RFC 1071). */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
