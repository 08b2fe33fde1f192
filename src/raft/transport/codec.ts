import type {
  RaftMessage as WireMessage,
  RaftSnapshotMeta as WireMeta,
  RaftPeer as WirePeer,
} from "../../rpc/gen/swarmd/v1/raft.ts";
import { packEntries, unpackEntries } from "../core/pack.ts";
import type { Entry, Message, MessageKind, SnapshotMeta } from "../core/types.ts";
import type { PeerInfo } from "../ports.ts";

/**
 * The wire number of each kind of message. Never reuse a number for another kind. "Local" kinds, which a
 * member only passes to itself, have none.
 */
const KIND_NUMBERS: ReadonlyMap<MessageKind, number> = new Map<MessageKind, number>([
  ["app", 1],
  ["app-resp", 2],
  ["vote", 3],
  ["vote-resp", 4],
  ["pre-vote", 5],
  ["pre-vote-resp", 6],
  ["snap", 7],
  ["heartbeat", 8],
  ["heartbeat-resp", 9],
  ["read-index", 10],
  ["read-index-resp", 11],
  ["transfer-leader", 12],
  ["timeout-now", 13],
]);

const KINDS: ReadonlyMap<number, MessageKind> = new Map(
  [...KIND_NUMBERS].map(([kind, number]) => [number, kind]),
);

/** Size of a message in a batch, without the data of its entries. */
const MESSAGE_OVERHEAD_BYTES = 64;
const ENTRY_OVERHEAD_BYTES = 16;

/** The approximate size of the encoded message. */
export function messageBytes(message: Message): number {
  let bytes = MESSAGE_OVERHEAD_BYTES;
  for (const entry of message.entries) bytes += ENTRY_OVERHEAD_BYTES + entry.data.length;
  return bytes;
}

const NO_BYTES = Buffer.alloc(0);
/** How many packed lists of entries are cached. The leader rarely sends more different lists at once. */
const PACKED_KEPT = 8;

interface Packed {
  readonly first: Entry;
  readonly last: Entry;
  readonly bytes: Buffer;
}

/** Packs entries and caches the result, because most followers are sent the same entries. */
export class EntryPacker {
  #packed: readonly Packed[] = [];

  pack(entries: readonly Entry[]): Buffer {
    const first = entries[0];
    const last = entries.at(-1);
    if (first === undefined || last === undefined) return NO_BYTES;
    // The entries are consecutive, so two lists with the same first and last object are equal.
    const known = this.#packed.find(packed => packed.first === first && packed.last === last);
    if (known !== undefined) return known.bytes;
    const { buffer, byteOffset, byteLength } = packEntries(entries);
    const bytes = Buffer.from(buffer, byteOffset, byteLength);
    this.#packed = [{ first, last, bytes }, ...this.#packed.slice(0, PACKED_KEPT - 1)];
    return bytes;
  }
}

/** Converts a message to its wire form. Returns null for local kinds, which are never sent. */
export function encodeMessage(message: Message, packer = new EntryPacker()): WireMessage | null {
  const kind = KIND_NUMBERS.get(message.kind);
  if (kind === undefined) return null;
  const { snapshot } = message;
  return {
    kind,
    from: message.from,
    to: message.to,
    term: message.term,
    logTerm: message.logTerm,
    index: message.index,
    entries: packer.pack(message.entries),
    commit: message.commit,
    reject: message.reject,
    rejectHint: message.rejectHint,
    snapshot: snapshot === null ? undefined : metaToWire(snapshot),
    context: message.context,
    noAnswer: message.noAnswer,
  };
}

/** Converts a message from its wire form. Returns null for an unknown kind or malformed entries. */
export function decodeMessage(wire: WireMessage): Message | null {
  const kind = KINDS.get(wire.kind);
  if (kind === undefined) return null;
  // Packed entries have no indexes. `wire.index` is that of the entry before the first one.
  const entries = unpackEntries(withOwnMemory(wire.entries), wire.index + 1);
  if (entries === null) return null;
  return {
    kind,
    from: wire.from,
    to: wire.to,
    term: wire.term,
    logTerm: wire.logTerm,
    index: wire.index,
    entries,
    commit: wire.commit,
    reject: wire.reject,
    rejectHint: wire.rejectHint,
    snapshot: wire.snapshot === undefined ? null : metaFromWire(wire.snapshot),
    context: wire.context,
    noAnswer: wire.noAnswer,
  };
}

/**
 * Copies bytes that are a small part of a larger buffer. Small messages arrive in Node.js' buffer pool,
 * whose blocks have up to 64 KiB. Entries stay in memory until the next snapshot, and each would keep
 * its whole block from being freed.
 */
function withOwnMemory(bytes: Uint8Array): Uint8Array {
  const isShared = bytes.length > 0 && bytes.buffer.byteLength > 2 * bytes.length;
  return isShared ? new Uint8Array(bytes) : bytes;
}

export function metaToWire({ index, term, conf }: SnapshotMeta): WireMeta {
  return {
    index,
    term,
    voters: [...conf.voters],
    learners: [...conf.learners],
    votersOutgoing: [...conf.votersOutgoing],
    learnersNext: [...conf.learnersNext],
    autoLeave: conf.autoLeave,
  };
}

export function metaFromWire({ index, term, ...conf }: WireMeta): SnapshotMeta {
  return { index, term, conf };
}

export function peerToWire({ raftId, nodeId, addr }: PeerInfo): WirePeer {
  return { raftId, nodeId, addr };
}
