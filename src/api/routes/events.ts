import { BoundedQueue } from "../../base/async.ts";
import { SwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { MS_PER_S } from "../../base/units.ts";
import { hasLabels, valuesOf } from "../../control/core/filters.ts";
import type { SwarmEvent, SwarmEventFeed } from "../../control/swarm-events.ts";
import type { Filters } from "../../control/views.ts";
import { seesEvent, shownEngineEvent } from "../access/sight.ts";
import { hideOwnMarks } from "../engine/own-marks.ts";
import { withFilter } from "../engine/shared-networks.ts";
import type { Exchange } from "../exchange.ts";
import { filtersParam, withParams } from "../http/query.ts";
import { writeChunk } from "../http/stream.ts";
import type { ApiRoute } from "../route.ts";

/** Limit of lines for a slow reader. Above it the stream ends, as with the Engine. */
const MAX_QUEUED_LINES = 10_000;

interface Line {
  readonly timeMs: number;
  readonly text: string;
}

interface Range {
  /** Null: only new events. */
  readonly sinceMs: number | null;
  /** Null: until the client closes the connection. */
  readonly untilMs: number | null;
}

const NO_FEED: SwarmEventFeed = { recent: () => [], subscribe: () => () => undefined };

/**
 * Sends the events of the Engine and the cluster in one stream. Past events come first, in order of time. The
 * cluster's events come from `feed`, which has none while this node is not a manager. The stream stays open
 * if the node joins, leaves or is promoted.
 */
async function events(exchange: Exchange): Promise<void> {
  const { events, clock } = exchange.deps;
  const filters = filtersParam(exchange.query);
  await addEngineIds(exchange, valuesOf(filters, "network"));
  const feed = mayMatch(filters) ? visibleEvents(exchange, events) : NO_FEED;
  const range = {
    sinceMs: timeParam(exchange.query, "since"),
    untilMs: timeParam(exchange.query, "until"),
  };
  const hasEnded = range.untilMs !== null && range.untilMs <= clock.nowMs();
  if (hasEnded) await replyPast(exchange, feed, filters, range);
  else await follow(exchange, feed, filters, range);
}

/** The events that the caller may see. `limited` is set for a remote user who is not an admin. */
function visibleEvents({ limited }: Exchange, feed: SwarmEventFeed): SwarmEventFeed {
  if (limited === null) return feed;
  const isVisible = (event: SwarmEvent): boolean => seesEvent(limited, event);
  return {
    recent: () => feed.recent().filter(isVisible),
    subscribe: listener =>
      feed.subscribe(event => {
        if (isVisible(event)) listener(event);
      }),
  };
}

/** Adds the Engine's ids to the URL's `network` filter. The Engine has its own id for a cluster network. */
async function addEngineIds(exchange: Exchange, wanted: readonly string[]): Promise<void> {
  const { request, deps, signal } = exchange;
  if (wanted.length === 0) return;
  const refs = await Promise.all(wanted.map(ref => deps.networks.engineRef(ref, signal)));
  const all = new Set([...wanted, ...refs]);
  if (all.size === wanted.length) return;
  request.url = withFilter(request.url ?? "", "network", [...all]);
}

/**
 * Seconds since 1970 with an optional fraction. The docker command line converts all other forms to
 * this.
 */
function timeParam(query: URLSearchParams, name: string): number | null {
  const raw = query.get(name) ?? "";
  if (raw === "") return null;
  if (!/^\d{1,12}(?:\.\d{1,9})?$/.test(raw)) {
    const text = `strconv.ParseInt: parsing ${JSON.stringify(raw)}: invalid syntax`;
    throw new SwarmError("invalid_argument", text, { http: 500 });
  }
  return Number(raw) * MS_PER_S;
}

const SWARM_TYPES = ["node", "service", "secret", "config", "network", "backup"];

/** Returns false if the filters exclude all events of the cluster. */
function mayMatch(filters: Filters): boolean {
  const types = valuesOf(filters, "type");
  const scopes = valuesOf(filters, "scope");
  const wantsSwarmType = types.length === 0 || types.some(type => SWARM_TYPES.includes(type));
  return wantsSwarmType && (scopes.length === 0 || scopes.includes("swarm"));
}

/**
 * Checks the filters as the Engine does (moby daemon/events/filter.go). An object can be named by the
 * beginning of its name or id: `docker service ls` prints short ids.
 */
function matches(event: SwarmEvent, filters: Filters): boolean {
  const is = (name: string, value: string): boolean => {
    const wanted = valuesOf(filters, name);
    return wanted.length === 0 || wanted.includes(value);
  };
  const namesObject = (...texts: readonly string[]): boolean => {
    const wanted = valuesOf(filters, event.type);
    return wanted.length === 0 || wanted.some(part => texts.some(text => text.startsWith(part)));
  };
  const { name = "" } = event.attributes;
  // A filter such as `service=web` or `container=db` excludes the events of all other types.
  const namesNoOtherType = SWARM_TYPES.every(
    type => valuesOf(filters, type).length === 0 || type === event.type,
  );
  const namesNoEngineObject = ["container", "image", "volume", "plugin", "daemon"].every(
    type => valuesOf(filters, type).length === 0,
  );
  return (
    namesNoOtherType &&
    is("type", event.type) &&
    is("event", event.action) &&
    namesObject(name, event.id) &&
    namesNoEngineObject &&
    hasLabels(event.attributes, valuesOf(filters, "label"))
  );
}

function lineOf(event: SwarmEvent): Line {
  const message = {
    Type: event.type,
    Action: event.action,
    Actor: { ID: event.id, Attributes: event.attributes },
    scope: "swarm",
    time: Math.floor(event.timeMs / MS_PER_S),
    timeNano: 0,
  };
  // JavaScript numbers cannot hold nanoseconds exactly.
  const text = JSON.stringify(message).replace(
    '"timeNano":0',
    `"timeNano":${BigInt(Math.floor(event.timeMs)) * 1_000_000n}`,
  );
  return { timeMs: event.timeMs, text };
}

function recentLines(feed: SwarmEventFeed, filters: Filters, range: Range): Line[] {
  const { sinceMs, untilMs } = range;
  if (sinceMs === null) return [];
  return feed
    .recent()
    .filter(event => event.timeMs >= Math.floor(sinceMs))
    .filter(event => untilMs === null || event.timeMs <= untilMs)
    .filter(event => matches(event, filters))
    .map(lineOf);
}

/**
 * The Engine's past events in the range of the URL. If the Engine refuses, this sends its error to the
 * client and returns null.
 */
async function engineLines(exchange: Exchange, url: string): Promise<readonly Line[] | null> {
  const { engine, networks } = exchange.deps;
  const answer = await engine.request("GET", url, { signal: exchange.signal });
  const text = hideOwnMarks(answer.body.toString("utf8"));
  if (answer.status !== 200) {
    exchange.response.writeHead(answer.status, { "Content-Type": "application/json" });
    exchange.response.end(text);
    return null;
  }
  const lines: Line[] = [];
  for (const line of text.split("\n")) {
    const shown = line === "" ? null : shownLine(exchange, line);
    if (shown !== null) lines.push(engineLine(await networks.eventLine(shown, exchange.signal)));
  }
  return lines;
}

/** The events of the cluster and the Engine in order of time. */
function merged(clusterLines: readonly Line[], local: readonly Line[]): string {
  const lines = [...local, ...clusterLines].sort((a, b) => a.timeMs - b.timeMs);
  return lines.map(line => `${line.text}\n`).join("");
}

/** Answers a request for past events only. */
async function replyPast(
  exchange: Exchange,
  feed: SwarmEventFeed,
  filters: Filters,
  range: Range,
): Promise<void> {
  const local = await engineLines(exchange, exchange.request.url ?? "");
  if (local === null) return;
  exchange.response.writeHead(200, { "Content-Type": "application/json" });
  exchange.response.end(merged(recentLines(feed, filters, range), local));
}

/** What the caller may see of an event of the Engine. Limited users see only events of their tasks. */
function shownLine({ limited }: Exchange, line: string): string | null {
  return limited === null ? line : shownEngineEvent(limited, line);
}

function engineLine(text: string): Line {
  const nano = /"timeNano":(\d{1,20})/.exec(text)?.[1] ?? "0";
  return { timeMs: Number(BigInt(nano) / 1_000_000n), text };
}

/**
 * The Engine's live stream starts this long before the end of its past events, so that none is missed.
 * Duplicates are dropped.
 */
const OVERLAP_MS = 1_000;

/** The Engine's past events, and the URL that returns the following ones. */
interface EngineHistory {
  readonly local: readonly Line[];
  readonly url: string;
}

/**
 * Reads the Engine's past events in a separate request. The Engine's stream begins with them too, but
 * does not mark where they end, so they could not be merged with the cluster's in order of time.
 */
async function readEngineHistory(
  exchange: Exchange,
  { sinceMs }: Range,
): Promise<EngineHistory | null> {
  const url = exchange.request.url ?? "";
  const nowMs = exchange.deps.clock.nowMs();
  if (sinceMs === null || sinceMs >= nowMs) return { local: [], url };
  const local = await engineLines(exchange, withParams(url, { until: secondsText(nowMs) }));
  if (local === null) return null;
  const since = secondsText(Math.max(sinceMs, nowMs - OVERLAP_MS));
  return { local, url: withParams(url, { since }) };
}

function secondsText(epochMs: number): string {
  return (epochMs / MS_PER_S).toFixed(3);
}

/** Sends the past events, and then streams new ones until the client or the Engine ends the stream. */
async function follow(
  exchange: Exchange,
  feed: SwarmEventFeed,
  filters: Filters,
  range: Range,
): Promise<void> {
  const { response, signal, deps } = exchange;
  const queue = new BoundedQueue<string>({ maxItems: MAX_QUEUED_LINES });
  const push = (text: string): void => {
    if (!queue.push(text)) queue.close();
  };
  const ended = new LinkedController(signal);
  const end = (): void => queue.close();
  ended.signal.addEventListener("abort", end, { once: true });
  const stop = feed.subscribe(event => {
    if (matches(event, filters)) push(lineOf(event).text);
  });
  const clusterLines = recentLines(feed, filters, range);
  let reading: Promise<void> | null = null;
  try {
    const history = await readEngineHistory(exchange, range);
    if (history === null) return;
    const sent = new Set(history.local.map(({ text }) => text));
    reading = deps.engine
      .lines(history.url, ended.signal, async line => {
        const shown = shownLine(exchange, hideOwnMarks(line));
        if (shown === null) return;
        const text = await deps.networks.eventLine(shown, ended.signal);
        if (!sent.has(text)) push(text);
      })
      .then(end, (error: unknown) => queue.close(error));
    response.writeHead(200, { "Content-Type": "application/json" });
    response.flushHeaders();
    const past = merged(clusterLines, history.local);
    if (past !== "" && !(await writeChunk(response, past))) return;
    for await (const line of queue) {
      if (!(await writeChunk(response, `${line}\n`))) break;
    }
    response.end();
  } catch (error) {
    if (!response.headersSent) throw error;
    // The Engine's stream has failed, so this one ends too, and the client connects again.
    response.destroy();
  } finally {
    stop();
    ended.abort();
    await reading;
  }
}

export const EVENT_ROUTES = [
  { method: "GET", pattern: "/events", access: "view", page: "read", handler: events },
] as const satisfies readonly ApiRoute[];
