import { MS_PER_S, NS_PER_MS } from "../../src/base/units.ts";
import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import { isTerminal, saysNoImage } from "../../src/model/state/task-state.ts";
import {
  laterFailureOf,
  saysUpdatePaused,
  saysWaiting,
  updateText,
} from "../../src/model/state/update-text.ts";
import { type ApiClient, filtersQuery, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { cronJobOf, cronText } from "../cron-jobs.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { type Progress, progressLines, progressOf, type Snapshot } from "./progress-lines.ts";
import { verdictsOf } from "./verdicts.ts";

const DEFAULT_MONITOR_NS = 5e9;

/** Follows a service until it has its wanted tasks and has kept them for the monitor period. */
export class ServiceWatch {
  /** The service's name, or its id before the first poll. */
  name: string;
  /** A headline, and a line for each task unless they are too many. */
  lines: readonly string[] = [];
  problems: readonly string[] = [];
  /** The last line of the report. Empty while the service has not converged. */
  verdict = "";
  /** Why the service will not converge, and what to do. Empty while it may. */
  failure = "";
  readonly #context: CliContext;
  readonly #id: string;
  readonly #wantsRollback: boolean;
  /** Null after a refusal, which is not repeated: each would be a line of the audit log. */
  #verdicts: readonly NamedVerdict[] | null = [];
  #convergedSinceMs: number | null = null;

  /** `wantsRollback`: the user requested a rollback, so a completed one is not a failure. */
  constructor(context: CliContext, id: string, wantsRollback: boolean) {
    this.#context = context;
    this.#id = id;
    this.#wantsRollback = wantsRollback;
    this.name = id;
  }

  get isOver(): boolean {
    return this.verdict !== "" || this.failure !== "";
  }

  async poll(): Promise<void> {
    if (this.isOver) return;
    const client = this.#context.client();
    // Asked first, so that the tasks are at least as far as the verdict.
    this.#verdicts &&= await verdictsOf(client, this.#id);
    const [{ state = "", reason = "" } = {}] = this.#verdicts ?? [];
    const snapshot = await read(client, this.#id);
    if (snapshot === null) {
      this.failure = `service ${this.name} was removed`;
      return;
    }
    const { service } = snapshot;
    this.name = service.Spec.Name;
    const cronJob = await cronJobOf(client, service);
    if (cronJob !== null) {
      this.verdict = cronText(cronJob, this.#context.nowMs());
      return;
    }
    const progress = progressOf(snapshot);
    // Like Docker's client, it outwaits a crash loop: what the service needs may still come.
    const isLooping = state === "looping";
    this.problems = isLooping ? [...progress.problems, reason] : progress.problems;
    this.failure = failureOf(service, progress, this.#wantsRollback);
    if (this.failure !== "") return;
    const isConverged = !isLooping && (progress.isConverged || state === "done");
    this.#verify(service, { ...progress, isConverged });
  }

  #verify({ Spec }: ApiService, progress: Progress): void {
    this.lines = progressLines(progress);
    if (!progress.isConverged) {
      this.#convergedSinceMs = null;
      return;
    }
    // The tasks of a new global job may not exist yet. Without any, it is watched for a while.
    if (progress.isJob && progress.done > 0) {
      this.verdict = "job complete";
      return;
    }
    const nowMs = this.#context.nowMs();
    this.#convergedSinceMs ??= nowMs;
    const monitorMs = (Spec.UpdateConfig?.Monitor ?? DEFAULT_MONITOR_NS) / NS_PER_MS;
    const leftMs = this.#convergedSinceMs + monitorMs - nowMs;
    if (leftMs <= 0) {
      this.verdict = `verify: Service ${this.#id} converged`;
      return;
    }
    const seconds = Math.ceil(leftMs / MS_PER_S);
    const wait = `verify: Waiting ${seconds} seconds to verify that tasks are stable...`;
    this.lines = [...this.lines, wait];
  }
}

/** Null if the service does not exist. */
async function read(client: ApiClient, serviceId: string): Promise<Snapshot | null> {
  const tasksWith = (filter: string): Promise<ApiTask[]> =>
    client.get("/tasks", { filters: filtersQuery([`service=${serviceId}`, filter]) });
  const service = await orNull(
    client.get<ApiService>(`/services/${serviceId}`, { insertDefaults: false }),
  );
  if (service === null) return null;
  const [tasks, nodes] = await Promise.all([
    tasksWith("_up-to-date=true"),
    client.get<ApiNode[]>("/nodes"),
  ]);
  const isHeld = tasks.some(({ DesiredState }) => DesiredState === "ready");
  const stopped = isHeld ? await tasksWith("desired-state=shutdown") : [];
  const outgoing = stopped.filter(({ Status }) => !isTerminal(Status.State));
  return { service, tasks, outgoing, nodes };
}

/** Returns the reason if the service will not reach the wanted state by itself; else nothing. */
function failureOf(
  { Spec: { Name: name = "" }, UpdateStatus, PreviousSpec }: ApiService,
  { isJob }: Progress,
  wantsRollback: boolean,
): string {
  const state = UpdateStatus?.State ?? "";
  const message = UpdateStatus?.Reason ?? updateText(UpdateStatus?.Message ?? "");
  // Without its image, the replica has printed nothing.
  const hasRun = !saysNoImage(message);
  const logs = hasRun ? [`See its logs: swarmd logs ${name}`] : [];
  const told = (text: string, ...steps: string[]): string => [text, ...logs, ...steps].join("\n");
  const reason = laterFailureOf(message);
  if (reason !== null) return told(`${name} has failed: ${reason}`);
  const isRolledBack = state === "rollback_completed" && !wantsRollback;
  if (isRolledBack || state === "rollback_paused") return told(`${name}: ${message}`);
  if (state !== "paused") return "";
  // The daemon also says so if no update runs, for Docker's clients.
  if (saysWaiting(message)) return `${name} ${message}`;
  const text = saysUpdatePaused(message) ? `${name}: ${message}` : `${name} has failed: ${message}`;
  if (isJob) return told(text, `Run it again: swarmd service update --force ${name}`);
  if (PreviousSpec === undefined) return told(text);
  return told(text, `Return to the previous version: swarmd service rollback ${name}`);
}
