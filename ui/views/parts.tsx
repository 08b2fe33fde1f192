import type { ComponentChildren } from "preact";
import { useContext, useState } from "preact/hooks";
import { duration } from "../../src/model/text/durations.ts";
import type { FeedTask } from "../../src/state/feed/core/objects.ts";
import {
  type ClusterView,
  isUnknown,
  reasonText,
  stateText,
  taskLabel,
  taskPhase,
} from "../core/cluster.ts";
import { bytes } from "../core/text.ts";
import { UsageContext } from "../usage.ts";
import type { Answer } from "../use-answer.ts";

/** Components shared by several pages. */

interface FactProps {
  readonly name: string;
  readonly isBad?: boolean;
  readonly children: ComponentChildren;
}

export function Fact({ name, isBad = false, children }: FactProps) {
  return (
    <div class={isBad ? "bad" : ""}>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

interface TaskTableProps {
  readonly tasks: readonly FeedTask[];
  readonly view: ClusterView;
  readonly nowMs: number;
  /** All tasks are on one host, so the table needs no column for it. */
  readonly isOfHost?: boolean;
}

export function TaskTable({ tasks, view, nowMs, isOfHost = false }: TaskTableProps) {
  const usage = useContext(UsageContext);
  if (tasks.length === 0) return <p class="quiet">None.</p>;
  return (
    <table class="rows">
      <thead>
        <tr>
          <th>Task</th>
          {!isOfHost && <th>Host</th>}
          <th>State</th>
          <th>For</th>
          <th>CPU</th>
          <th>Memory</th>
          <th>What happened</th>
        </tr>
      </thead>
      <tbody>
        {tasks.map(task => {
          const found = view.services.get(task.serviceId);
          const phase = taskPhase(task);
          const isLost = isUnknown(task, view);
          const used = usage.tasks.get(task.id);
          const title = taskLabel(task, found?.service);
          const link = `#/tasks/${task.id}`;
          return (
            <tr key={task.id}>
              <td class="first">
                <a class={`task named ${phase} c${found?.colour ?? 0}`} href={link} title={title}>
                  {taskLabel(task, found && { ...found.service, name: found.shortName })}
                </a>
              </td>
              {!isOfHost && (
                <td>
                  <HostLink id={task.nodeId} view={view} />
                </td>
              )}
              <td class={phase === "failed" || isLost ? "bad" : ""}>{stateText(task, view)}</td>
              <td class="number" data-label="for">
                {!isLost && duration(nowMs - task.sinceMs)}
              </td>
              <td class="number" data-label="CPU">
                {used?.cpus.toFixed(2)}
              </td>
              <td class="number" data-label="memory">
                {used && bytes(used.memoryBytes)}
              </td>
              <td class="long">
                <bdi>{reasonText(task, view)}</bdi>
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}

export function HostLink({ id, view }: { readonly id: string; readonly view: ClusterView }) {
  if (id === "") return <>none yet</>;
  const host = view.hosts.find(({ node }) => node.id === id);
  return <a href={`#/hosts/${id}`}>{host?.node.name ?? id}</a>;
}

/** Shows the commands that print the same information. Not `docker`, which may mean the local Engine. */
export function Commands({ lines }: { readonly lines: readonly string[] }) {
  return (
    <section class="commands">
      <h2>The same on the command line</h2>
      <Command text={lines.join("\n")} />
    </section>
  );
}

/** A command with a button that copies it. */
export function Command({ text }: { readonly text: string }) {
  const [state, setState] = useState("Copy");
  const copy = (): void => {
    navigator.clipboard.writeText(text).then(
      () => setState("Copied"),
      () => setState("The browser does not allow it"),
    );
  };
  return (
    <div class="command">
      <pre>{text}</pre>
      <button type="button" onClick={copy}>
        {state}
      </button>
    </div>
  );
}

/** Says why something is missing from the page, so that it does not look as if there were nothing. */
export function Unread({ what, error }: { readonly what: string; readonly error: string }) {
  if (error === "") return null;
  return (
    <p class="card urgent">
      {what} cannot be read: {error}
    </p>
  );
}

/** For a part of the page that shows `answer.last`. */
export function Stale({
  what,
  answer: { last, error },
}: {
  readonly what: string;
  readonly answer: Answer<unknown>;
}) {
  const isOld = error !== "" && last !== null;
  return (
    <Unread what={what} error={isOld ? `${error} (What you see may be out of date.)` : error} />
  );
}

export function Missing({ what }: { readonly what: string }) {
  return (
    <p class="opening">
      This {what} is no longer in the cluster. <a href="#/">Overview</a>
    </p>
  );
}
