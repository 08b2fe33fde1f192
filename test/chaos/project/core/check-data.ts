import { listed } from "../../../../src/base/text.ts";
import {
  type Finding,
  FOREIGN_RECORD,
  overlap,
  type ProjectHistory,
  type Reading,
  type Span,
  STORES,
  type Store,
  type Visit,
} from "./history.ts";

function acknowledged({ visits }: ProjectHistory, store: Store): readonly Visit[] {
  return visits.filter(({ target, error }) => target === store && error === "");
}

/** Names the records that were acknowledged before the reading, are not in it, and no restore excuses. */
function losses(history: ProjectHistory, { atMs, contents }: Reading): readonly string[] {
  return STORES.flatMap(store => {
    if (contents[store] === undefined) return [];
    const present = new Set(contents[store]);
    const undone = history.restores
      .filter(({ stores, startMs }) => stores.includes(store) && startMs < atMs)
      .filter(({ undoneAtMs = Number.POSITIVE_INFINITY }) => atMs < undoneAtMs)
      .map(({ toMs, endMs }) => ({ startMs: toMs - 1, endMs }));
    const lost = acknowledged(history, store)
      .filter(({ record, endMs }) => endMs < atMs && !present.has(record))
      .filter(visit => !undone.some(span => overlap(span, visit)))
      .map(({ record }) => String(record));
    return lost.length === 0 ? [] : `${store} lacks the records ${listed(lost)}`;
  });
}

function foreignData({ contents }: Reading): readonly string[] {
  const stores = STORES.filter(store => contents[store]?.includes(FOREIGN_RECORD));
  return stores.map(store => `${store} has the data of a drill, a fork or a checkout`);
}

export function checkData(history: ProjectHistory): readonly Finding[] {
  return history.readings.flatMap(reading =>
    [...losses(history, reading), ...foreignData(reading)].map(text => ({
      atMs: reading.atMs,
      text,
    })),
  );
}

/** A backup's moment is not before its listed time, nor before any write that it contains. */
export function checkBackups(history: ProjectHistory): readonly Finding[] {
  return history.backups.flatMap(({ atMs, contents, error }) => {
    if (error !== "") return { atMs, text: `a listed backup is of no use: ${error}` };
    const momentMs = STORES.flatMap(store => {
      const present = new Set(contents[store]);
      return history.visits.filter(({ target, record }) => target === store && present.has(record));
    }).reduce((latestMs, { startMs }) => Math.max(latestMs, startMs), atMs);
    const texts = losses(history, { atMs: momentMs, contents });
    return texts.map(text => ({ atMs, text: `a backup is not one moment: ${text}` }));
  });
}

/** The named time is rounded down, and the hosts pause one after the other. */
const MOMENT_SLACK_MS = 10_000;

/** After the restore of a project, all stores are as they were at one instant, which is the named one. */
export function checkUndo(history: ProjectHistory): readonly Finding[] {
  return history.restores.flatMap(undo => {
    const reading = history.readings.find(({ atMs }) => atMs >= undo.endMs);
    if (undo.isOneMoment !== true || reading === undefined) return [];
    const others = history.restores.filter(other => other !== undo);
    const since = { startMs: undo.toMs, endMs: reading.atMs };
    if (others.some(other => overlap(other, since))) return [];
    const { atMs, contents } = reading;
    const kept = STORES.flatMap(store => {
      const present = new Set(contents[store]);
      return acknowledged(history, store).filter(
        one => one.endMs < undo.startMs && present.has(one.record),
      );
    });
    const late = kept.filter(({ startMs }) => startMs > undo.toMs + MOMENT_SLACK_MS);
    if (late.length > 0) {
      const records = listed(late.map(({ target, record }) => `${record} of ${target}`));
      return { atMs, text: `the undo has left the later records ${records}` };
    }
    const momentMs = kept.reduce((latestMs, { startMs }) => Math.max(latestMs, startMs), 0);
    const texts = losses({ ...history, restores: others }, { atMs: momentMs, contents });
    return texts.map(text => ({ atMs, text: `the undo is not one moment: ${text}` }));
  });
}

function overlapping<T extends Span>(spans: readonly T[]): readonly (readonly [T, T])[] {
  return spans.flatMap((a, i) =>
    spans.slice(i + 1).flatMap(b => (overlap(a, b) ? [[a, b] as const] : [])),
  );
}

/** Each server has written before its span and after it. */
function serversOf(visits: readonly Visit[]): readonly (Span & { readonly server: string })[] {
  const spans = new Map<string, Span>();
  for (const { server, startMs, endMs } of visits) {
    const known = spans.get(server);
    spans.set(server, {
      startMs: Math.min(known?.startMs ?? endMs, endMs),
      endMs: Math.max(known?.endMs ?? startMs, startMs),
    });
  }
  return [...spans].map(([server, span]) => ({ server, ...span }));
}

export function checkOneWriter(history: ProjectHistory): readonly Finding[] {
  const writers = STORES.flatMap(store =>
    overlapping(serversOf(acknowledged(history, store))).map(([a, b]) => ({
      atMs: Math.max(a.startMs, b.startMs),
      text: `${a.server} and ${b.server} have taken turns at writing to ${store}`,
    })),
  );
  const servers = overlapping(history.containers.filter(({ role }) => role === "database"))
    .filter(([a, b]) => a.host === b.host)
    .map(([a, b]) => ({
      atMs: Math.max(a.startMs, b.startMs),
      text: `the database's directory on ${a.host} has two servers`,
    }));
  return [...writers, ...servers];
}

/** Once the database has run in another container, as after a failover, its old one never starts again. */
export function checkOldContainers({ containers }: ProjectHistory): readonly Finding[] {
  const runs = containers
    .filter(({ role }) => role === "database")
    .sort((a, b) => a.startMs - b.startMs);
  return runs.flatMap(({ containerId, host, startMs: atMs }, at) => {
    const before = runs.slice(0, at).map(run => run.containerId);
    const isOld = before.includes(containerId) && before.at(-1) !== containerId;
    return isOld ? { atMs, text: `${host} has started an old container of the database` } : [];
  });
}
