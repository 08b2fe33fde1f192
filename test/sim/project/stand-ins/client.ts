import { basename } from "node:path";
import type * as sources from "../../../../cli/compose/prepare-sources.ts";
import type * as lists from "../../../../src/api/http/json-list.ts";
import type { Clock } from "../../../../src/base/clock.ts";
import { present } from "./present.ts";

/** The machine of a user, and the answers that it gets. */

export const realClock: Clock = {
  nowMs: () => present().clock.nowMs(),
  monoMs: () => present().clock.monoMs(),
  setTimer: (name, delayMs, fn) => present().clock.setTimer(name, delayMs, fn),
};

export function randomBytes(length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => present().chance.int(0, 255)));
}

/** The content of a file is its name. */
export function readBytes(path: string): Buffer {
  return Buffer.from(basename(path));
}

export async function registryAuth(): Promise<string> {
  return btoa("{}");
}

/** All hosts have all images. Sending only takes time, in which the cluster can change. */
export const prepareSources: typeof sources.prepareSources = async (context, { images }) => {
  const ready = new Map(
    images.map(({ name }) => [name, { image: name, platforms: [], volumes: [] }]),
  );
  const send = () => context.sleep(present().chance.int(0, 2_000)).then(() => ready);
  return { lines: [], routine: [], ready, send };
};

/** The original gives the real event loop turns. */
export const replyList: typeof lists.replyList = async (response, items, toJson) => {
  response.end(JSON.stringify(items.map(one => toJson(one))));
};

/** No user of this simulation chains an undo to a failed `up`. */
export const noteUp = async (): Promise<void> => undefined;
export const failedUp = async (): Promise<null> => null;

/** No simulated project mounts a path of its user's machine. */
export const noteReset = async (): Promise<void> => undefined;
export const resetVolumes = async (): Promise<readonly string[]> => [];

/** No simulated image has a VOLUME, and the simulated API cannot inspect containers. */
export const unkeptVolumes = async (): Promise<readonly string[]> => [];
