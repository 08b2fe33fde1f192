import type { ApiService } from "../../cli/types.ts";
import type { SiteView } from "../../src/model/answers/edge-view.ts";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { activeScale } from "../../src/model/service/replicas.ts";
import { specChanges } from "../../src/model/service/spec-changes.ts";
import { updateText } from "../../src/model/state/update-text.ts";
import { duration } from "../../src/model/text/durations.ts";
import type { FeedService, FeedTask } from "../../src/state/feed/core/objects.ts";
import { mayWrite } from "../access.ts";
import {
  type ClusterView,
  countText,
  failureText,
  isJob,
  type ServiceView,
  silentHostsOf,
  taskPhase,
} from "../core/cluster.ts";
import { type Rollout, rolloutOf } from "../core/rollout.ts";
import { siteText } from "../core/site-text.ts";
import { bytes, portText, rounded, time } from "../core/text.ts";
import { useAnswer, useOwnAnswer } from "../use-answer.ts";
import { ChangeTable } from "./change-table.tsx";
import { HistoryPane } from "./history-pane.tsx";
import { LogPane } from "./log-pane.tsx";
import { Commands, Fact, Stale, TaskTable } from "./parts.tsx";
import { SchedulePane } from "./schedule-pane.tsx";
import { ServiceActions } from "./service-actions.tsx";
import { stackLink } from "./service-list.tsx";
import { Settings } from "./settings.tsx";
import { SiteLinks } from "./site-links.tsx";

interface Props {
  readonly found: ServiceView;
  /** All tasks of the service, including those that have ended. */
  readonly tasks: readonly FeedTask[];
  /** Returns the name of the network with this id or name. */
  readonly networkName: (ref: string) => string;
  readonly view: ClusterView;
  readonly sites: readonly SiteView[];
  readonly nowMs: number;
}

const SCALING_EVERY_MS = 15_000;

function Scaling({ id }: { readonly id: string }) {
  const { value, error } = useOwnAnswer(
    "GET /swarmd/v1/scaling",
    { query: { service: id } },
    { everyMs: SCALING_EVERY_MS },
  );
  return <Fact name="Replicas by load">{value?.[0]?.text ?? error}</Fact>;
}

export function ServicePage({ found, tasks, networkName, view, sites, nowMs }: Props) {
  const { service, colour, running, notReady, wanted, isShort } = found;
  const path = `/services/${service.id}`;
  const answer = useAnswer<ApiService>(path, { version: service.updatedAtMs });
  const full = answer.last;
  const rollout = full === null ? null : rolloutOf(service, full.Spec, tasks);
  const sorted = [...tasks].sort((a, b) => a.slot - b.slot || b.createdAtMs - a.createdAtMs);
  const isPast = (task: FeedTask): boolean =>
    taskPhase(task) === "ended" || (taskPhase(task) === "failed" && task.desired !== "running");
  return (
    <>
      <h1>
        <i class={`swatch c${colour}`} /> {service.name}
      </h1>
      <dl class="summary">
        <Fact name="Running" isBad={isShort}>
          {service.isStopped || found.isDone ? countText(found) : running}
          {!isJob(service) && wanted > 0 && <small> of {wanted}</small>}
          {notReady > 0 && <small> ({notReady} not ready)</small>}
        </Fact>
        {full !== null && activeScale(full.Spec) !== null && <Scaling id={service.id} />}
        <Fact name="Image">{listedImage(service.image, service.name)}</Fact>
        <Fact name="Mode">{service.mode}</Fact>
        {service.sites === undefined ? null : (
          <Fact name="Sites">
            <SiteLinks sites={service.sites} />
          </Fact>
        )}
        {sites
          .filter(site => site.serviceId === service.id && siteText(site) !== "")
          .map(site => (
            <Fact
              key={site.host + site.path}
              name={`${site.host}${site.path}`}
              isBad={site.problem !== ""}
            >
              {siteText(site)}
            </Fact>
          ))}
        <Fact name="Ports">{service.ports.map(portText).join(", ") || "none"}</Fact>
        <Fact name="Reserved by each task">{reservedText(service)}</Fact>
        {service.waits && <Fact name="Order">{service.waits}</Fact>}
        {service.main !== undefined && <Fact name="Runs with">{service.main}</Fact>}
        {service.changed !== undefined && (
          <Fact name="Changed">
            {duration(nowMs - service.changed.atMs)} ago <small>by {service.changed.by}</small>
          </Fact>
        )}
        {service.stack !== "" && (
          <Fact name="Stack">
            <a href={stackLink(service.stack)}>{service.stack}</a>
          </Fact>
        )}
      </dl>
      {mayWrite() && full !== null && <ServiceActions key={service.id} found={found} full={full} />}
      <Stale what="The service" answer={answer} />
      {full !== null && readService(full.Spec).schedule !== null && (
        <SchedulePane service={service} tasks={tasks} nowMs={nowMs} />
      )}
      {rollout !== null && <RolloutPane rollout={rollout} service={service} nowMs={nowMs} />}
      <section>
        <h2>Tasks</h2>
        <TaskTable tasks={sorted.filter(task => !isPast(task))} view={view} nowMs={nowMs} />
        <Past tasks={sorted.filter(isPast)} view={view} nowMs={nowMs} />
      </section>
      <HistoryPane title="History" subjects={{ of: service.name }} nowMs={nowMs} />
      {full !== null && <Settings spec={full.Spec} networkName={networkName} />}
      {full?.PreviousSpec !== undefined && (
        <Changes service={service} before={full.PreviousSpec} after={full.Spec} />
      )}
      {full !== null && (
        <LogPane
          key={path}
          path={path}
          service={service.name}
          isTerminal={readService(full.Spec).container.TTY === true}
          nameOf={taskId => slotName(tasks, taskId)}
          silentHosts={silentHostsOf(tasks, view)}
        />
      )}
      <Commands
        lines={[
          `swarmd service inspect --pretty ${service.name}`,
          `swarmd service ps --no-trunc ${service.name}`,
          `swarmd service logs --follow ${service.name}`,
        ]}
      />
    </>
  );
}

