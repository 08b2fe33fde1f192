import type { CronJob } from "../src/model/answers/cron-job.ts";
import { readService } from "../src/model/service/read-service.ts";
import { type ApiClient, orNull } from "./client.ts";
import { ago, humanDuration } from "./format/human.ts";
import type { ApiService } from "./types.ts";

/** Returns the schedule of the service with its last and next run, or null if it has none. */
export async function cronJobOf(client: ApiClient, service: ApiService): Promise<CronJob | null> {
  if (readService(service.Spec).schedule === null) return null;
  const query = { service: service.ID };
  // The service may have been removed meanwhile.
  const jobs = await orNull(client.own("GET /swarmd/v1/cron", { query }));
  return jobs?.[0] ?? null;
}

/** Returns a text such as `2 hours ago`, or an empty one if the service never ran. */
export function lastText({ last }: CronJob, nowMs: number): string {
  return last === null ? "" : ago(nowMs, new Date(last.startedMs).toISOString());
}

/** Returns `complete`, `failed`, `running` or `failing`, or an empty text if the service never ran. */
export function resultText({ last }: CronJob): string {
  return last?.failing === true ? "failing" : (last?.result ?? "");
}

/** Returns a text such as `in 5 hours`, or an empty one if there is no next run. */
export function nextText(nextMs: number | null, nowMs: number): string {
  return nextMs === null ? "" : `in ${humanDuration(Math.max(0, nextMs - nowMs)).toLowerCase()}`;
}

/** Describes the last run, the next run and the reason in one line. */
export function cronText(job: CronJob, nowMs: number): string {
  const { last, nextMs, note } = job;
  const ran = last === null ? "no run yet" : `last run ${lastText(job, nowMs)}, ${resultText(job)}`;
  const next = nextMs === null ? "no next run" : `next run ${nextText(nextMs, nowMs)}`;
  return [`${ran}; ${next}`, ...(note === "" ? [] : [note])].join("; ");
}
