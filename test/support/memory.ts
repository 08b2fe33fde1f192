import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Weak references and native objects are freed one collection after their owners. */
const COLLECTIONS = 2;

setFlagsFromString("--expose_gc");
const collect = runInNewContext("gc") as () => void;

/** The bytes of the heap and of buffers that survive a forced collection. */
export async function liveBytes(): Promise<number> {
  for (let i = 0; i < COLLECTIONS; i += 1) {
    await nextTurn();
    collect();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
