import { randomBytes } from "node:crypto";
import type { Clock, Timer } from "../../src/base/clock.ts";
import { isAnswering } from "../../src/model/answers/service-report.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { DeployOutcome, ReleaseView } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { parseDestination } from "../../src/model/forks/allowed.ts";
import { FORK_LEASE_MS, forkedName } from "../../src/model/forks/fork.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { rehearsalName } from "../../src/model/state/rehearsal-name.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { realClock } from "../../src/system/real.ts";
import { orNull } from "../client.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import type { WaitFlags } from "../follow.ts";
import type { Progress } from "../format/progress.ts";
import { hasAllTasks } from "../outcome/core/history.ts";
import type { Finding, Reports } from "../outcome/core/operation.ts";
import type { Outcome } from "../outcome/core/outcome.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { adviceOf, causesOf, findingText } from "../outcome/wait.ts";
import { lastLines } from "../releases/failure-log.ts";
import { tellRefusedLookups } from "../releases/forks.ts";
import { afterJobs } from "../releases/job-wait.ts";
import { tellCause, waitForRelease } from "../releases/release-wait.ts";
import { allowedText, createFork, removeFork } from "./fork.ts";
import {
  judgeSites,
  type Planned,
  renewedBy,
  runsInRelease,
  serviceGaps,
} from "./rehearse-evidence.ts";
import { StepTimes } from "./rehearse-steps.ts";

/** `swarmd compose up --rehearse`: tries a release in a temporary fork of production. */

const NAME_BYTES = 2;
/** Several renewals in a row may fail. */
const RENEWAL_MS = FORK_LEASE_MS / 5;
const REMOVAL_TIMEOUT = "1m";
const WITHOUT_REHEARSAL = "To deploy without a rehearsal, leave out --rehearse";

export interface RehearseFlags extends WaitFlags {
  readonly rehearse?: boolean;
  /** Each as HOST:PORT. */
  readonly allow?: readonly string[];
  readonly yes?: boolean;
}

/** Whether there is anything to rehearse. Throws if there is, but it cannot be done. */
export async function needsRehearsal(
  context: CliContext,
  planned: Planned,
  { allow = [], yes = false }: RehearseFlags,
): Promise<boolean> {
  const { production, deployed, outcome } = planned;
  const refuse = (why: string): never => {
    throw new CliError(`cannot rehearse: ${why}\n${WITHOUT_REHEARSAL}`);
  };
  for (const destination of allow) parseDestination(destination);
  if (outcome.directories.length > 0) refuse(`this deployment moves data into ${production}`);
  if (deployed.length === 0 && Object.values(outcome.volumes).some(Boolean))
    refuse(`${production} has data, but no services that could be copied`);
  if (deployed.length === 0 || outcome.release === 0 || !outcome.steps?.length) {
    const why =
      deployed.length === 0 ? `${production} is new, and has no data` : "no service changes";
    context.out(`There is nothing to rehearse: ${why}\n`);
    return false;
  }
  const fatal = serviceGaps(planned).filter(({ isFatal }) => isFatal);
  if (fatal.length > 0) refuse(fatal.map(({ text }) => text).join(", and "));
  if (allow.length === 0) return true;
  context.out(`${allowedText({ of: production, allowed: allow })}\n`);
  if (!yes) await confirm(context, "Continue?");
  return true;
}

/** Throws unless production may get the request. The fork is removed in any case. */
export async function rehearse(
  context: CliContext,
  planned: Planned,
  request: StackRequest,
  flags: RehearseFlags,
): Promise<void> {
  const { production } = planned;
  const fork = rehearsalName(production, randomBytes(NAME_BYTES).toString("hex"));
  const times = new StepTimes(context.nowMs);
  context.out(`Rehearsing in ${fork}, a sealed copy of ${production} and its data\n`);
  let doubts: readonly string[];
  try {
    using _renewals = keepRenewing(context, fork, realClock);
    doubts = await new Rehearsal(context, { ...planned, fork, times }, flags).run(request);
  } catch (error) {
    const verdict = context.interrupt.aborted ? "was interrupted" : "has failed";
    throw new CliError(
      `${faultText(error)}\nThe rehearsal ${verdict}, and ${production} is unchanged. ${WITHOUT_REHEARSAL}`,
    );
  } finally {
    context.out(times.text());
    await discard(context, fork);
  }
  if (!request.Services?.some(runsInRelease))
    context.out(
      "The project has no job or hook, so a migration that you start by hand was not tried\n",
    );
  const but = doubts.length === 0 ? "" : `, but ${doubts.join(", and ")}`;
  context.out(`The rehearsal has passed${but}\n`);
}

