import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import { readService, type ServiceSettings } from "../../src/model/service/read-service.ts";
import type { Provenance } from "../../src/model/state/release-rows.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { NO_REPORTS } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { patiently } from "../patience.ts";
import { afterJobs, type JobWaitFlags, waitForJobs } from "../releases/job-wait.ts";
import { provenanceOf } from "../releases/provenance.ts";
import { waitForRelease } from "../releases/release-wait.ts";
import { parseScale } from "../service/write.ts";
import { printAddresses } from "./addresses.ts";
import { afterBackup, warnOfLostBackup } from "./backup.ts";
import { checkedInputs } from "./core/inputs.ts";
import { lostHosts } from "./core/lost-hosts.ts";
import { projectPlanText, unchangedText } from "./core/plan-text.ts";
import type { Project } from "./core/project.ts";
import { isGlobal, servicesOf, withServices } from "./core/services.ts";
import { fullName } from "./core/translate.ts";
import { fetchImages } from "./fetch-images.ts";
import { tasksWithWarnings } from "./hosts.ts";
import { recreate } from "./lifecycle.ts";
import { copyDirectories, refuseReplacement } from "./move-in.ts";
import { openProject, type ProjectFlags, sharesWithOriginal, specNamed, statusOf } from "./open.ts";
import { type PrepareFlags, prepare, withAuth } from "./prepare.ts";
import {
  askToTakeOver,
  checkDatabasePorts,
  checkLostHosts,
  checkNetworks,
  importLines,
  refuseSecondWriter,
} from "./up-checks.ts";

export interface UpFlags extends PrepareFlags, JobWaitFlags {
  /** False with `--no-deps`. */
  readonly deps?: boolean;
  /** False with `--no-start`. */
  readonly start?: boolean;
  /** False with `--no-backup`. */
  readonly backup?: boolean;
  readonly yes?: boolean;
  readonly detach?: boolean;
  /** Wins over `detach`, as with docker compose. */
  readonly wait?: boolean;
  readonly dryRun?: boolean;
  readonly removeOrphans?: boolean;
  readonly takeOver?: boolean;
  readonly forceRecreate?: boolean;
  /** Such as `web=3`. */
  readonly scale?: readonly string[];
  /** Gets 0 as soon as the project's name is known, and then the number of the release. */
  readonly onRelease?: (name: string, release: number) => Promise<void>;
}

