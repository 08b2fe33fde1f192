import { text } from "node:stream/consumers";
import { errorMessage } from "../../src/base/errors.ts";
import type {
  ReleaseView,
  ServiceStanding,
  StackStatus,
} from "../../src/model/answers/stack-views.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { ApiError } from "../client.ts";
import { frames } from "../container/frames.ts";
import type { CliContext } from "../context.ts";
import { CliError, ExitCode } from "../errors.ts";
import { patiently } from "../patience.ts";
import { endOfWait } from "../service/progress.ts";
import type { ApiTask } from "../types.ts";

const POLL_MS = 200;
const SILENCE_MS = 60_000;
const LOG_LINES = 10;
const LOG_TIMEOUT_MS = 3_000;

export interface ReleaseWaitOptions {
  readonly quiet?: boolean;
  readonly timeout?: string | undefined;
}

/**
 * Shows the progress until the leader has judged a release and the services are at rest. With number 0
 * there is no new release. Throws a CliError if the release or a service has failed.
 */
export async function waitForRelease(
  context: CliContext,
  stack: string,
  number: number,
  { quiet = false, timeout }: ReleaseWaitOptions,
): Promise<void> {
  const untilMs = endOfWait(context, timeout);
  const shown = new Map<string, string>();
  const show = ({ name, state, text: what }: ServiceStanding): void => {
    const line = `${unscoped(stack, name)}: ${what}${state === "ready" ? ", ready" : ""}\n`;
    if (!quiet && shown.get(name) !== line) context.out(line);
    shown.set(name, line);
  };
  let isTold = false;
  while (!context.interrupt.aborted) {
    const status = await statusOf(context, stack, number);
    const release = number === 0 ? null : status.release;
    if (status.services.length === 0) throw new CliError(`stack ${stack} was removed`);
    if (release?.failure !== undefined && !isTold) await tellFailure(context, stack, release);
    isTold = release?.failure !== undefined;
    if (release?.state === "failed") throw new CliError(endText(stack, release, []));
    if (release?.state === "replaced") {
      throw new CliError(
        `another deployment has replaced release ${number}: swarmd stack history ${stack}`,
      );
    }
    status.services.forEach(show);
    const open = status.services.filter(({ state }) => state === "waiting");
    const failed = status.services.filter(({ state }) => state === "failed");
    if (release?.state !== "deploying" && (open.length === 0 || failed.length > 0)) {
      if (failed.length === 0 && !isTold) return;
      throw new CliError(endText(stack, release, failed));
    }
    if (context.nowMs() >= untilMs) {
      const lines = open.map(
        ({ name, text: what }) => `${name} is not ready after ${timeout}: ${what}`,
      );
      throw new CliError([...lines, continues(stack)].join("\n"));
    }
    await context.sleep(POLL_MS);
  }
  context.warn(continues(stack));
  throw new ExitCode(1);
}

/** systemd accepts connections for a daemon that is down, so a request can go without any answer. */
async function statusOf(context: CliContext, name: string, release: number): Promise<StackStatus> {
  const signal = AbortSignal.timeout(SILENCE_MS);
  const input = { params: { name }, query: { release }, signal };
  try {
    return await patiently(context, () =>
      context.client().own("GET /swarmd/v1/stacks/{name}", input),
    );
  } catch (error) {
    if (context.signal.aborted) throw error;
    const reason = signal.aborted ? "the manager does not answer" : errorMessage(error);
    throw new CliError(`${reason}\n${continues(name)}`);
  }
}

function continues(stack: string): string {
  return `The cluster continues without this command: swarmd stack history ${stack}`;
}

function endText(
  stack: string,
  release: ReleaseView | null,
  failed: readonly ServiceStanding[],
): string {
  const lines = failed.map(({ name, text: why }) => `${name} has failed: ${why}`);
  const service = release?.failure?.service ?? failed[0]?.name;
  if (release?.state === "rolled back") {
    lines.push(
      `Release ${release.number} has failed. ${stack} is back at release ${release.returnsTo}.`,
    );
  } else if (release?.state === "failed") {
    lines.push(`Release ${release.number} has failed, and its services stay as they are.`);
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
  for (const line of await lastLines(context, service)) context.warn(`  | ${line}`);
  if (release.state !== "rolled back") return;
  if (jobs.length > 0) {
    const names = jobs.map(job => unscoped(stack, job)).join(", ");
    context.warn(`These jobs had already run, and what they did stays: ${names}`);
  }
  context.warn(`Returning to release ${release.returnsTo}`);
}

/** The end of the log of the task that has failed last. None if the rollback has removed its service. */
async function lastLines(context: CliContext, service: string): Promise<readonly string[]> {
  const client = context.client();
  const signal = AbortSignal.timeout(LOG_TIMEOUT_MS);
  try {
    const filters = JSON.stringify({ service: [service] });
    const [task] = (await client.get<ApiTask[]>("/tasks", { filters }))
      .filter(({ Status }) => Status.State === "failed")
      .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
    if (task === undefined) return [];
    const query = { stdout: 1, stderr: 1, tail: LOG_LINES };
    const answer = await client.open("GET", `/tasks/${task.ID}/logs`, { query, signal });
    let log = task.Spec.ContainerSpec?.TTY === true ? await text(answer) : "";
    if (log === "")
      for await (const { data } of frames(answer)) log += Buffer.from(data).toString();
    return log.split(/\r?\n/).filter(line => line !== "");
  } catch (error) {
    // The failure of the release matters more, and the command for the logs follows.
    if (error instanceof ApiError || signal.aborted) return [];
    throw error;
  }
}