/** The leader removes the fork when the renewals end, so a killed command leaves nothing. */
export function keepRenewing(
  context: Pick<CliContext, "client" | "warn">,
  name: string,
  clock: Clock,
): Disposable {
  let timer: Timer;
  const schedule = (): void => {
    timer = clock.setTimer("renewal", RENEWAL_MS, () => {
      schedule();
      // The fork does not exist while the leader is still measuring the data.
      orNull(
        context.client().own("POST /swarmd/v1/forks/{name}/renew", { params: { name } }),
        [404],
      ).catch((error: unknown) =>
        context.warn(`warning: cannot renew ${name}: ${faultText(error)}`),
      );
    });
  };
  schedule();
  return { [Symbol.dispose]: () => timer.cancel() };
}

/** Waits for the removal, because production's release may need the room. */
async function discard(context: CliContext, fork: string): Promise<void> {
  try {
    await removeFork(context, fork, { timeout: REMOVAL_TIMEOUT });
  } catch (error) {
    const why = context.interrupt.aborted ? "" : ` (${faultText(error).split("\n", 1)[0]})`;
    context.warn(`${fork} is not removed yet${why}. The cluster removes it without this command`);
  }
}

/** A release in the fork has failed, as opposed to a request of the command. */
class ReleaseError extends CliError {}

type Subject = Planned & { readonly fork: string; readonly times: StepTimes };

class Rehearsal {
  readonly #context: CliContext;
  readonly #subject: Subject;
  readonly #allow: readonly string[];
  readonly #wait: WaitFlags & { readonly afterwards: "" };

  constructor(
    context: CliContext,
    subject: Subject,
    { allow = [], timeout, quiet }: RehearseFlags,
  ) {
    this.#context = context;
    this.#subject = subject;
    this.#allow = allow;
    this.#wait = { timeout, quiet, afterwards: "" };
  }

