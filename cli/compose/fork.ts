import { MS_PER_S } from "../../src/base/units.ts";
import { siteUrl } from "../../src/model/answers/edge-view.ts";
import type { ForkPlan, ForkRequest, ForkView } from "../../src/model/answers/fork-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { scoped, unscoped } from "../../src/model/state/stack-names.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { whenText } from "../format/backup-times.ts";
import { listForks } from "../releases/forks.ts";
import { localUser } from "../releases/provenance.ts";
import { type ReleaseWait, waitForRelease } from "../releases/release-wait.ts";
import { wishedTime } from "./restore.ts";

export interface ForkFlags extends WaitFlags {
  readonly allow: readonly string[];
  readonly at?: string;
  readonly dryRun?: boolean;
  readonly host?: string;
  readonly node?: string;
  readonly yes?: boolean;
}

type ForkWait = Pick<ReleaseWait, "timeout" | "quiet" | "afterwards" | "onPoll">;

const POLL_MS = 100;

/** `swarmd compose fork`. */
export async function fork(
  context: CliContext,
  production: string,
  name: string,
  flags: ForkFlags,
): Promise<void> {
  const { allow, host, node, yes = false, dryRun = false } = flags;
  const request: ForkRequest = {
    Of: production,
    // The API has no time that stands for the newest backup.
    ...(flags.at !== undefined && {
      AtMs: wishedTime(context, flags) || Math.floor(context.nowMs()),
    }),
    ...(node !== undefined && { Node: node }),
    ...(host !== undefined && { Host: host }),
    ...(allow.length > 0 && { Allow: allow }),
  };
  // A plan measures the data, so it is made only for a question.
  const asks = !yes && (allow.length > 0 || (await findFork(context, name)) !== undefined);
  const shown = asks || dryRun ? await sendFork(context, name, request, true) : null;
  if (shown !== null) context.out(planText(shown, request, context.nowMs()));
  if (dryRun) return;
  if (asks) await confirm(context, "Continue?");
  const startMs = context.nowMs();
  const plan = await sendFork(context, name, { ...request, Refreshes: yes || !!shown?.isRefresh });
  if (shown === null) context.out(planText(plan, request, context.nowMs()));
  // Before the wait, which may fail.
  if (plan.login !== undefined)
    context.out(`The login of ${plan.fork.host} is shown only now: ${plan.login}\n`);
  await awaitFork(context, name, flags);
  const tookMs = context.nowMs() - startMs;
  context.out(usageText(plan.fork, await siteUrls(context, plan.fork), tookMs));
}

async function siteUrls(context: CliContext, { host }: ForkView): Promise<readonly string[]> {
  if (host === "") return [];
  const { sites, front } = await context.client().own("GET /swarmd/v1/edge");
  return sites.filter(site => site.host === host).map(site => siteUrl(site, front));
}

/** Makes or refreshes a fork, and waits until it works. Throws with the reason if it does not. */
export async function createFork(
  context: CliContext,
  name: string,
  request: ForkRequest,
  flags: ForkWait = {},
): Promise<ForkPlan> {
  const plan = await sendFork(context, name, request);
  await awaitFork(context, name, flags);
  return plan;
}

/** Has the leader begin the fork. With `plan`, changes nothing. */
function sendFork(
  context: CliContext,
  name: string,
  body: ForkRequest,
  plan = false,
): Promise<ForkPlan> {
  const input = { params: { name }, query: { plan, user: localUser() }, body };
  return context.client().own("POST /swarmd/v1/forks/{name}", input);
}

export async function findFork(context: CliContext, name: string): Promise<ForkView | undefined> {
  return (await listForks(context)).find(other => other.name === name);
}

