import { useContext } from "preact/hooks";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { duration } from "../../src/model/text/durations.ts";
import type { FeedTask } from "../../src/state/feed/core/objects.ts";
import { mayWrite } from "../access.ts";
import {
  type ClusterView,
  isUnknown,
  reasonText,
  silentHostsOf,
  stateText,
  taskLabel,
  taskPhase,
} from "../core/cluster.ts";
import type { LifeEvent } from "../core/life.ts";
import { bytes, dateTime, shortId } from "../core/text.ts";
import { UsageContext } from "../usage.ts";
import { useAnswer } from "../use-answer.ts";
import { LogPane } from "./log-pane.tsx";
import { Commands, Fact, HostLink, Stale, TaskTable } from "./parts.tsx";
import { TerminalPane } from "./terminal-pane.tsx";

interface Props {
  readonly task: FeedTask;
  readonly life: readonly LifeEvent[];
  /** Earlier and later tasks of the same slot. */
  readonly others: readonly FeedTask[];
  readonly view: ClusterView;
  readonly nowMs: number;
}

/** The fields of Docker's task that the page shows. */
interface ApiTask {
  readonly Spec: { readonly ContainerSpec?: { readonly Image?: string; readonly TTY?: boolean } };
  readonly NetworksAttachments?: readonly {
    readonly Network: { readonly Spec: { readonly Name: string } };
    readonly Addresses?: readonly string[];
  }[];
}

export function TaskPage({ task, life, others, view, nowMs }: Props) {
  const found = view.services.get(task.serviceId);
  const label = taskLabel(task, found?.service);
  const service = found?.service.name ?? task.serviceId;
  const phase = taskPhase(task);
  const isLost = isUnknown(task, view);
  const isRunning = stateText(task, view) === "running";
  const path = `/tasks/${task.id}`;
  const answer = useAnswer<ApiTask>(path, { version: task.containerId });
  const full = answer.last;
  const used = useContext(UsageContext).tasks.get(task.id);
  return (
    <>
      <h1>
        <i class={`swatch c${found?.colour ?? 0}`} /> {label}{" "}
        <small class={phase === "failed" || isLost ? "bad" : ""}>{stateText(task, view)}</small>
      </h1>
      {(task.err !== "" || isLost) && <p class="card urgent">{reasonText(task, view)}</p>}
      <Stale what="The task" answer={answer} />
      <dl class="summary">
        <Fact name="Host">
          <HostLink id={task.nodeId} view={view} />
        </Fact>
        {found !== undefined && (
          <Fact name="Service">
            <a href={`#/services/${task.serviceId}`}>{found.service.name}</a>
          </Fact>
        )}
        <Fact name="Image">{listedImage(full?.Spec.ContainerSpec?.Image ?? "", service)}</Fact>
        {task.containerId !== "" && <Fact name="Container">{shortId(task.containerId)}</Fact>}
        {used !== undefined && <Fact name="CPU">{used.cpus.toFixed(2)}</Fact>}
        {used !== undefined && <Fact name="Memory">{bytes(used.memoryBytes)}</Fact>}
        {(full?.NetworksAttachments ?? []).map(({ Network, Addresses = [] }) => (
          <Fact key={Network.Spec.Name} name={Network.Spec.Name}>
            {Addresses.join(", ")}
          </Fact>
        ))}
      </dl>
      <section>
        <h2>Life</h2>
        <Life
          life={life}
          nowMs={nowMs}
          isOver={isLost || phase === "ended" || phase === "failed"}
        />
      </section>
      {others.length > 0 && (
        <section>
          <h2>Other tasks of this slot</h2>
          <TaskTable tasks={others} view={view} nowMs={nowMs} />
        </section>
      )}
      {mayWrite() && isRunning && <TerminalPane containerId={task.containerId} />}
      {task.nodeId !== "" && full !== null && (
        <LogPane
          key={path}
          path={path}
          isTerminal={full.Spec.ContainerSpec?.TTY === true}
          nameOf={() => ""}
          silentHosts={silentHostsOf([task], view)}
        />
      )}
      <Commands
        lines={[
          `swarmd service ps --no-trunc --filter id=${shortId(task.id)} ${service}`,
          `swarmd service logs --follow ${shortId(task.id)}`,
          ...(isRunning ? [`swarmd exec -it ${label} sh`] : []),
        ]}
      />
    </>
  );
}

interface LifeProps {
  readonly life: readonly LifeEvent[];
  readonly nowMs: number;
  readonly isOver: boolean;
}

function Life({ life, nowMs, isOver }: LifeProps) {
  return (
    <ol class="life">
      {life.map(({ atMs, state, text }, i) => {
        const next = life[i + 1];
        const endMs = next?.atMs ?? (isOver ? null : nowMs);
        return (
          <li key={`${atMs} ${state} ${text}`}>
            <time dateTime={new Date(atMs).toISOString()}>{dateTime(atMs)}</time>
            <b>{state}</b>
            <span>
              {endMs !== null && <small>{duration(endMs - atMs)}</small>} {text}
            </span>
          </li>
        );
      })}
    </ol>
  );
}
