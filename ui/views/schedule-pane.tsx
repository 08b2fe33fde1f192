import { useState } from "preact/hooks";
import type { CronJob } from "../../src/model/answers/cron-job.ts";
import { duration } from "../../src/model/text/durations.ts";
import type { FeedService, FeedTask } from "../../src/state/feed/core/objects.ts";
import { callOwn, mayWrite } from "../access.ts";
import { time } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { type Change, ChangePane } from "./change-pane.tsx";
import { Fact, Stale } from "./parts.tsx";

interface Props {
  readonly service: FeedService;
  readonly tasks: readonly FeedTask[];
  readonly nowMs: number;
}

/** The schedule of a service, with its last and next run. */
export function SchedulePane({ service, tasks, nowMs }: Props) {
  // A run changes the tasks, and each of their changes may end it.
  const version = [service.updatedAtMs, ...tasks.map(({ id, state }) => id + state)].join();
  const answer = useOwnAnswer(
    "GET /swarmd/v1/cron",
    { query: { service: service.id } },
    { version },
  );
  const job = answer.last?.[0];
  const stale = <Stale what="The schedule" answer={answer} />;
  if (job === undefined) return stale;
  const { expression, timezone, last, nextMs, note } = job;
  return (
    <section class="card" aria-label="Schedule">
      {stale}
      <dl class="summary">
        <Fact name="Schedule">
          {expression} <small>{timezone}</small>
        </Fact>
        <Fact name="Last run" isBad={last?.result === "failed" || last?.failing === true}>
          {last === null
            ? "none"
            : `${last.failing ? "failing" : last.result}, ${duration(nowMs - last.startedMs)} ago`}
        </Fact>
        <Fact name="Next run">
          {nextMs === null ? "none" : `${time(nextMs)}, in ${duration(nextMs - nowMs)}`}
        </Fact>
      </dl>
      {note !== "" && <p class="quiet">{note}</p>}
      {mayWrite() && <ScheduleActions job={job} />}
    </section>
  );
}

const EFFECTS = {
  run: ["Run now", "One run starts at once. The schedule stays as it is."],
  suspend: ["Suspend the schedule", "No new runs start. A run in progress continues."],
  resume: ["Resume the schedule", "Runs start again at the next due time."],
} as const;

function ScheduleActions({ job }: { readonly job: CronJob }) {
  const [change, setChange] = useState<Change | null>(null);
  if (change !== null) return <ChangePane change={change} onClose={() => setChange(null)} />;
  const actions = ["run", job.suspended ? "resume" : "suspend"] as const;
  return (
    <div class="tools">
      {actions.map(action => {
        const [title, effect] = EFFECTS[action];
        const propose = (): void =>
          setChange({
            title,
            plan: async () => ({
              lines: [effect],
              make: () =>
                callOwn(`POST /swarmd/v1/cron/{ref}/${action}`, { params: { ref: job.id } }).then(
                  () => [],
                ),
            }),
          });
        return (
          <button key={action} type="button" onClick={propose}>
            {title}…
          </button>
        );
      })}
    </div>
  );
}
