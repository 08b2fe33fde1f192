import type { ProbePlan, ProbeTarget } from "../../model/node/data-path.ts";
import { hostGateway, hostMac, MESH_PREFIX_BITS, meshAddr, tunnelSource } from "./names.ts";

/**
 * Test packets between hosts, for `network doctor` and the regular probes of links (reports/prober.ts).
 * They use a tunnel like that of an overlay network. A *plain* tunnel is unencrypted, and a *sealed* one
 * runs inside the WireGuard mesh.
 */

/** The probe's namespace. No network's namespace can have this name. */
export const DOCTOR_NAMESPACE = "swdoctor";
/** Near the end of the VXLAN id range. The very last id is used by kernel/host-facts.ts. */
export const PROBE_VNI = 0xff_fffd;
export const PROBE_PORT = 4_791;
/** Inner IPv4 and UDP headers. */
export const INNER_HEADERS = 28;
const MAGIC = Buffer.from("SWDR");
/** A packet begins with `MAGIC`, its kind (1 byte), the sender's index and a size (2 bytes each). */
const HEADER_BYTES = MAGIC.length + 5;
const SMALLEST_BYTES = 64;
/** The number of sizes that a round of `SizeSearch` tries at the same time. */
const STEPS = 16;

/** A tunnel device for test packets. */
export interface ProbeChannel {
  readonly device: string;
  readonly localAddr: string | null;
  readonly port: number;
  /** MTU of the device, which is the longest test packet. */
  readonly mtu: number;
  /** Headers that the tunnels add to a packet. */
  readonly overhead: number;
  /** The host's address in the probe's namespace, and its tunnel address. */
  readonly innerAddr: (index: number) => string;
  readonly outerAddr: (target: ProbeTarget) => string;
}

/** The size on the wire, with tunnel headers, of the largest packet of a network with `usedMtu`. */
export function largestPacket(
  { mtu, overhead }: Pick<ProbeChannel, "mtu" | "overhead">,
  usedMtu: number = mtu,
): number {
  return Math.min(mtu, Math.max(usedMtu, SMALLEST_BYTES + INNER_HEADERS)) + overhead;
}

export const plainInnerAddr = hostGateway;
export const sealedInnerAddr = meshAddr;

/**
 * The `ip -batch` lines that create a tunnel. `outside` runs first, in the host's namespace, so that the
 * tunnel's socket belongs to the host. `inside` then runs in the probe's namespace.
 */
export function channelLines(
  channel: ProbeChannel,
  plan: ProbePlan,
): { readonly outside: readonly string[]; readonly inside: readonly string[] } {
  const { device, localAddr, port, mtu, innerAddr } = channel;
  const own = innerAddr(plan.self.index);
  const tunnel = `type vxlan id ${PROBE_VNI} ${tunnelSource(localAddr)}dstport ${port} nolearning df set`;
  return {
    outside: [
      `link add ${device} mtu ${mtu} ${tunnel}`,
      `link set ${device} netns ${DOCTOR_NAMESPACE}`,
    ],
    inside: [
      `link set ${device} address ${hostMac(plan.self.index)}`,
      `addr add ${own}/32 dev ${device}`,
      `link set ${device} up`,
      // The MTU is locked, so that packets which are too long for the path are lost instead of fragmented.
      `route add ${innerNet(own)} dev ${device} src ${own} mtu lock ${mtu}`,
      ...plan.others.map(
        ({ index }) =>
          `neigh replace ${innerAddr(index)} lladdr ${hostMac(index)} dev ${device} nud permanent`,
      ),
    ],
  };
}

/** `bridge -batch` lines. */
export function forwardingLines(channel: ProbeChannel, plan: ProbePlan): readonly string[] {
  return plan.others.map(
    target =>
      `fdb replace ${hostMac(target.index)} dev ${channel.device} ` +
      `dst ${channel.outerAddr(target)} self permanent`,
  );
}

/** The subnet of MESH_PREFIX_BITS around an inner address, which includes those of all hosts. */
function innerNet(addr: string): string {
  const high = Number(addr.split(".")[2]);
  const mask = 256 - 2 ** (24 - MESH_PREFIX_BITS);
  return `169.254.${high & mask}.0/${MESH_PREFIX_BITS}`;
}

export interface ProbePacket {
  readonly kind: "probe" | "ack";
  /** Index of the host that sent it. */
  readonly index: number;
  /** Size of the probe's UDP payload. The short acknowledgement repeats it. */
  readonly size: number;
}

export function encodeProbe({ kind, index, size }: ProbePacket): Uint8Array {
  const bytes = Buffer.alloc(kind === "probe" ? Math.max(size, HEADER_BYTES) : HEADER_BYTES);
  MAGIC.copy(bytes);
  bytes.writeUInt8(kind === "probe" ? 0 : 1, MAGIC.length);
  bytes.writeUInt16BE(index, MAGIC.length + 1);
  bytes.writeUInt16BE(size, MAGIC.length + 3);
  return bytes;
}

/** Null for other packets. */
export function decodeProbe(message: Uint8Array): ProbePacket | null {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.byteLength);
  if (bytes.length < HEADER_BYTES || !bytes.subarray(0, MAGIC.length).equals(MAGIC)) return null;
  const kind = bytes.readUInt8(MAGIC.length) === 0 ? "probe" : "ack";
  const size = bytes.readUInt16BE(MAGIC.length + 3);
  if (kind === "probe" && bytes.length !== size) return null;
  return { kind, index: bytes.readUInt16BE(MAGIC.length + 1), size };
}

/**
 * Finds the largest packet that passes. The first round tries the smallest size and `full`. Each later
 * round tries up to 16 sizes between the largest that passed and the smallest that was lost.
 */
export class SizeSearch {
  readonly full: number;
  /** The largest size that passed. */
  reached = 0;
  #tooLong: number;
  #first = true;
  #sizes: number[] = [];

  constructor(full: number) {
    this.full = full;
    this.#tooLong = full + 1;
    this.nextRound();
  }

  /** The sizes of this round that are larger than any acknowledged one. Empty when the search is over. */
  get sizes(): readonly number[] {
    return this.#sizes;
  }

  acked(size: number): void {
    if (size > this.full) return;
    this.reached = Math.max(this.reached, size);
    this.#sizes = this.#sizes.filter(other => other > this.reached);
  }

  /** Ends the round. Sizes without an acknowledgement do not pass. */
  nextRound(): void {
    if (this.#first) {
      this.#first = false;
      this.#sizes = [Math.min(SMALLEST_BYTES, this.full), this.full];
      return;
    }
    this.#tooLong = Math.min(this.#tooLong, ...this.#sizes);
    const gap = this.#tooLong - this.reached;
    // The search ends if nothing passes at all, or if the limit is known to the byte.
    if (this.reached === 0 || gap <= 1) {
      this.#sizes = [];
      return;
    }
    const step = Math.max(1, Math.ceil(gap / STEPS));
    const sizes: number[] = [];
    for (let size = this.reached + step; size < this.#tooLong; size += step) sizes.push(size);
    this.#sizes = sizes;
  }
}
