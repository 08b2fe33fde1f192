import { MIB, MS_PER_S } from "../../base/units.ts";
import { FIGURES, type Measured } from "../../model/node/figures.ts";
import { type Family, family, type Sample } from "./exposition.ts";

/** For each metric: the kind of subject, the figure in the history, the name's suffix and the help text. */
const METRICS = [
  ["site", "median", "response_median_seconds", "Median response time of a site on this host"],
  ["site", "p95", "response_p95_seconds", "95th percentile of that time"],
  ["service", "cpu", "cpu_cores", "Cores that the tasks of a service used on this host"],
  ["service", "memory", "memory_bytes", "Their memory without the inactive file cache"],
  ["host", "cpu", "cpu_busy_ratio", "Share of the time in which this host's cores were busy"],
  ["host", "stolen", "cpu_stolen_ratio", "Share that the hypervisor gave to other machines"],
  ["host", "diskWait", "disk_wait_ratio", "Share in which they waited for a disk"],
  ["host", "memory", "memory_used_bytes", "Memory in use on this host"],
  ["host", "diskFree", "disk_free_bytes", "Free space on its fullest disk"],
] as const;
/** The factor from each unit of the history to Prometheus' base unit. */
const BASE_UNITS = { "": 1, ms: 1 / MS_PER_S, "%": 0.01, MiB: MIB };

/** Metrics for the last minute that the history has recorded. */
export function minuteFamilies(all: readonly Measured[]): Family[] {
  return METRICS.map(([kind, figure, ending, help]) => {
    // A subject's `values` are in the order of `FIGURES`.
    const at = FIGURES[kind].findIndex(({ name }) => name === figure);
    const factor = BASE_UNITS[FIGURES[kind][at]?.unit ?? ""];
    const samples: Sample[] = [];
    for (const { name, values } of all.filter(measured => measured.kind === kind)) {
      const value = values[at] ?? null;
      if (value === null) continue;
      samples.push({ labels: kind === "host" ? {} : { [kind]: name }, value: value * factor });
    }
    return family("gauge", `swarmd_${kind}_${ending}`, `${help}, in the last minute.`, samples);
  });
}
