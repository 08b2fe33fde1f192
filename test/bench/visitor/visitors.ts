/** What visitors do, in a browser's page or with curl. */

export type Kind = "new" | "open";

export interface Visit {
  readonly client: string;
  readonly door: string;
  readonly kind: Kind;
  readonly startMs: number;
  readonly endMs: number;
  readonly isGood: boolean;
}

/** A visitor gives up after this time. */
export const PATIENCE_MS = 5_000;
export const NEW_EVERY_MS = 1_000;
const OPEN_EVERY_MS = 3_000;
/** With so many open pages, one is on the dead host in nine runs of ten. */
const OPEN_PAGES = 6;

export function openNames(door: string): readonly string[] {
  return Array.from({ length: OPEN_PAGES }, (_, i) => `open${i}.${door}.example.com`);
}

/**
 * A new visitor is a new host name, for which the browser has neither an address nor a connection. All these
 * names are aliases of one, so they share the resolver's cache. An open page keeps its name and
 * its connection, which has HTTP/2 only with HAProxy 3.0 or newer.
 */
export function pageOf(client: string, doors: readonly string[]): string {
  const open = doors.flatMap(door => openNames(door).map(name => [door, name]));
  return `<!doctype html><script>
    const visits = [];
    async function visit(door, kind, url) {
      const startMs = Date.now();
      const signal = AbortSignal.timeout(${PATIENCE_MS});
      const isGood = await fetch(url, { method: "POST", signal }).then(({ ok }) => ok, () => false);
      visits.push({ client: "${client}", door, kind, startMs, endMs: Date.now(), isGood });
    }
    setInterval(() => {
      for (const door of ${JSON.stringify(doors)})
        visit(door, "new", "http://${client}" + Date.now() + "." + door + ".example.com/");
      fetch("/", { method: "POST", body: JSON.stringify(visits.splice(0)) });
    }, ${NEW_EVERY_MS});
    setInterval(() => {
      for (const [door, name] of ${JSON.stringify(open)}) visit(door, "open", "https://" + name + "/");
    }, ${OPEN_EVERY_MS});
  </script>`;
}

/** If a third of the visits fail, a shorter time without a failure may be luck. */
const CALM_MS = 30_000;

/** The time from the cut until a write succeeds, and no other fails for a while. Null if that never happens. */
export function outageOf(
  visits: readonly Visit[],
  cutMs: number,
  untilMs: number,
): { readonly ms: number; readonly laterFailures: number } | null {
  const failed = visits
    .filter(({ isGood }) => !isGood)
    .map(({ startMs }) => startMs)
    .sort((a, b) => a - b);
  const marks = [Math.min(cutMs, ...failed), ...failed];
  const last = marks.findIndex((atMs, i) => (marks[i + 1] ?? untilMs) - atMs >= CALM_MS);
  const next = visits.filter(({ startMs, isGood }) => isGood && startMs > (marks[last] ?? untilMs));
  if (next.length === 0) return null;
  const ms = last === 0 ? 0 : Math.min(...next.map(({ endMs }) => endMs)) - cutMs;
  return { ms: Math.max(0, ms), laterFailures: failed.length - last };
}
