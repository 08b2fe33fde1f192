import { useEffect, useState } from "preact/hooks";
import { LineSplitter } from "../../src/base/lines.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { type ApiEvent, happeningsOf } from "../core/events.ts";
import { matches } from "../core/filter.ts";
import { dateTime } from "../core/text.ts";
import { follow } from "../follow.ts";
import { Commands } from "./parts.tsx";

const SHOWN = 1_000;
const QUERY = new URLSearchParams({ since: "0", filters: '{"scope":["swarm"]}' });

interface Props {
  readonly picture: Picture;
  readonly filter: string;
}

/** What happened in the cluster, the newest first. */
export function EventsPage({ picture, filter }: Props) {
  const { events, end } = useEvents();
  const all = happeningsOf(events, picture).filter(({ what, text }) => matches(filter, what, text));
  return (
    <>
      <h1>Events</h1>
      <p class="quiet">
        The last 256 changes that this manager has seen since its start, and the failed tasks that
        the cluster still knows.
      </p>
      {end !== "" && <p class="card urgent">{end}</p>}
      <section>
        {all.length === 0 ? (
          <p>None.</p>
        ) : (
          <table class="rows">
            <thead>
              <tr>
                <th>Time</th>
                <th>What</th>
                <th>What happened</th>
              </tr>
            </thead>
            <tbody>
              {all.slice(0, SHOWN).map(({ atMs, isBad, what, text, link }) => (
                <tr key={`${atMs} ${what} ${text}`}>
                  <td class="number">{dateTime(atMs)}</td>
                  <td>{link === "" ? what : <a href={link}>{what}</a>}</td>
                  <td class={isBad ? "long bad" : "long"}>
                    <bdi>{text}</bdi>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </section>
      <Commands lines={["swarmd events --since 24h"]} />
    </>
  );
}

interface Events {
  readonly events: readonly ApiEvent[];
  /** Why no events arrive now, or an empty string. */
  readonly end: string;
}

/** Follows the events while the page is open. */
function useEvents(): Events {
  const [events, setEvents] = useState<readonly ApiEvent[]>([]);
  const [end, setEnd] = useState("");
  useEffect(() => {
    // Each connection begins with the events of the past.
    const begin = () => {
      const splitter = new LineSplitter();
      let all: readonly ApiEvent[] = [];
      return (data: Uint8Array): void => {
        const newEvents = splitter
          .push(data)
          .filter(line => line !== "")
          .map(line => JSON.parse(line) as ApiEvent);
        all = [...all, ...newEvents];
        setEvents(all);
        setEnd("");
      };
    };
    const onEnd = (reason: string): void => setEnd(reason || "The connection was lost.");
    return follow(`/events?${QUERY}`, { canEnd: false }, { begin, onEnd });
  }, []);
  return { events, end };
}
