import { listed } from "../../../base/text.ts";
import type { Protection } from "../../../model/answers/project-summary.ts";
import type { VolumeDetails } from "../../../model/answers/slot-views.ts";

/** A volume or a directory of a host, with its copies. */
export interface DataPlace extends Pick<VolumeDetails, "name" | "data" | "standby"> {
  /** Null without a backup. */
  readonly backedUpAtMs: number | null;
  /** Whether a label says that it needs no backups. */
  readonly isExempt: boolean;
}

type Fate = "lost" | "left" | "restored" | "promoted" | "exempt" | "safe";

/** What becomes of the data without its host, the worst first. */
const FATES: readonly (readonly [Fate, string])[] = [
  ["lost", "there is no copy of"],
  ["left", "it starts without the data of"],
  ["restored", "it waits until you restore"],
  ["promoted", "it waits until you promote the standby of"],
  ["exempt", "it loses"],
];

function fateOf({ data, standby, backedUpAtMs, isExempt }: DataPlace): Fate {
  if (standby?.isArmed) return "safe";
  if (backedUpAtMs === null && !standby?.hostname) return isExempt ? "exempt" : "lost";
  // Services do not wait for such a volume, whatever copy there is.
  if (data === "plain") return "left";
  return standby?.hostname ? "promoted" : "restored";
}

/** How well the data of a project is protected from the loss of a host. */
export function protectionOf(all: readonly DataPlace[]): Protection {
  const places = all.filter(({ data }) => data !== "disposable");
  const names = (some: readonly DataPlace[]): readonly string[] => [
    ...new Set(some.map(({ name }) => name)),
  ];
  const byFate = Map.groupBy(places, fateOf);
  const effects = FATES.flatMap(([fate, words]) => {
    const some = byFate.get(fate);
    return some === undefined ? [] : `${words} ${listed(names(some))}`;
  });
  const times = places.flatMap(({ backedUpAtMs }) => backedUpAtMs ?? []);
  return {
    backedUpAtMs: times.length === 0 ? null : Math.min(...times),
    unsaved: names(places.filter(({ backedUpAtMs }) => backedUpAtMs === null)),
    text:
      effects.join(", and ") ||
      (places.length > 0 ? "its data fails over" : "it has no data in volumes or host paths"),
    isAtRisk: byFate.has("lost") || byFate.has("left"),
  };
}
