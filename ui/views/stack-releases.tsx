import { useState } from "preact/hooks";
import { originText, type ReleaseView } from "../../src/model/answers/stack-views.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { mayWrite } from "../access.ts";
import { taskPhase } from "../core/cluster.ts";
import { dateTime } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { type Change, ChangePane } from "./change-pane.tsx";
import { Stale } from "./parts.tsx";
import { rollback } from "./project-changes.ts";

/** The feed does not have releases. */
const POLL_MS = 2_000;

interface Props {
  readonly stack: string;
  readonly picture: Picture;
  /** Changes when the releases may have changed. */
  readonly version: string;
}

/** The history of a stack, the newest release first. */
export function StackReleases({ stack, picture, version }: Props) {
  const [change, setChange] = useState<Change | null>(null);
  const answer = useOwnAnswer(
    "GET /swarmd/v1/stacks/{name}/releases",
    { params: { name: stack } },
    { everyMs: POLL_MS, version },
  );
  const stale = <Stale what="The releases" answer={answer} />;
  if (!answer.last?.releases.length) return stale;
  const { releases, current, outside } = answer.last;
  const stateText = ({ number, state, isUnproven }: ReleaseView): string => {
    if (isUnproven) return number === current ? "current, not proven" : "not proven";
    if (number !== current || state !== "deployed") return state;
    return outside === null ? "current" : "current, with changes";
  };
  const mayReturnTo = ({ number, state }: ReleaseView): boolean =>
    mayWrite() && state === "deployed" && (number !== current || outside !== null);
  const returnTo = ({ number }: ReleaseView): void =>
    setChange(rollback(`Return to release ${number}`, stack, number));
  return (
    <section aria-label="Releases">
      <h2>Releases</h2>
      {stale}
      {change !== null && (
        <ChangePane key={change.title} change={change} onClose={() => setChange(null)} />
      )}
      {outside !== null && (
        <p>
          {outside.keptFrom ? `Kept from release ${outside.keptFrom}` : "Changed outside since"}:{" "}
          {outside.changes.join("; ")}
        </p>
      )}
      <table>
        <thead>
          <tr>
            <th>Release</th>
            <th>Created</th>
            <th>By</th>
            <th>Commit</th>
            <th>Changes</th>
            <th>State</th>
          </tr>
        </thead>
        <tbody>
          {releases.toReversed().map((release, i, newestFirst) => (
            <tr key={release.number}>
              <td>
                {release.number} <small>{originText(release)}</small>
              </td>
              <td class="number">{dateTime(release.atMs)}</td>
              <td>{release.by}</td>
              <td>{release.commit}</td>
              <td>{release.changes.join("; ")}</td>
              <td class={release.failure ? "bad" : ""}>
                {stateText(release)}
                {release.failure && `: ${release.failure.reason}`}{" "}
                <FailureLink release={release} next={newestFirst[i - 1]} picture={picture} />
                {mayReturnTo(release) && (
                  <button type="button" onClick={() => returnTo(release)}>
                    Roll back…
                  </button>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

interface FailureProps {
  readonly release: ReleaseView;
  readonly next: ReleaseView | undefined;
  readonly picture: Picture;
}

/** Leads to the release's failed task, or to its service if the cluster no longer has such a task. */
function FailureLink({ release: { failure, atMs }, next, picture: { tables } }: FailureProps) {
  const service = failure && tables.service.values().find(({ name }) => name === failure.service);
  if (service === undefined) return null;
  const [task] = [...tables.task.values()]
    .filter(one => one.serviceId === service.id && taskPhase(one) === "failed")
    .filter(({ createdAtMs }) => createdAtMs >= atMs && createdAtMs < (next?.atMs ?? Infinity))
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
  if (task === undefined) return <a href={`#/services/${service.id}`}>Log of {service.name}</a>;
  return <a href={`#/tasks/${task.id}`}>The task and its log</a>;
}
