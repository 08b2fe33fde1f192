import { writesByService } from "./check-containers.ts";
import { endOf, SLACK_MS } from "./check-copies.ts";
import {
  type ChaosHistory,
  type ContainerRecord,
  LEDGER_MODES,
  type Violation,
} from "./history.ts";

export const WRITERS_RULE = "a kept volume never has writers on two hosts";
export const DATA_RULE = "no task of a kept volume starts without its data";

/** The containers of the services that share the kept volume, the oldest first. */
export function ledgerWriters(history: ChaosHistory): readonly ContainerRecord[] {
  const writes = writesByService(history);
  return history.containers
    .filter(({ service }) => {
      return writes.get(service)?.some(({ shape }) => LEDGER_MODES.includes(shape?.mode));
    })
    .sort((a, b) => a.startedMs - b.startedMs);
}

/** No fault is an excuse: the tasks of a kept volume wait for a host that is lost. */
export function checkWriters(history: ChaosHistory): readonly Violation[] {
  const writers = ledgerWriters(history);
  return writers.flatMap((newer, i) =>
    writers
      .slice(0, i)
      .filter(older => older.host !== newer.host)
      .filter(older => endOf(older, history) > newer.startedMs + SLACK_MS)
      .map(older => ({
        rule: WRITERS_RULE,
        text: `${older.name} on ${older.host} still ran when ${newer.name} started on ${newer.host}`,
        atMs: newer.startedMs,
      })),
  );
}

/** Each task appends lines to the volume, and then the same lines to a file outside of it. */
export interface LedgerLines {
  /** The lines outside. They were read first, because the tasks go on writing. */
  readonly receipts: readonly string[];
  /** The host of the last task, and the lines in its volume. */
  readonly host: string;
  readonly stored: readonly string[];
}

/** A task that starts on an empty or old copy loses the lines of those before it. */
export function checkLedger({ receipts, host, stored }: LedgerLines): readonly Violation[] {
  if (receipts.length === 0) return [{ rule: DATA_RULE, text: "no task has written", atMs: 0 }];
  const present = new Set(stored);
  const lost = receipts.filter(line => !present.has(line));
  if (lost.length === 0) return [];
  const text = `the volume on ${host} lacks ${lost.length} of ${receipts.length} lines, first "${lost[0]}"`;
  return [{ rule: DATA_RULE, text, atMs: 0 }];
}