/** Waits until the fork has its data, and its services work. */
async function awaitFork(context: CliContext, name: string, wait: ForkWait): Promise<void> {
  const { timeout, quiet } = wait;
  const afterwards =
    wait.afterwards ?? "The cluster continues without this command. See: swarmd compose ls";
  const removal = wait.afterwards ?? `To remove it: ${composeCommand(name, "down -v")}`;
  await follow(context, { afterwards, timeout, quiet, everyMs: POLL_MS }, async progress => {
    const { state = "removing", message = "" } = (await findFork(context, name)) ?? {};
    if (state === "started") return undefined;
    if (state === "removing") throw new CliError(`the fork ${name} was removed meanwhile`);
    if (state === "failed")
      throw new CliError(`the fork ${name} has failed: ${message}\n${removal}`.trimEnd());
    const step = state === "clearing" ? "Removing the earlier copy" : "Copying the data";
    const text = message === "" ? step : `${step}: ${message}`;
    progress.tell(text);
    return new Pending(text);
  });
  await waitForRelease(context, name, 1, wait);
}

/** Removes a fork with all that it has, and waits until it is gone. */
export async function removeFork(
  context: CliContext,
  name: string,
  { timeout }: WaitFlags = {},
): Promise<void> {
  await context.client().own("DELETE /swarmd/v1/forks/{name}", { params: { name } });
  const afterwards = "The cluster continues to remove it without this command.";
  return follow(context, { afterwards, timeout, everyMs: POLL_MS }, async progress => {
    const found = await findFork(context, name);
    if (found?.state !== "removing") return undefined;
    if (found.message !== "") progress.tell(`${name}: ${found.message}`);
    return new Pending(found.message || `${name} must be removed`);
  });
}

/** The warning that precedes the question for `--allow`. */
export function allowedText({ of, allowed }: Pick<ForkView, "of" | "allowed">): string {
  return (
    `The fork may reach ${allowed.join(", ")}, with the credentials of ${of}. ` +
    "Its copied queues hold real work, which may be done twice."
  );
}

function planText(plan: ForkPlan, request: ForkRequest, nowMs: number): string {
  const { name, of, release, dataAtMs, node, bytes, host, allowed } = plan.fork;
  const data = dataAtMs === 0 ? "its present data" : `its data of ${whenText(dataAtMs, nowMs)}`;
  const kept = [
    ...(plan.keepsPassword ? [`the host name ${host} with its password`] : []),
    ...(allowed.length > 0 && request.Allow === undefined ? ["its --allow"] : []),
  ];
  const lines = [
    `${name} gets release ${release} of ${of} and ${data}: ${formatBytes(bytes)} on ${node}.`,
    ...plan.leftOut.map(
      ({ service, why }) => `  ${unscoped(of, service)} is left out, because it ${why}`,
    ),
    ...plan.notes.map(note => `  ${note}`),
    ...(plan.isRefresh ? [`This discards the data and the releases that ${name} has now.`] : []),
    ...(kept.length > 0 ? [`It keeps ${kept.join(", and ")}.`] : []),
    ...(allowed.length > 0 ? [allowedText(plan.fork)] : []),
  ];
  return `${lines.join("\n")}\n`;
}

function usageText(
  { name, of, allowed }: ForkView,
  urls: readonly string[],
  tookMs: number,
): string {
  const lines = [
    `${name} works, after ${(tookMs / MS_PER_S).toFixed(1)} s. It reaches ` +
      `${allowed.length === 0 ? "nothing outside" : `only ${allowed.join(", ")}`}, ` +
      `but links in its pages and data may still lead your browser to ${of}.`,
    ...urls.map(url => `  Its site:        ${url}`),
    `  Run a command:   ${composeCommand(name, "exec SERVICE COMMAND")}`,
    `  Reach a port:    swarmd forward ${scoped(name, "SERVICE")} 8080:PORT`,
    `  Deploy into it:  ${composeCommand(name, "up")}`,
    `  Remove it:       ${composeCommand(name, "down -v")}`,
  ];
  return `${lines.join("\n")}\n`;
}
