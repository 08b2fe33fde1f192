import { hostname } from "node:os";
import { resolve } from "node:path";
import type { DeployOutcome, ReleaseView } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { ApiNode } from "../types.ts";
import type { Project } from "./core/project.ts";
import type { Translation } from "./core/translate.ts";
import { statusOf } from "./open.ts";

/** What `swarmd compose up` needs before it can deploy. */

/** Refuses an external network that the cluster lacks. A local network of the same name does not count. */
export async function checkNetworks(context: CliContext, names: readonly string[]): Promise<void> {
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

/**
 * The `swarmd volume import` commands for data in local directories whose volumes would start empty. Such
 * data exists if docker compose has run the project on this machine.
 */
export async function importAdvice(
  context: CliContext,
  { directory }: Project,
  { localData }: Translation,
  { volumes, host: requiredHost, directories }: DeployOutcome,
): Promise<readonly string[]> {
  const unimported = localData.filter(
    ({ volume }) => volumes[volume] === "" && !directories.some(other => other.volume === volume),
  );
  if (unimported.length === 0) return [];
  const host =
    requiredHost ||
    directories[0]?.host ||
    Object.values(volumes).find(Boolean) ||
    (await hostForData(context));
  const lines = unimported.flatMap(({ shown, volume, why }) => {
    const path = directory === process.cwd() ? shown : resolve(directory, shown);
    return [
      `${shown} is not sent, because ${why}. To bring this data, stop what uses it, and run:`,
      `  swarmd volume import ${host}/${volume} ${shellWord(path)}`,
    ];
  });
  const paths = unimported.map(({ shown }) => JSON.stringify(shown)).join(", ");
  const alternative = `To start without it, add to the file: x-swarmd: {data: [${paths}]}`;
  return [...lines, alternative];
}

/** The host for an import: this machine if it is a node, because then the data need not travel. */
async function hostForData(context: CliContext): Promise<string> {
  const names = (await context.client().get<ApiNode[]>("/nodes"))
    .filter(({ Status, Spec }) => Status.State === "ready" && Spec.Availability === "active")
    .map(({ ID, Description }) => Description?.Hostname ?? ID);
  const [first] = names.sort();
  if (first === undefined) throw new CliError("no host is ready for the data: swarmd node ls");
  return names.includes(hostname()) ? hostname() : first;
}

/** `--no-deps` may leave out a dependency, but not the service whose network another one shares. */
export function refuseMissingMain(
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
): void {
  for (const { name, main } of wanted.map(readService)) {
    if (main !== null && ![...wanted, ...deployed].some(({ Name }) => Name === main))
      throw new CliError(
        `${name} needs the network of ${main}, which is not deployed: leave out --no-deps`,
      );
  }
}

/** A rehearsal says nothing about a project that has got another release or a rollback since `last`. */
export async function refuseOtherRelease(
  context: CliContext,
  name: string,
  last: ReleaseView | null,
): Promise<void> {
  const { release } = await statusOf(context, name);
  if (release?.number === last?.number && release?.returnsTo === last?.returnsTo) return;
  throw new CliError(
    `${name} has got another release meanwhile, so this command has deployed nothing. Run it again, ` +
      `or see: swarmd stack history ${name}`,
  );
}
