import type { Harm } from "../../src/model/answers/harm.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { DeployOutcome, ReleaseView } from "../../src/model/answers/stack-views.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { inputsToRecord } from "../../src/model/harms/inputs.ts";
import { lostHosts } from "../../src/model/harms/lost-hosts.ts";
import { specsOf } from "../../src/model/harms/specs.ts";
import { harmsOfCheckout } from "../../src/model/harms/table.ts";
import { withForceUpdateOf } from "../../src/model/service/edit-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { isRestartable, withoutCompanions } from "../../src/model/service/restartable.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { showsStop, stopped } from "../../src/model/service/stopped-spec.ts";
import type { Provenance, ReleaseFiles } from "../../src/model/state/release-rows.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { realClock } from "../../src/system/real.ts";
import { belongsTo } from "../compose-file/core/project/hooks.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { withHeartbeat } from "../format/heartbeat.ts";
import { NO_REPORTS, type Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { patiently } from "../patience.ts";
import { afterJobs, waitForJobs } from "../releases/job-wait.ts";
import { provenanceOf } from "../releases/provenance.ts";
import { firstPoll, waitForRelease } from "../releases/release-wait.ts";
import { parseScale } from "../service/write.ts";
import type { ApiNode } from "../types.ts";
import { printAddresses, readServices, warnOfRunningSteps } from "./addresses.ts";
import { afterBackup, prepareBackup, warnOfLostBackup } from "./backup.ts";
import { serviceWarnings } from "./core/ignored.ts";
import { adviceOf, planText, skippedJobsText } from "./core/plan-text.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { isGlobal, servicesOf, withServices } from "./core/services.ts";
import type { Shares } from "./core/shares.ts";
import { type Reorder, withReorders } from "./core/update-order.ts";
import { withheldText } from "./core/withheld-files.ts";
import { directoryEditLines } from "./directory-edits.ts";
import { fetchImages, spreadSentImages, withNewRegistryImage } from "./fetch-images.ts";
import { giveGrace, type StopFlags } from "./grace.ts";
import { type ConsentFlags, compareFiles, consentTo, refuseHarms } from "./harms.ts";
import { readProjectAhead, tasksWithWarnings } from "./hosts.ts";
import { recreate, untilStopped } from "./lifecycle.ts";
import { copyDirectories, stopWriters } from "./move-in.ts";
import { openProject, type ProjectFlags, statusOf } from "./open.ts";
import { sharesWithOriginal } from "./original.ts";
import { type PreparedProject, type PrepareFlags, prepare, withAuth } from "./prepare.ts";
import { needsRehearsal, type RehearseFlags, rehearse } from "./rehearse.ts";
import { readPaths } from "./remember.ts";
import { noteReset, resetVolumes } from "./reset.ts";
import { removesOrphans, shortNames } from "./selection.ts";
import { unkeptVolumes } from "./unkept-volumes.ts";
import { checkNetworks, importAdvice, refuseMissingMain, refuseOtherRelease } from "./up-checks.ts";

const SENDING = "the images and files must be sent";

export interface UpFlags extends PrepareFlags, StopFlags, ConsentFlags, RehearseFlags {
  /** False with `--no-deps`. */
  readonly deps?: boolean;
  /** False with `--no-start`. */
  readonly start?: boolean;
  /** False with `--no-backup`. */
  readonly backup?: boolean;
  readonly detach?: boolean;
  /** Wins over `detach`, as with docker compose. */
  readonly wait?: boolean;
  readonly removeOrphans?: boolean;
  readonly forceRecreate?: boolean;
  /** For `create`: the services that get new containers are deployed as stopped ones. */
  readonly onlyCreates?: boolean;
  /** For `--no-recreate`: deploys only these of the selected services. */
  readonly only?: readonly string[];
  /** Such as `web=3`. */
  readonly scale?: readonly string[];
  /** Gets 0 as soon as the project's name is known, and then the number of the release. */
  readonly onRelease?: (name: string, release: number) => Promise<void>;
}

/** A project whose images are built and whose files are packed. */
interface Draft extends PreparedProject {
  readonly project: Project;
  /** The services that the user has named. */
  readonly named: readonly string[];
  readonly deployed: readonly NamedSpec[];
  /** The newest release when the command began. */
  readonly lastRelease: ReleaseView | null;
  /** The full names of the services in the file, and of those that go. */
  readonly known: readonly string[];
  /** The deployed services that are not in the file: those that stay, and those that go. */
  readonly orphans: readonly string[];
  readonly removed: readonly string[];
  readonly shares: Shares | null;
  readonly provenance: Provenance;
  /** What the release records. */
  readonly files: ReleaseFiles;
  /** What `--dry-run` reports only after its plan. */
  readonly harms: readonly Harm[];
  /** The full names of the services that `create` leaves stopped. */
  readonly held?: readonly string[];
  /** Those of `planned.reorders` that take effect, because their services get new tasks. */
  readonly reorders?: ReadonlyMap<string, Reorder>;
}

/** A draft that the leader would accept. */
interface Plan extends Draft {
  readonly outcome: DeployOutcome;
  /** The parts of the request that follow from the plan. */
  readonly record: Pick<StackRequest, "Files" | "Inputs" | "Consents" | "Advice" | "Recreate">;
  readonly isOneHost: boolean;
  /** How to bring the data that is not sent. */
  readonly imports: readonly string[];
}

interface Deployment {
  /** 0: nothing has changed. */
  readonly release: number;
  /** The moment of the backup before it. 0: there is none. */
  readonly moment: number;
  readonly before: Reports;
}

/** `swarmd compose up`. No service changes before `deploy`. */
export async function up(
  given: CliContext,
  projectFlags: ProjectFlags,
  services: readonly string[],
  flags: UpFlags,
): Promise<void> {
  const phases = async (context: CliContext): Promise<void> => {
    const draft = await prepareDraft(context, projectFlags, services, flags);
    const plan = await check(
      context,
      flags.onlyCreates ? await unstarted(context, draft, flags) : draft,
      flags,
    );
    const planned = { ...plan, production: plan.project.name };
    const rehearses = flags.rehearse === true && (await needsRehearsal(context, planned, flags));
    if (flags.dryRun === true && !rehearses) return;
    if (flags.start === false) return sendAhead(context, plan, flags);
    const request = await send(context, plan, flags);
    if (rehearses) await rehearse(context, planned, await bodyOf(context, plan, request), flags);
    if (flags.dryRun === true) return;
    const deployment = await deploy(context, plan, request, flags);
    await (flags.onlyCreates
      ? untilCreated(context, plan, flags)
      : wait(context, plan, deployment, flags));
  };
  await (given.stdoutIsTty || flags.quiet
    ? phases(given)
    : withHeartbeat(given, realClock, phases));
}

async function prepareDraft(
  context: CliContext,
  projectFlags: ProjectFlags,
  named: readonly string[],
  flags: UpFlags,
): Promise<Draft> {
  context.waitsFor?.("the images must be built or looked up");
  const opened = withScales(await openProject(context, projectFlags, named), flags.scale ?? []);
  const isNamed = (service: string): boolean => named.some(name => belongsTo(service, name));
  const isAlone = flags.deps === false && named.length > 0;
  const only = flags.only ?? [...opened.selected].filter(service => !isAlone || isNamed(service));
  const project = { ...opened, selected: new Set(only) };
  const { name } = project;
  await flags.onRelease?.(name, 0);
  if (Object.keys(project.file.services).length === 0) {
    throw new CliError(`project ${name} has no service without a profile: add --profile`);
  }
  readProjectAhead(context, name, () => [readPaths(context, name)]);
  const { specs: deployed, files: recorded, release: lastRelease } = await statusOf(context, name);
  const { harms, files } = compareFiles(project, projectFlags, recorded);
  if (flags.dryRun !== true) refuseHarms(harms);
  const names = deployed.map(({ Name }) => Name);
  if (names.length > 0) await tasksWithWarnings(context, name, names);
  // Before the builds, during which the user may go on working.
  const provenance = provenanceOf(project.directory);
  const prepared = await prepare(context, project, deployed, flags);
  const { serviceNames, inactive } = prepared.planned;
  const inFile = new Set([...serviceNames.values(), ...inactive]);
  const others = names.filter(other => !inFile.has(other));
  const [orphans, removed] = removesOrphans(project, flags.removeOrphans)
    ? [[], others]
    : [others, []];
  const known = [...inFile, ...removed];
  const shares = await sharesWithOriginal(context, projectFlags, project);
  const record = { provenance, files, harms, lastRelease };
  return { ...prepared, ...record, project, named, deployed, known, orphans, removed, shares };
}

/** As with docker compose, `create` leaves a running service alone unless it needs new containers. */
async function unstarted(context: CliContext, draft: Draft, flags: UpFlags): Promise<Draft> {
  const { outcome } = await askLeader(context, { ...draft, held: [] }, flags);
  const renewed = (outcome.steps ?? []).flatMap(({ name, before, after }) =>
    after && (before === null || showsStop(before) || !sameTasks(before, after)) ? name : [],
  );
  const forced = flags.forceRecreate ? recreatedBy(draft).map(({ Name }) => Name) : [];
  return { ...draft, held: [...renewed, ...forced] };
}

/** A companion stops with its main service. No dependent restarts, because nothing starts. */
function withHeld(request: StackRequest, held: readonly string[]): StackRequest {
  const Services = (request.Services ?? []).map(spec =>
    held.includes(spec.Name ?? "") && readService(spec).main === null ? stopped(spec) : spec,
  );
  return { ...request, Services, RestartsWith: {}, OnlyCreates: true };
}

async function untilCreated(context: CliContext, plan: Plan, flags: UpFlags): Promise<void> {
  const { name } = plan.project;
  const { specs } = await statusOf(context, name);
  const idle = specs.filter(spec => plan.held?.includes(spec.Name) && showsStop(spec));
  if (idle.length === 0) return;
  await untilStopped(
    context,
    name,
    idle.map(({ Name }) => Name),
    flags,
  );
  const start = composeCommand(name, "start");
  context.out(`Created ${shortNames(name, idle).join(", ")}. To start them: ${start}\n`);
}

/** Prints the leader's plan, and refuses or asks if it could do harm. */
async function check(context: CliContext, draft: Draft, flags: UpFlags): Promise<Plan> {
  const { project, planned, deployed, withheld, files } = draft;
  const { dryRun = false } = flags;
  const wanted = planned.request.Services ?? [];
  context.waitsFor?.("the leader must check the project");
  refuseMissingMain(wanted, deployed);
  // A fork gets its own networks in place of external ones.
  if (deployed.every(spec => readService(spec).forkOf === null))
    await checkNetworks(context, planned.externalNetworks);
  const { outcome, Recreate, reorders } = await askLeader(context, draft, flags);
  const specs = specsOf(deployed, wanted, draft.removed);
  const isOneHost = (await context.client().get<ApiNode[]>("/nodes")).length === 1;
  const shown = { translation: planned, sources: draft.lines, lostHosts: lostHosts(specs) };
  const reset = await resetVolumes(project.name, planned.paths);
  const facts = { ...draft, ...shown, outcome, isOneHost, reset };
  context.out(planText(facts, dryRun));
  if (flags.forceRecreate !== true) context.out(skippedJobsText(facts));
  for (const line of serviceWarnings(project)) context.warn(`warning: ${line}`);
  const imports = await importAdvice(context, project, planned, outcome);
  const record = {
    Files: { Compose: files.compose, Env: files.env, Directory: files.directory },
    Inputs: inputsToRecord(project, outcome.inputs),
    Advice: adviceOf(facts),
    Recreate,
  };
  const plan = { ...draft, outcome, isOneHost, imports, record, reorders };
  if (flags.start === false && !dryRun) return plan;
  const { name: stack } = project;
  const replaced = deployed.filter(({ Name }) => wanted.some(spec => spec.Name === Name));
  const mounting = { stack, specs: wanted, directory: project.directory };
  const onHosts = await directoryEditLines(context, mounting, outcome.directoryEdits);
  const ofCheckout = harmsOfCheckout({
    ...specs,
    reading: project,
    plan: outcome,
    missingPaths: planned.paths
      .filter(({ is }) => is === "missing")
      .map(({ shown, services, source }) => ({ shown, services, image: source?.name ?? "" })),
    withheldEdits: [
      ...onHosts,
      ...(withheld.length > 0 ? [withheldText(withheld, { stack, specs: deployed })] : []),
    ],
    unsentData: imports,
    anonymousData: await unkeptVolumes(context, stack, replaced, outcome.directories),
  });
  // The move from docker compose begins with a dry run, whose plan lists the containers that still run.
  const ofLeader = (outcome.harms ?? []).filter(({ kind }) => !dryRun || kind !== "volume-in-use");
  context.waitsFor?.(null);
  const Consents = await consentTo(context, [...draft.harms, ...ofCheckout, ...ofLeader], flags);
  return { ...plan, record: { ...record, Consents } };
}

/** A release includes the restarts of `--force-recreate`, because later ones would hit its new replicas. */
async function askLeader(
  context: CliContext,
  draft: Draft,
  { forceRecreate = false, onlyCreates = false }: UpFlags,
): Promise<
  Required<Pick<Plan, "outcome" | "reorders">> & { readonly Recreate: readonly string[] }
> {
  const ask = (asked: Draft, Recreate: readonly string[]): Promise<DeployOutcome> =>
    patiently(context, () =>
      submit(context, asked, { ...draft.planned.request, Recreate }, { plan: true, specs: true }),
    );
  const outcome = await ask(draft, []);
  const isReplaced = (service: string): boolean =>
    (outcome.steps ?? []).some(
      ({ name, before, after }) =>
        name === service && before && after && !sameTasks(before, withForceUpdateOf(after, before)),
    );
  const reorders = new Map([...draft.planned.reorders].filter(([name]) => isReplaced(name)));
  // A service that the deployment starts must not first start in its old container.
  const starts = ({ Name }: NamedSpec): boolean =>
    (outcome.steps ?? []).some(({ name }) => name === Name);
  const Recreate = (forceRecreate ? recreatedBy(draft) : [])
    .filter(spec => outcome.release > 0 || starts(spec) || onlyCreates)
    .map(({ Name }) => Name);
  if (Recreate.length + reorders.size === 0) return { outcome, Recreate, reorders };
  return { outcome: await ask({ ...draft, reorders }, Recreate), Recreate, reorders };
}

/** `--no-start`. */
async function sendAhead(context: CliContext, plan: Plan, flags: UpFlags): Promise<void> {
  context.waitsFor?.(SENDING);
  await fetchImages(context, (await plan.send()).request.Services ?? [], flags);
  await copyDirectories(context, plan.outcome.directories, { ...flags, isLast: false });
  const done = "The managers have the images and files. To start the services: swarmd compose up";
  context.out(`${[...plan.imports, done].join("\n")}\n`);
}

/** Gives the cluster the data, images and files. Returns the request that refers to them. */
async function send(context: CliContext, plan: Plan, flags: UpFlags): Promise<StackRequest> {
  context.waitsFor?.(SENDING);
  const { project, deployed, outcome } = plan;
  const { directories } = outcome;
  await stopWriters(context, { stack: project.name, deployed }, directories, flags);
  await copyDirectories(context, directories, { ...flags, isLast: true });
  // What a volume holds decides how it is mounted.
  const final =
    directories.length === 0
      ? plan
      : await prepare(context, project, deployed, { ...flags, quiet: true });
  // Until its rehearsal has passed, a release leaves no trace in production.
  if (outcome.canPrepareBackup && flags.backup !== false && flags.rehearse !== true)
    await prepareBackup(context, project.name);
  const { request } = await final.send();
  if (!plan.isOneHost) await spreadSentImages(context, request.Services ?? [], deployed);
  // The credentials of a CI job may end with it.
  await fetchImages(context, withNewRegistryImage(request.Services ?? [], deployed), flags);
  return { ...request, ...plan.record };
}

/** The deployed services to which `--force-recreate` applies. */
function recreatedBy({ project, named, deployed }: Draft): readonly NamedSpec[] {
  const names = (named.length > 0 ? named : [...project.selected]).map(service =>
    fullName(project, service),
  );
  const chosen = deployed.filter(({ Name }) => names.includes(Name));
  return withoutCompanions(chosen).filter(spec => isRestartable(spec, true));
}

/** Waits for running jobs, backs up the data, and makes the release. */
async function deploy(
  context: CliContext,
  plan: Plan,
  request: StackRequest,
  flags: UpFlags,
): Promise<Deployment> {
  context.interrupt.throwIfAborted();
  context.waitsFor?.("the leader must accept the release");
  const { name } = plan.project;
  const takeOver = flags.takeOver === true;
  const { needsBackup = false, wantsBackup = false } = plan.outcome;
  const query = { takeOver, interruptJobs: flags.interruptJobs === true, ...plan.provenance };
  // The leader asks the sites of a release, but a restart is not a release.
  const before = flags.forceRecreate ? await reportsBefore(context, { stack: name }) : NO_REPORTS;
  const changed = (plan.outcome.steps ?? []).flatMap(step => (step.before ? step.name : []));
  const submitAfter = async (backup: number): Promise<Omit<Deployment, "before">> => {
    if (flags.rehearse === true) await refuseOtherRelease(context, name, plan.lastRelease);
    await giveGrace(context, name, changed, flags);
    const asked = backup === 0 ? query : { ...query, backup };
    return { ...(await submit(context, plan, request, asked)), moment: backup };
  };
  const { release, moment } = await afterJobs(context, name, flags, async () => {
    if (flags.backup === false || !(needsBackup || wantsBackup)) return submitAfter(0);
    await waitForJobs(context, name, flags);
    return afterBackup(context, name, { ...flags, isNeeded: needsBackup }, submitAfter);
  });
  await flags.onRelease?.(name, release);
  await noteReset(context, name, false);
  if (release > 0) context.out(`Deploying release ${release}\n`);
  if (flags.forceRecreate && !flags.onlyCreates)
    await recreate(context, name, recreatedBy(plan), flags);
  return { release, moment, before };
}

/** Waits until the project works, or with `-d` until its new containers have started. */
async function wait(
  context: CliContext,
  { project, outcome }: Plan,
  { release, moment, before }: Deployment,
  flags: UpFlags,
): Promise<void> {
  const { name } = project;
  const onlyStarts = flags.detach === true && flags.wait !== true;
  const history = `swarmd stack history ${name}`;
  const wayBack = `Its services are restarted. For earlier versions: ${history}`;
  // Without a release, the leader asks no site. So the command asks, and warns of those that fail.
  const asksSites = release === 0 && !onlyStarts;
  const known = asksSites ? { sites: [], ...before } : before;
  const options = { ...flags, before: known, wayBack, onlyStarts };
  const isNew = (volume: string): boolean => outcome.volumes[volume] === "";
  // Without a change, the first answers nearly always end the wait.
  if (release === 0 && outcome.changes.length === 0)
    context
      .client()
      .readAhead(() => [...firstPoll(context, name, asksSites), readServices(context, name)]);
  const siteNotes = await waitForRelease(context, name, release, options).finally(async () => {
    if (moment > 0 && release > 0 && !context.interrupt.aborted)
      await warnOfLostBackup(context, name, { release, moment }, isNew);
  });
  if (!onlyStarts) {
    await printAddresses(context, name, flags, siteNotes);
    await warnOfRunningSteps(context, project);
  } else if (release > 0) context.out(`${name} has started. For the result, see: ${history}\n`);
}

async function submit(
  context: CliContext,
  draft: Draft,
  request: StackRequest,
  query: DeployQuery,
): Promise<DeployOutcome> {
  const input = {
    params: { name: draft.project.name },
    query,
    body: await bodyOf(context, draft, request),
  };
  return context.client().own("POST /swarmd/v1/stacks/{name}/deploy", input);
}

function bodyOf(
  context: CliContext,
  { removed, known, held, reorders = new Map() }: Draft,
  request: StackRequest,
): Promise<StackRequest> {
  const ordered = withReorders(request, reorders);
  const wanted = held === undefined ? ordered : withHeld(ordered, held);
  return withAuth(context, { ...wanted, Remove: removed, Known: known });
}

/** As if the file had these numbers, so that the same checks apply. */
export function withScales(project: Project, words: readonly string[]): Project {
  const counts = new Map(words.map(parseScale));
  const known = new Map(servicesOf(project.file));
  for (const name of counts.keys()) {
    const service = known.get(name);
    if (service === undefined)
      throw new CliError(
        `no such service: ${name}. ${project.name} has ${[...known.keys()].join(", ")}`,
      );
    if (isGlobal(service)) throw new CliError(`${name} is global, and cannot be scaled`);
  }
  const file = withServices(project.file, (service, name) => {
    const replicas = counts.get(name);
    return replicas === undefined
      ? service
      : { ...service, deploy: { ...service.deploy, replicas } };
  });
  return counts.size === 0 ? project : { ...project, file };
}

interface DeployQuery extends Provenance {
  readonly plan?: boolean;
  readonly specs?: boolean;
  readonly backup?: number;
  readonly takeOver?: boolean;
  readonly interruptJobs?: boolean;
}
