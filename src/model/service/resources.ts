import { KIB, MIB, NANO_CPUS_PER_CPU } from "../../base/units.ts";

/** The smallest limit or reservation of CPU (SwarmKit): 0.001. */
export const MIN_NANO_CPUS = 1_000_000;
/** The smallest limit or reservation of memory (SwarmKit): 4 MiB. */
export const MIN_MEMORY_BYTES = 4 * MIB;

const UNIT_NAMES = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** Writes "12.3 GiB": binary units, at most one decimal. Never rounds up to the next unit. */
export function formatBytes(bytes: number): string {
  let unit = 0;
  let value = bytes;
  while (Math.abs(value) >= KIB && unit < UNIT_NAMES.length - 1) {
    value /= KIB;
    unit += 1;
  }
  return `${Math.floor(value * 10) / 10} ${UNIT_NAMES[unit]}`;
}

/** Writes "0.5 CPUs" or "1 CPU": at most three decimals, rounded down. */
export function formatCpus(nanoCpus: number): string {
  const cpus = Math.floor(nanoCpus / MIN_NANO_CPUS) / (NANO_CPUS_PER_CPU / MIN_NANO_CPUS);
  return `${cpus} ${cpus === 1 ? "CPU" : "CPUs"}`;
}
