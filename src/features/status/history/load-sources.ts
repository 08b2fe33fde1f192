import { readFile } from "node:fs/promises";
import { freemem, totalmem } from "node:os";
import { MIB } from "../../../base/units.ts";
import type { Measured } from "../../../model/node/figures.ts";
import type { NodeUsage, Usage } from "../../../model/node/usage.ts";
import type { Disk } from "../../../model/state/disk.ts";

/** Column indexes in the first line of /proc/stat (proc_stat(5)). */
const TICKS = { busy: [0, 1, 2, 5, 6], stolen: [7], diskWait: [4], all: [0, 1, 2, 3, 4, 5, 6, 7] };

function percent(share: number): number {
  return Math.round(1_000 * share) / 10;
}

/** Returns a reader of this host's figures. CPU shares are null at its first call: they need two readings. */
export function hostSource(
  name: string,
  disk: () => Promise<Disk | null>,
): () => Promise<readonly Measured[]> {
  let last: readonly number[] | null = null;
  return async () => {
    const [line = ""] = (await readFile("/proc/stat", "latin1")).split("\n", 1);
    const before = last;
    const now = line.split(/ +/).slice(1).map(Number);
    last = now;
    const ticks = (places: readonly number[]): number =>
      places.reduce((sum, i) => sum + Math.max(0, (now[i] ?? 0) - (before?.[i] ?? 0)), 0);
    const shares = [TICKS.busy, TICKS.stolen, TICKS.diskWait].map(
      places => before && percent(ticks(places) / (ticks(TICKS.all) || 1)),
    );
    const free = await disk();
    const sizes = [totalmem() - freemem(), free?.freeBytes ?? null].map(
      bytes => bytes && Math.round(bytes / MIB),
    );
    return [{ kind: "host", name, owner: "", values: [...shares, ...sizes] }];
  };
}

/**
 * Sums CPU and memory by service, so that a new task continues the chart. `names` maps task ids to
 * services.
 */
export function serviceFigures(
  { tasks }: NodeUsage,
  names: ReadonlyMap<string, string>,
): readonly Measured[] {
  return [...Map.groupBy(tasks, ({ taskId }) => names.get(taskId))].flatMap(([name, own]) => {
    const total = (of: keyof Usage): number => own.reduce((sum, task) => sum + task[of], 0);
    const values = [percent(total("cpus")), Math.ceil(total("memoryBytes") / MIB)];
    return name === undefined ? [] : { kind: "service", name, owner: name, values };
  });
}