function reservedText({ reservedCpus, reservedMemoryBytes }: FeedService): string {
  const parts = [
    ...(reservedCpus > 0 ? [`${rounded(reservedCpus)} CPU`] : []),
    ...(reservedMemoryBytes > 0 ? [bytes(reservedMemoryBytes)] : []),
  ];
  return parts.join(", ") || "nothing";
}

function slotName(tasks: readonly FeedTask[], taskId: string): string {
  const slot = tasks.find(({ id }) => id === taskId)?.slot ?? 0;
  return slot > 0 ? `.${slot}` : taskId.slice(0, 6);
}

function Past({ tasks, view, nowMs }: Pick<Props, "tasks" | "view" | "nowMs">) {
  if (tasks.length === 0) return null;
  const failed = tasks.filter(task => taskPhase(task) === "failed");
  const last = failed.sort((a, b) => b.sinceMs - a.sinceMs)[0];
  return (
    <details>
      <summary>
        {tasks.length} that ended
        {last !== undefined && (
          <span class="bad">
            , {failed.length} of them failed. {duration(nowMs - last.sinceMs)} ago:{" "}
            <bdi>{failureText(last)}</bdi>
          </span>
        )}
      </summary>
      <TaskTable tasks={tasks} view={view} nowMs={nowMs} />
    </details>
  );
}

interface RolloutProps {
  readonly rollout: Rollout;
  readonly service: FeedService;
  readonly nowMs: number;
}

function RolloutPane({ rollout, service, nowMs }: RolloutProps) {
  const { isUnderWay, done, all, steps, policy } = rollout;
  const { update } = service;
  if (update === null) return null;
  const sinceMs = isUnderWay ? update.startedAtMs : update.completedAtMs || update.startedAtMs;
  return (
    <section class={update.state.includes("pause") ? "urgent card" : "card"}>
      <h2>
        {updateText(update.message) || update.state}{" "}
        <small>
          {duration(nowMs - sinceMs)}
          {isUnderWay ? "" : " ago"}
        </small>
      </h2>
      {isUnderWay && (
        <>
          <p class="progress">
            <progress max={all} value={done} aria-label="New tasks that run" /> {done} of {all} new
            tasks run
          </p>
          <ul>
            {steps.map(({ taskId, text, untilMs }) => (
              <li key={taskId}>
                {taskId === "" ? text : <a href={`#/tasks/${taskId}`}>{text}</a>}
                {untilText(untilMs, nowMs)}
              </li>
            ))}
          </ul>
        </>
      )}
      <p class="quiet">{policy}</p>
    </section>
  );
}

function untilText(untilMs: number | null, nowMs: number): string {
  if (untilMs === null) return "";
  return untilMs <= nowMs ? " now" : ` by ${time(untilMs)}, in ${duration(untilMs - nowMs)}`;
}

interface ChangesProps {
  readonly service: FeedService;
  readonly before: object;
  readonly after: object;
}

function Changes({ service, before, after }: ChangesProps) {
  // The words tell what a digest stands for.
  const changes = specChanges(before, after).filter(
    change => !/@sha\d+:/.test(`${change.before} ${change.after}`),
  );
  if (changes.length === 0 && service.lastChange === undefined) return null;
  return (
    <section>
      <h2>Changed by the last update</h2>
      <p>{service.lastChange}</p>
      <ChangeTable changes={changes} />
    </section>
  );
}
