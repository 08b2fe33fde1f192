import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import type { Clock } from "../../../base/clock.ts";
import { SwarmError } from "../../../base/errors.ts";
import { MIB, MS_PER_MINUTE } from "../../../base/units.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { bytesOf } from "../../volumes/host/measure.ts";
import { floorOf, roomOf } from "../core/pool-size.ts";
import type { PoolSizer } from "./pool-sizer.ts";

/** The free space is checked again after this many bytes of a stream. */
const PORTION_BYTES = 4 * MIB;
/** The part of the free space above the floor that one copy may take when space gets short. */
const SHARE = 1 / 4;
/**
 * After a round has run out of room half-way, its standby *rests* for this long: its rounds are cut off
 * after one portion, so that a large transfer is not wasted again and again.
 */
const REST_MS = 2 * MS_PER_MINUTE;

/** A *round*, which is a snapshot of volumes, that another node is sending to this one. */
export interface Arrival {
  readonly standbyId: string;
  /** The folder with the standby's complete snapshots. */
  readonly dir: string;
  /** The bytes that the round is known to need. */
  readonly bytes: number;
}

/** How much a copy may grow while room is short. */
interface Share {
  readonly bytes: number;
  /** An upper bound of the growth so far. Received bytes that replace older data count too. */
  grown: number;
  /** The size of the copy without that growth. Null until it is measured. */
  base: number | null;
}

interface ArrivalsDeps {
  readonly sizer: Pick<PoolSizer, "measure" | "reserve">;
  readonly clock: Clock;
}

/**
 * Admits other nodes' copies into the pool, as long as they leave room for live data (core/pool-size.ts
 * defines the room and the floor). While the room is above twice the floor, a copy grows freely. Below
 * that, it gets a *share*: a quarter of the room above the floor, so that one fast-growing copy cannot
 * take the room of all others. Below the floor, nothing is admitted.
 */
export class Arrivals {
  readonly #deps: ArrivalsDeps;
  /** Both maps are keyed by the id of a standby. */
  readonly #shares = new Map<string, Share>();
  readonly #stopped = new Map<string, { readonly untilMs: number; readonly error: SwarmError }>();

  constructor(deps: ArrivalsDeps) {
    this.#deps = deps;
  }

  /** The standbys whose last round found no room. */
  stopped(): readonly string[] {
    for (const [id, { untilMs }] of this.#stopped)
      if (this.#deps.clock.monoMs() > untilMs + MS_PER_MINUTE) this.#stopped.delete(id);
    return [...this.#stopped.keys()];
  }

  /** Receives a round. `apply` gets a function that forwards the stream, and rejects when room runs out. */
  async receive(
    arrival: Arrival,
    stream: Readable,
    signal: AbortSignal,
    apply: (write: (input: Writable) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const { standbyId } = arrival;
    await this.#reviewShare(arrival, signal);
    const last = this.#stopped.get(standbyId);
    const isResting = last !== undefined && this.#deps.clock.monoMs() < last.untilMs;
    let arrived = 0;
    let admitted = 0;
    // The bytes that have arrived since the standby got a share.
    let bytesOnShare = 0;
    await apply(async input => {
      for await (const chunk of chunksOf(stream)) {
        if (arrived >= admitted) {
          if (arrived > 0 && isResting) throw last.error;
          await this.#admit(arrival, { arrived, bytesOnShare }, signal);
          admitted = arrived + PORTION_BYTES;
        }
        arrived += chunk.length;
        if (this.#shares.has(standbyId)) bytesOnShare += chunk.length;
        if (!input.write(chunk)) await once(input, "drain");
      }
    });
    const share = this.#shares.get(standbyId);
    if (share !== undefined) share.grown += bytesOnShare;
    this.#stopped.delete(standbyId);
  }

  /** Reserves the next portion of a round. Throws if the rest of the round does not fit. */
  async #admit(
    { standbyId, bytes: announced }: Arrival,
    { arrived, bytesOnShare }: { readonly arrived: number; readonly bytesOnShare: number },
    signal: AbortSignal,
  ): Promise<void> {
    const { sizer, clock } = this.#deps;
    const coming = Math.max(0, announced - arrived);
    const space = await sizer.measure();
    const room = roomOf(space);
    const floor = floorOf(space.diskTotal);
    if (room - coming < 2 * floor && !this.#shares.has(standbyId)) {
      const bytes = SHARE * Math.max(0, Math.min(room, 2 * floor) - floor);
      this.#shares.set(standbyId, { bytes, grown: 0, base: null });
    }
    const { bytes = 0, grown = 0 } = this.#shares.get(standbyId) ?? {};
    // The copy may take the room above twice the floor, or what is left of its share.
    const allowed = Math.max(room - 2 * floor, bytes - grown - bytesOnShare);
    if (coming < Math.min(allowed, room - floor)) return sizer.reserve(PORTION_BYTES, signal);
    const need = coming > 0 ? `${formatBytes(coming)} needed, ` : "";
    const error = new SwarmError(
      "resource_exhausted",
      `has no room for the copy: ${need}${formatBytes(room)} free, which its volumes and other copies need`,
    );
    // No backoff after a refusal at the start, which has wasted no transfer.
    const restMs = arrived === 0 ? 0 : REST_MS;
    this.#stopped.set(standbyId, { untilMs: clock.monoMs() + restMs, error });
    throw error;
  }

  /**
   * Runs before each round, and drops the share if there is room again. Otherwise it corrects `grown`,
   * which also counts bytes that only replaced older data. It measures the copy when half of the share
   * seems used, so that the overestimate stops no round.
   */
  async #reviewShare({ standbyId, dir }: Arrival, signal: AbortSignal): Promise<void> {
    const space = await this.#deps.sizer.measure();
    const room = roomOf(space);
    const floor = floorOf(space.diskTotal);
    if (room > 2 * floor) this.#shares.clear();
    const share = this.#shares.get(standbyId);
    if (share === undefined) return;
    // Drop a share that was set when there was much less room, so that it does not limit the copy forever.
    if (SHARE * (room - floor) > 2 * share.bytes) this.#shares.delete(standbyId);
    else if (share.base === null) share.base = (await sizeOfCopy(dir, signal)) - share.grown;
    else if (share.grown > share.bytes / 2)
      share.grown = Math.max(0, (await sizeOfCopy(dir, signal)) - share.base);
  }
}

/** The size of the largest snapshot in the folder. They share most of their blocks. */
export async function sizeOfCopy(dir: string, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(dir, { withFileTypes: true })) {
    if (entry.isDirectory()) bytes = Math.max(bytes, await bytesOf(join(dir, entry.name), signal));
  }
  return bytes;
}

/** The stream's chunks. A broken stream just ends, because btrfs notices that it is cut off. */
async function* chunksOf(stream: Readable): AsyncGenerator<Buffer> {
  const chunks: AsyncIterator<Buffer> = stream.iterator({ destroyOnReturn: false });
  for (;;) {
    const next = await chunks.next().catch(() => null);
    if (next === null || next.done === true) return;
    yield next.value;
  }
}
