import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { formatPorts } from "../format/columns.ts";
import { type ReleaseWaitOptions, waitForRelease } from "../stack/release-wait.ts";
import { ofStack } from "../stack/removal.ts";
import type { ApiService } from "../types.ts";
import { planText } from "./core/plan-text.ts";
import type { Translation } from "./core/translate.ts";
import { openProject, type ProjectFlags, statusOf } from "./open.ts";
import { type PrepareFlags, prepare, withAuth } from "./prepare.ts";
import { printProject } from "./read.ts";

export interface UpFlags extends PrepareFlags, ReleaseWaitOptions {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
  readonly removeOrphans?: boolean;
  readonly takeOver?: boolean;
}

/** `swarmd compose up`. */
export async function up(
  context: CliContext,
  projectFlags: ProjectFlags,
  services: readonly string[],
  flags: UpFlags,
): Promise<void> {
  const project = await openProject(context, projectFlags, services);
  const { name } = project;
  if (Object.keys(project.file.services).length === 0) {
    throw new CliError(`project ${name} has no service without a profile: add --profile`);
  }
  const { specs } = await statusOf(context, name);
  const { planned, lines, send } = await prepare(context, project, specs, flags);
  const inFile = new Set([...planned.serviceNames.values(), ...planned.inactive]);
  const orphans = specs.map(({ Name = "" }) => Name).filter(one => !inFile.has(one));
  const Remove = flags.removeOrphans === true ? orphans : [];
  const deploy = async ({ request }: Translation, query: DeployQuery): Promise<DeployOutcome> => {
    const body = await withAuth(context, { ...request, Remove });
    return context
      .client()
      .own("POST /swarmd/v1/stacks/{name}/deploy", { params: { name }, query, body });
  };
  await checkNetworks(context, planned.externalNetworks);
  const outcome = await deploy(planned, { plan: true });
  const staying = orphans.filter(one => !Remove.includes(one));
  context.out(
    planText({ project, translation: planned, sources: lines, outcome, orphans: staying }),
  );
  refuseLocalData(planned, outcome);
  if (flags.dryRun === true) return;
  if (outcome.takesOver && flags.takeOver !== true) await askToTakeOver(context, name);
  const sent = await send();
  context.interrupt.throwIfAborted();
  const { release } = await deploy(sent, { takeOver: outcome.takesOver });
  if (release > 0) context.out(`Deploying release ${release}\n`);
  if (flags.detach === true) return;
  await waitForRelease(context, name, release, flags);
  await printAddresses(context, name);
}

interface DeployQuery {
  readonly plan?: boolean;
  readonly takeOver?: boolean;
}

/** A network that docker compose has used on one host is not one of the cluster. */
async function checkNetworks(context: CliContext, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const networks = await context.client().get<{ Name: string; Scope: string }[]>("/networks");
  const missing = names.find(
    name => !networks.some(({ Name, Scope }) => Name === name && Scope === "swarm"),
  );
  if (missing === undefined) return;
  throw new CliError(
    `network ${missing} is declared as external, but the cluster does not have it: ` +
      `swarmd network create ${missing}`,
  );
}

/** This machine may be the server on which docker compose has run the project so far. */
function refuseLocalData({ localData }: Translation, { volumes }: DeployOutcome): void {
  const fresh = localData.filter(({ volume }) => volumes[volume] === "");
  if (fresh.length === 0) return;
  const lines = fresh.flatMap(({ shown, volume, why }) => [
    `${shown} is not sent, because ${why}. To bring this data, stop what uses it, and run:`,
    `  tar -C ${shown} -c . | swarmd volume import HOST/${volume}`,
  ]);
  const paths = fresh.map(({ shown }) => JSON.stringify(shown)).join(", ");
  throw new CliError(
    [...lines, `To start without it, add to the file: x-swarmd: {data: [${paths}]}`].join("\n"),
  );
}

function askToTakeOver(context: CliContext, name: string): Promise<void> {
  if (context.streams.stdin.isTTY === true) return confirm(context, `Take over stack ${name}?`);
  throw new CliError(
    `stack ${name} was not made by swarmd compose: check the changes, and add --take-over`,
  );
}

async function printAddresses(context: CliContext, stack: string): Promise<void> {
  const client = context.client();
  const services = await client.get<ApiService[]>("/services", { filters: ofStack(stack) });
  const hasSites = services.some(({ Spec }) => readService(Spec).hostRoutes.length > 0);
  const { sites = [] } = hasSites ? await client.own("GET /swarmd/v1/edge") : {};
  const lines = services.flatMap(({ ID, Spec, Endpoint }) => {
    const own = sites.filter(({ serviceId }) => serviceId === ID);
    const urls = own.map(({ host, path, problem, isInMaintenance }) => {
      const note = problem || (isInMaintenance ? "in maintenance" : "");
      return `https://${host}${path}${note && ` (${note})`}`;
    });
    const places = [...urls, formatPorts(Endpoint?.Ports ?? [], Spec.Labels)].filter(Boolean);
    return places.map(place => `  ${unscoped(stack, Spec.Name ?? "")}: ${place}\n`);
  });
  context.out(`${stack} is running${lines.length === 0 ? "" : ":"}\n${lines.sort().join("")}`);
}

/** `swarmd compose config`. */
export async function config(
  context: CliContext,
  projectFlags: ProjectFlags,
  flags: { readonly quiet?: boolean; readonly services?: boolean },
): Promise<void> {
  const project = await openProject(context, projectFlags);
  if (flags.quiet === true) return;
  const names = Object.keys(project.file.services).map(name => `${name}\n`);
  context.out(flags.services === true ? names.join("") : printProject(project));
}