  /** Returns what the rehearsal leaves in doubt. */
  async run(request: StackRequest): Promise<readonly string[]> {
    const context = this.#context;
    const { production, fork, times } = this.#subject;
    const before = await reportsBefore(context, { stack: production });
    const sites = { ...this.#wait, production: before.sites ?? [] };
    // The leader judges a site by how it has answered before the release, so it must have started by then.
    if (await this.#start(before)) {
      await judgeSites(context, fork, { ...sites, isReleased: false });
      times.end("start");
    }
    const notes = await this.#release(request);
    const { count, gaps } = await judgeSites(context, fork, { ...sites, isReleased: true });
    const fatal = gaps.filter(({ isFatal }) => isFatal);
    if (fatal.length > 0) {
      for (const service of new Set(fatal.map(gap => gap.service))) await this.#showLog(service, 0);
      await tellRefusedLookups(context, fork);
      throw new CliError(fatal.map(({ text }) => text).join("\n"));
    }
    if (count > 0) times.end("sites");
    else times.drop("sites");
    const open = [...serviceGaps(this.#subject), ...gaps].map(({ text }) => text);
    return [...open.filter(text => !notes.some(note => note.startsWith(text))), ...notes];
  }

  /** Makes the fork. False if it does not work, which is acceptable only if production does not either. */
  async #start({ services, sites = [] }: Reports): Promise<boolean> {
    const context = this.#context;
    const { production, fork, times } = this.#subject;
    const request = { Of: production, IsRehearsal: true, Allow: this.#allow };
    const onPoll = (...poll: Poll): Promise<void> => {
      times.end("copy");
      times.begin("start");
      return this.#checkPoll(...poll);
    };
    times.begin("copy");
    try {
      const { notes } = await createFork(context, fork, request, { ...this.#wait, onPoll });
      for (const note of notes) context.out(`  ${note}\n`);
      return true;
    } catch (error) {
      if (!(error instanceof ReleaseError)) throw error;
      if (services.every(report => report.isJob || hasAllTasks(report)) && sites.every(isAnswering))
        throw new CliError(
          `The copy of ${production} does not start, even without the new release.`,
        );
      context.warn(`${production} is not working either, so the release is tried as its fix`);
      times.fail("start");
      return false;
    }
  }

  /** Returns the leader's warnings about sites. */
  async #release(sent: StackRequest): Promise<readonly string[]> {
    const context = this.#context;
    const { production, fork, outcome, times } = this.#subject;
    const input = { params: { name: fork }, body: requestForFork(sent, outcome) };
    const { release } = await afterJobs(context, fork, this.#wait, () =>
      context.client().own("POST /swarmd/v1/stacks/{name}/deploy", input),
    );
    if (release === 0) return ["the release changes only settings that a fork does not have"];
    context.out(`Deploying the release in ${fork}\n`);
    const titles = new Map(
      renewedBy(outcome).map(spec => [
        forkedName({ id: fork, of: production }, spec.Name),
        titleOf(production, spec),
      ]),
    );
    let polledAtMs = Number.POSITIVE_INFINITY;
    const onPoll = (...poll: Poll): Promise<void> => {
      const [{ services, state }, seen] = poll;
      // The poll before may already have seen the rollback, and taken its services for the new ones.
      if (seen?.failure) times.forgetSince(polledAtMs);
      polledAtMs = context.nowMs();
      const isDone = (finding: Finding): boolean => {
        const title = titles.get(finding.service);
        return title === undefined || times.observe(title, finding);
      };
      if (!seen?.failure && state !== "failed" && services.map(isDone).every(Boolean))
        times.begin("sites");
      return this.#checkPoll(...poll);
    };
    return waitForRelease(context, fork, release, { ...this.#wait, onPoll });
  }

  /** Shows the logs and throws as soon as a release has failed. Its rollback is of no interest. */
  async #checkPoll(...[outcome, release, progress]: Poll): Promise<void> {
    if (release === undefined || (release.failure === undefined && outcome.state !== "failed"))
      return;
    progress.erase();
    const { failure, blame, overdue, atMs } = release;
    const { fork } = this.#subject;
    if (failure ?? blame) {
      await tellCause(this.#context, fork, release);
      throw new ReleaseError(
        [`The release does not work in ${fork}.`, ...adviceOf(blame ? [blame] : [])].join("\n"),
      );
    }
    const causes = causesOf(outcome);
    const services = overdue ? [overdue.service] : causes.map(({ service }) => service);
    for (const service of services) await this.#showLog(service, atMs);
    const late = overdue && `${overdue.service} has missed its deadline`;
    throw new ReleaseError(late ?? causes.map(findingText).join("\n"));
  }

  /** The log goes with the fork, so the user cannot read it later. */
  async #showLog(service: string, atMs: number): Promise<void> {
    const lines = await lastLines(this.#context, service, { atMs });
    if (lines.length > 0) this.#context.warn(`Log of ${unscoped(this.#subject.fork, service)}:`);
    for (const line of lines) this.#context.warn(`  | ${line}`);
  }
}

type Poll = [outcome: Outcome, release: ReleaseView | undefined, progress: Progress];

/**
 * The fork must run exactly the jobs that production will run. That depends on their last results, which a
 * fork does not have.
 */
function requestForFork(sent: StackRequest, outcome: DeployOutcome): StackRequest {
  const { steps = [], finished = [] } = outcome;
  const isSkipped = (Name: string): boolean => steps.every(({ name }) => name !== Name);
  const Services = (sent.Services ?? []).filter(spec => {
    const { name } = readService(spec);
    return !(isSkipped(name) && (runsInRelease(spec) || finished.includes(name)));
  });
  const jobs = renewedBy(outcome)
    .filter(runsInRelease)
    .map(({ Name }) => Name);
  return {
    ...sent,
    Services,
    Recreate: [...new Set([...(sent.Recreate ?? []), ...jobs])],
    Rehearses: true,
  };
}

function titleOf(production: string, spec: NamedSpec): string {
  const kind =
    readService(spec).preStartOf !== null ? "hook" : runsInRelease(spec) ? "job" : "service";
  return `${kind} ${unscoped(production, spec.Name)}`;
}
