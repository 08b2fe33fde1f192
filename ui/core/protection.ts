import { listed } from "../../src/base/text.ts";
import type { VolumeDetails, VolumeView } from "../../src/model/answers/slot-views.ts";

export interface Protection {
  /** Of the volume whose backup is the oldest. Null if one has none, or if there is no volume. */
  readonly backedUpAtMs: number | null;
  /** What the loss of a host means for the data. */
  readonly text: string;
  readonly isAtRisk: boolean;
}

export function protectionOf(
  volumes: readonly (VolumeView & Partial<VolumeDetails>)[],
  backups: readonly { readonly name: string; readonly last: { readonly atMs: number } | null }[],
): Protection {
  const used = volumes.filter(({ state, data }) => state === "in use" && data !== "disposable");
  const lastOf = ({ name }: VolumeView): number =>
    backups.find(backup => backup.name === name)?.last?.atMs ?? 0;
  if (used.length === 0)
    return { backedUpAtMs: null, text: "it has no data in volumes", isAtRisk: false };
  const backedUpAtMs = Math.min(...used.map(lastOf)) || null;
  const names = (some: readonly VolumeView[]): string => listed(some.map(({ name }) => name));
  const waiting = used.filter(({ standby }) => standby?.isArmed !== true);
  const single = waiting.filter(volume => lastOf(volume) === 0 && !volume.standby?.hostname);
  if (single.length > 0)
    return { backedUpAtMs, text: `there is no copy of ${names(single)}`, isAtRisk: true };
  // Services do not wait for these, whatever copy there is.
  const plain = waiting.filter(({ data }) => data === "plain");
  if (plain.length > 0)
    return { backedUpAtMs, text: `it starts without the data of ${names(plain)}`, isAtRisk: true };
  const alone = waiting.filter(({ standby }) => !standby?.hostname);
  const step =
    alone.length > 0 ? `restore ${names(alone)}` : `promote the standby of ${names(waiting)}`;
  const text = waiting.length > 0 ? `it waits until you ${step}` : "its data fails over";
  return { backedUpAtMs, text, isAtRisk: false };
}