/** `swarmd compose up`. */
export async function up(
  context: CliContext,
  projectFlags: ProjectFlags,
  services: readonly string[],
  flags: UpFlags,
): Promise<void> {
  const opened = withScales(await openProject(context, projectFlags, services), flags.scale ?? []);
  const isAlone = flags.deps === false && services.length > 0;
  const project = isAlone ? { ...opened, selected: new Set(services) } : opened;
  const { name } = project;
  await flags.onRelease?.(name, 0);
  if (Object.keys(project.file.services).length === 0) {
    throw new CliError(`project ${name} has no service without a profile: add --profile`);
  }
  const { specs } = await statusOf(context, name);
  const absent = [...opened.selected].filter(
    one => !project.selected.has(one) && specNamed(name, specs, one) === undefined,
  );
  if (absent.length > 0) {
    throw new CliError(
      `${services.join(", ")} would wait for ${absent.join(", ")}: leave out --no-deps`,
    );
  }
  if (specs.length > 0)
    await tasksWithWarnings(
      context,
      name,
      specs.map(({ Name }) => Name),
    );
  // Before the builds, during which the user may go on working.
  const provenance = provenanceOf(project.directory);
  const { planned, lines, send } = await prepare(context, project, specs, flags);
  const inFile = new Set([...planned.serviceNames.values(), ...planned.inactive]);
  const orphans = specs.map(({ Name = "" }) => Name).filter(one => !inFile.has(one));
  const Remove = flags.removeOrphans === true ? orphans : [];
  const deploy = async (request: StackRequest, query: DeployQuery): Promise<DeployOutcome> => {
    const body = await withAuth(context, { ...request, Remove, Known: [...inFile, ...orphans] });
    return context
      .client()
      .own("POST /swarmd/v1/stacks/{name}/deploy", { params: { name }, query, body });
  };
  await checkNetworks(context, planned.externalNetworks);
  const outcome = await patiently(context, () => deploy(planned.request, { plan: true }));
  const wanted = planned.request.Services ?? [];
  const Inputs = checkedInputs(project, outcome.inputs, { wanted, deployed: specs });
  const { directories = [] } = outcome;
  const shares = await sharesWithOriginal(context, projectFlags, project);
  const staying = orphans.filter(one => !Remove.includes(one));
  const lost = lostHosts(specs, wanted, Remove);
  const plan = { project, translation: planned, sources: lines, outcome, shares, orphans: staying };
  const isSame =
    outcome.objects.length + outcome.changes.length + (outcome.obstacles?.length ?? 0) === 0;
  context.out(
    isSame && flags.dryRun !== true
      ? unchangedText(plan)
      : projectPlanText({ ...plan, lostHosts: lost.names }),
  );
  const imports = await importLines(context, project, planned, outcome);
  if (flags.start === false && flags.dryRun !== true) {
    await fetchImages(context, (await send()).request.Services ?? [], flags);
    await copyDirectories(context, directories, { ...flags, isLast: false });
    const done = "The managers have the images and files. To start the services: swarmd compose up";
    return context.out(`${[...imports, done].join("\n")}\n`);
  }
  if (imports.length > 0) throw new CliError(imports.join("\n"));
  const mayAsk = flags.dryRun !== true && flags.yes !== true;
  const [obstacle] = flags.dryRun === true ? [] : (outcome.obstacles ?? []);
  if (obstacle !== undefined) {
    throw new CliError(
      `${obstacle}. Stop it first, for example with docker compose down, which keeps the volume.\n` +
        "To send images and files while it still runs: swarmd compose up --no-start",
    );
  }
  refuseSecondWriter(wanted, specs, staying);
  await checkLostHosts(context, name, lost, mayAsk);
  await checkDatabasePorts(context, { wanted, deployed: specs }, mayAsk);
  if (flags.dryRun === true) return;
  if (outcome.takesOver && flags.takeOver !== true) await askToTakeOver(context, name);
  if (flags.takeOver !== true) refuseReplacement(outcome);
  await copyDirectories(context, directories, { ...flags, isLast: true });
  // What a volume holds decides how it is mounted.
  const final =
    directories.length === 0
      ? { send }
      : await prepare(context, project, specs, { ...flags, quiet: true });
  const sent = { ...(await final.send()).request, Inputs };
  // The credentials of a CI job may end with it.
  const running = new Set(specs.map(spec => readService(spec).image));
  const isNew = ({ image, isClusterImage }: ServiceSettings): boolean =>
    !isClusterImage && image.includes("@") && !running.has(image);
  await fetchImages(
    context,
    wanted.filter(spec => isNew(readService(spec))),
    flags,
  );
  context.interrupt.throwIfAborted();
  const query = {
    takeOver: outcome.takesOver,
    interruptJobs: flags.interruptJobs === true,
    ...provenance,
  };
  let moment = 0;
  const withBackup = async (): Promise<DeployOutcome> => {
    await waitForJobs(context, name, flags);
    return afterBackup(
      context,
      name,
      { ...flags, isNeeded: outcome.needsBackup === true },
      backup => {
        moment = backup;
        return deploy(sent, { ...query, backup });
      },
    );
  };
  const needsBackup = (outcome.needsBackup || outcome.wantsBackup) && flags.backup !== false;
  // The leader asks the sites of a release, but a restart is none.
  const before = flags.forceRecreate ? await reportsBefore(context, { stack: name }) : NO_REPORTS;
  const { release } = await afterJobs(
    context,
    name,
    flags,
    needsBackup ? withBackup : () => deploy(sent, query),
  );
  await flags.onRelease?.(name, release);
  if (release > 0) context.out(`Deploying release ${release}\n`);
  if (flags.forceRecreate === true) {
    const isNamed = services.length > 0;
    const names = (isNamed ? services : [...project.selected]).map(one => fullName(project, one));
    const chosen = specs.filter(({ Name }) => names.includes(Name));
    await recreate(context, { stack: name, chosen, isNamed }, flags);
  }
  if (flags.detach === true && flags.wait !== true) return;
  const wayBack = `Its services are restarted. For earlier versions: swarmd stack history ${name}`;
  const wait = { ...flags, before, wayBack };
  const siteNotes = await waitForRelease(context, name, release, wait).finally(async () => {
    if (moment > 0 && release > 0 && !context.interrupt.aborted)
      await warnOfLostBackup(
        context,
        name,
        { release, moment },
        one => outcome.volumes[one] === "",
      );
  });
  await printAddresses(context, name, flags, siteNotes);
}

/** As if the file had these numbers, so that the same checks apply. */
function withScales(project: Project, words: readonly string[]): Project {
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
  readonly backup?: number;
  readonly takeOver?: boolean;
  readonly interruptJobs?: boolean;
}
