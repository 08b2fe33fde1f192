import { text } from "node:stream/consumers";
import type { ReleaseView, ServiceProgress } from "../../src/model/answers/stack-views.ts";
import { saysNoAnswer } from "../../src/model/state/site-check.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { composeCommand, undoCommand } from "../../src/model/text/compose-commands.ts";
import { ApiError } from "../client.ts";
import { frames } from "../container/frames.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import type { ApiTask } from "../types.ts";
import { logExcerpt } from "./log-excerpt.ts";

/** Enough for a long stack trace and its message. */
const LOG_LINES = 300;
/** The host may be busy with the rollback. */
const LOG_TIMEOUT_MS = 15_000;

/**
 * Shows the progress until the leader has judged a release and the services are at rest. With number 0
 * the command has made no release, and follows the one that is open, if any. Throws a CliError if the
 * release or a service has failed. Resolves with the warnings about its sites.
 */
export function waitForRelease(
  context: CliContext,
  stack: string,
  made: number,
  { quiet, timeout }: WaitFlags,
): Promise<readonly string[]> {
  const history = `swarmd stack history ${stack}`;
  const afterwards = `The cluster continues without this command: ${history}`;
  let [number, isTold] = [made, false];
  return follow(context, { afterwards, timeout, quiet }, async progress => {
    const input = { params: { name: stack }, query: { release: number } };
    const { services, release: found } = await context
      .client()
      .own("GET /swarmd/v1/stacks/{name}", input);
    // After a rollback, each deployment makes a release. So this rollback has come since.
    if (found?.state === "deploying" || found?.state === "rolled back") number = found.number;
    const release = number === 0 ? null : found;
    if (services.length === 0) throw new CliError(`stack ${stack} was removed`);
    if (release?.failure !== undefined && !isTold) await tellFailure(context, stack, release);
    isTold = release?.failure !== undefined;
    if (release?.state === "failed") throw new CliError(endText(stack, release, []));
    if (release?.state === "replaced")
      throw new CliError(`another deployment has replaced release ${number}: ${history}`);
    for (const { name, state, text: what } of services)
      progress.tell(`${unscoped(stack, name)}: ${what}${state === "ready" ? ", ready" : ""}`, name);
    const { siteNotes = [] } = release ?? {};
    if (release?.state === "deploying") for (const note of siteNotes) progress.tell(note, "sites");
    const open = services.filter(({ state }) => state === "waiting");
    const failed = services.filter(({ state }) => state === "failed");
    if (release?.state !== "deploying" && (open.length === 0 || failed.length > 0)) {
      if (failed.length > 0 || isTold) throw new CliError(endText(stack, release, failed));
      const silent = made > 0 && release?.returnsTo ? siteNotes.filter(saysNoAnswer) : [];
      if (silent.length > 0)
        throw new CliError(
          `${stack} has started, but ${silent.join(", and ")}. See the logs of its services`,
        );
      for (const note of siteNotes) context.warn(`warning: ${note}`);
      return siteNotes;
    }
    const late = open.map(({ name, text: why }) => `${name} is not ready after ${timeout}: ${why}`);
    return new Pending(`${stack} must be ready`, [...late, ...siteNotes].join("\n") || undefined);
  });
}

function endText(
  stack: string,
  release: ReleaseView | null,
  failed: readonly ServiceProgress[],
): string {
  const lines = failed.map(({ name, text: why }) => `${name} has failed: ${why}`);
  const service = release?.failure?.service ?? failed[0]?.name;
  if (release?.state === "rolled back") {
    const place = failed.length === 0 ? "is back at" : "has not fully returned to";
    lines.push(
      `Release ${release.number} has failed. ${stack} ${place} release ${release.returnsTo}.`,
    );
    if (release.failure?.jobs?.length)
      lines.push(
        "Only the code has returned. It may not work with the data that the jobs have left.",
      );
  } else if (release?.state === "failed") {
    lines.push(`Release ${release.number} has failed, and its services stay as they are.`);
  }
  if (release?.hasDataOf !== undefined && release.dataAtMs === undefined && release.failure) {
    const { hasDataOf, savedAtMs, otherCode } = release;
    // COMPAT(0.5): its leader does not name the time.
    const command = savedAtMs
      ? undoCommand(stack, hasDataOf, savedAtMs)
      : composeCommand(stack, `rollback --data ${hasDataOf}`);
    lines.push(`If it has changed the data, take that back too: ${command}`);
    if (otherCode) lines.push(`That keeps what ${otherCode} did to the data earlier.`);
  }
  return [...lines, `See the logs: swarmd logs ${service}`].join("\n");
}

async function tellFailure(
  context: CliContext,
  stack: string,
  release: ReleaseView,
): Promise<void> {
  const { service = "", reason = "", jobs = [] } = release.failure ?? {};
  context.warn(`${unscoped(stack, service)} has failed: ${reason}`);
  for (const line of await lastLines(context, service, release)) context.warn(`  | ${line}`);
  if (release.state !== "rolled back") return;
  if (jobs.length > 0) {
    const names = jobs.map(job => unscoped(stack, job)).join(", ");
    context.warn(`These jobs had already run, and what they did stays: ${names}`);
  }
  context.warn(`Returning to release ${release.returnsTo}`);
}

/**
 * The task whose log explains the failure. One that is unhealthy or exits with 0 has not failed, and the
 * newest may be of the rollback. Earlier tasks count only if the release has made none.
 */
export function taskToBlame<T extends Pick<ApiTask, "CreatedAt" | "Status">>(
  tasks: readonly T[],
  releasedAtMs: number,
): T | undefined {
  const all = [...tasks].sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  const own = all.filter(({ CreatedAt }) => Date.parse(CreatedAt) >= releasedAtMs);
  const isFaulty = ({ Status }: T): boolean =>
    Status.State === "failed" || Status.Health !== undefined;
  return (
    (own.length > 0 ? own : all).findLast(isFaulty) ??
    own[0] ??
    all.findLast(({ Status }) => Status.State === "running")
  );
}

/** The errors and the end of that task's log. None if the rollback has removed its service. */
async function lastLines(
  context: CliContext,
  service: string,
  { atMs }: ReleaseView,
): Promise<readonly string[]> {
  const client = context.client();
  const signal = AbortSignal.timeout(LOG_TIMEOUT_MS);
  try {
    const filters = JSON.stringify({ service: [service] });
    const task = taskToBlame(await client.get<ApiTask[]>("/tasks", { filters }), atMs);
    if (task === undefined) return [];
    const query = { stdout: 1, stderr: 1, tail: LOG_LINES };
    const answer = await client.open("GET", `/tasks/${task.ID}/logs`, { query, signal });
    let log = task.Spec.ContainerSpec?.TTY === true ? await text(answer) : "";
    if (log === "")
      for await (const { data } of frames(answer)) log += Buffer.from(data).toString();
    // Each check of a site logs the same error again.
    return logExcerpt(
      log.split(/\r?\n/).filter((line, i, all) => line !== "" && line !== all[i - 1]),
    );
  } catch (error) {
    if (!(error instanceof ApiError || signal.aborted)) throw error;
    // The failure of the release matters more, and the command for the logs follows.
    if (signal.aborted) context.warn("Its host has not sent the log in time.");
    return [];
  }
}
