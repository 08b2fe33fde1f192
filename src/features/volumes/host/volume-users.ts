import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage, orNull, SwarmError } from "../../../base/errors.ts";
import { LinkedController } from "../../../base/linked-controller.ts";
import { MS_PER_S, NS_PER_MS } from "../../../base/units.ts";
import { isVolumeHold } from "../../../engine/volume-hold.ts";
import { disturbance } from "../../../model/node/volume-work.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { containersWriting } from "./directories.ts";
import type { Engine } from "./folders.ts";

/**
 * Proves that no container has run on some volumes during a copy. A check at the end is not enough: a
 * job may have come and gone, and `docker stop` resumes a paused container.
 */

/** The events to watch. `mount` precedes the start of a container's process, and also `docker cp`. */
const FILTERS = JSON.stringify({
  type: ["volume", "container"],
  event: ["mount", "unpause", "kill"],
});
const EVENTS_TIMEOUT_MS = 30_000;
const SHORT_ID_CHARS = 12;

/** A container that runs, is paused or is restarting. */
export interface VolumeUser {
  readonly id: string;
  readonly name: string;
  readonly isPaused: boolean;
}

interface EngineEvent {
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes?: { readonly container?: string } };
  readonly timeNano: number;
}

export interface UserWatch {
  readonly users: readonly VolumeUser[];
  /**
   * Throws `unavailable` if, from the start of the watch until `endMs`, a container has mounted a volume
   * or one of the users was resumed or stopped. Also if the Engine cannot tell.
   */
  check(endMs: number): Promise<void>;
}

interface WatchDeps {
  readonly engine: Engine;
  readonly clock: Clock;
}

/**
 * Runs `use` while watching the Engine's events for containers that use the volumes.
 *
 * @param sinceMs - starts the watch in the past. The Engine remembers only its last 256 events.
 */
export async function watchUsers<T>(
  { names, sinceMs }: { readonly names: readonly string[]; readonly sinceMs?: number | undefined },
  use: (watch: UserWatch) => Promise<T>,
  { engine, clock }: WatchDeps,
  outer: AbortSignal,
): Promise<T> {
  using ended = new LinkedController(outer);
  const { signal } = ended;
  const since = (sinceMs ?? clock.nowMs()) / MS_PER_S;
  const ask = (
    until: { readonly until?: number },
    limit: AbortSignal,
  ): Promise<AsyncIterable<unknown>> =>
    engine.messages(
      docker => docker.getEvents({ since, ...until, filters: FILTERS }),
      limit,
      EVENTS_TIMEOUT_MS,
    );
  const stream = await ask({}, signal);
  const users = await usersOf(engine, names, signal);
  const events: EngineEvent[] = [];
  const collect = async (messages: AsyncIterable<unknown>): Promise<void> => {
    for await (const event of messages as AsyncIterable<EngineEvent>) {
      const { Action, Actor } = event;
      const ids = Action === "mount" ? names : users.map(({ id }) => id);
      if (ids.includes(Actor.ID)) events.push(event);
    }
  };
  let watchError: string | null = null;
  void collect(stream)
    .then(() => "the Docker Engine closed its stream of events", errorMessage)
    .then(reason => {
      watchError = reason;
    });
  const check = async (endMs: number): Promise<void> => {
    for (const { id, name } of users.filter(({ isPaused }) => isPaused)) {
      if ((await inspect(engine, id, signal))?.isPaused !== true) throw notPaused(name);
    }
    // Fetch the events up to now again, because the last ones may not have arrived in the stream yet. The
    // Engine keeps that response open until the time `until`, which is far away if the clock is set back
    // meanwhile. Hence the deadline.
    await withDeadline(clock, "the list of events", EVENTS_TIMEOUT_MS, signal, async limit =>
      collect(await ask({ until: (clock.nowMs() + 1) / MS_PER_S }, limit)),
    ).catch((error: unknown) => {
      signal.throwIfAborted();
      watchError ??= errorMessage(error);
    });
    if (watchError !== null) {
      throw new SwarmError("unavailable", `cannot tell what ran during the copy: ${watchError}`);
    }
    for (const event of events) checkEvent(event, users, endMs);
    // A bind mount causes no event, so look for other writers of the directories that have started.
    for (const { id, name } of await containersWriting(engine, names, signal)) {
      if (users.some(user => user.id === id)) continue;
      const found = await orNull(engine.docker(signal).getContainer(id).inspect());
      const startedAtMs = Date.parse(found?.State.StartedAt ?? "");
      if (startedAtMs >= since * MS_PER_S && startedAtMs <= endMs)
        throw disturbance(`container ${name} was started during the copy`);
    }
  };
  return await use({ users, check });
}

/** Throws if the event shows that a container could write during the copy, which ended at `endMs`. */
function checkEvent(
  { Actor: { ID, Attributes }, timeNano }: EngineEvent,
  users: readonly VolumeUser[],
  endMs: number,
): void {
  const user = users.find(({ id }) => id === ID);
  // Events after `endMs` do not matter, unless the container was already paused when the watch began. The
  // Engine records an event after the fact, so such a container may have been resumed before the end. If
  // the caller has paused a container itself, it finds that out when it resumes it.
  if (timeNano >= endMs * NS_PER_MS && !user?.isPaused) return;
  if (user !== undefined) throw notPaused(user.name);
  const container = Attributes?.container?.slice(0, SHORT_ID_CHARS);
  throw disturbance(`container ${container} used volume ${ID} during the copy`);
}

function notPaused(name: string): SwarmError {
  return disturbance(`container ${name} was stopped or resumed during the copy`);
}

async function usersOf(
  engine: Engine,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly VolumeUser[]> {
  const filters = { volume: names.filter(name => !isDirectory(name)) };
  // The Engine ignores an empty filter.
  const mounting =
    filters.volume.length === 0
      ? []
      : await engine.docker(signal).listContainers({ all: true, filters });
  const writing = await containersWriting(engine, names, signal);
  const users: VolumeUser[] = [];
  const ids = mounting.filter(container => !isVolumeHold(container)).map(({ Id }) => Id);
  for (const id of new Set([...ids, ...writing.map(({ id }) => id)])) {
    const user = await inspect(engine, id, signal);
    if (user !== null) users.push(user);
  }
  return users;
}

/** Null unless the container runs. Unlike a listing, an inspect waits for a start or stop in progress. */
async function inspect(
  engine: Engine,
  id: string,
  signal: AbortSignal,
): Promise<VolumeUser | null> {
  const found = await orNull(engine.docker(signal).getContainer(id).inspect());
  if (!found?.State.Running) return null;
  return { id, name: found.Name.slice(1), isPaused: found.State.Paused };
}
