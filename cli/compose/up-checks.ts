import { hostname } from "node:os";
import { resolve } from "node:path";
import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { publicDatabasePorts } from "../../src/model/service/database-ports.ts";
import { givenName } from "../../src/model/service/options/cluster-image.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { secondWriter } from "../../src/model/service/second-writer.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { ApiNode } from "../types.ts";
import type { LostHosts } from "./core/lost-hosts.ts";
import type { Project } from "./core/project.ts";
import type { Translation } from "./core/translate.ts";

/** What `swarmd compose up` refuses or asks before it changes anything. */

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
  { volumes, host: requiredHost, directories = [] }: DeployOutcome,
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

/**
 * Refuses to replace deployed files by a path that does not exist here. A fresh clone lacks what git
 * ignores, such as `./dist`.
 */
export function refuseMissingPaths(
  { paths, request }: Translation,
  deployed: readonly ServiceSpec[],
): void {
  const wanted = (request.Services ?? []).flatMap(fileImagesOf);
  // The image of a path also contains the mount points below it. If those differ, a new image does not
  // prove that files are lost: the path may always have been missing.
  const replaced = deployed
    .flatMap(fileImagesOf)
    .filter(old =>
      wanted.some(
        ({ name, image, mountPoints }) =>
          name === old.name && image !== old.image && mountPoints === old.mountPoints,
      ),
    )
    .map(({ name }) => name);
  const lost = paths.find(
    ({ is, source }) => is === "missing" && replaced.includes(source?.name ?? ""),
  );
  if (lost === undefined) return;
  throw new CliError(
    `${lost.shown} does not exist here, so ${lost.services.join(", ")} would lose the deployed files. ` +
      "Build or copy it first. If you no longer need it, remove the mount or create it empty",
  );
}

/** The images that carry project files to a service, each with the targets of the mounts inside it. */
function fileImagesOf(
  spec: ServiceSpec,
): readonly Record<"name" | "image" | "mountPoints", string>[] {
  const { mounts } = readService(spec);
  return mounts
    .filter(({ Type }) => Type === "image")
    .map(({ Source: image = "", Target: outer }) => {
      const inner = mounts.flatMap(({ Target = "" }) =>
        Target.startsWith(`${outer}/`) ? Target.slice(outer?.length) : [],
      );
      return { name: givenName(image), image, mountPoints: inner.sort().join() };
    });
}

export function refuseVolumesInUse({ obstacles: [blocker] = [] }: DeployOutcome): void {
  if (blocker === undefined) return;
  throw new CliError(
    `${blocker}. Stop it first, for example with docker compose down, which keeps the volume.\n` +
      "To send images and files while it still runs: swarmd compose up --no-start",
  );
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

/**
 * Refuses a service that would write to the volume of an orphan: a deployed service that is not in the
 * file.
 */
export function refuseSecondWriter(
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
  orphans: readonly string[],
): void {
  const clash = secondWriter(wanted, deployed, orphans);
  if (clash === null) return;
  throw new CliError(
    `${clash}, which is not in the file. If it is the same service with a new name, add ` +
      "--remove-orphans. To run both, put both in the file",
  );
}

export function askToTakeOver(context: CliContext, name: string): Promise<void> {
  if (context.streams.stdin.isTTY === true) return confirm(context, `Take over stack ${name}?`);
  throw new CliError(
    `stack ${name} was not made by swarmd compose: check the changes, and add --take-over`,
  );
}

/** Warns of ports of databases that become public. In a terminal it also asks, if `mayAsk`. */
export async function checkDatabasePorts(
  context: CliContext,
  { wanted, deployed }: Readonly<Record<"wanted" | "deployed", readonly ServiceSpec[]>>,
  mayAsk: boolean,
): Promise<void> {
  const open = new Set(deployed.flatMap(publicDatabasePorts));
  const lines = wanted.flatMap(spec =>
    publicDatabasePorts(spec)
      .filter(port => !open.has(port))
      .map(port => `warning: ${spec.Name} would publish ${port} on every address of the hosts`),
  );
  if (lines.length === 0) return;
  for (const line of lines) context.warn(line);
  context.warn("Other services need no published port. Remove it, or put 127.0.0.1: before it");
  if (mayAsk && context.streams.stdin.isTTY === true) await confirm(context, "Publish it anyway?");
}

/** Warns if a project with data loses all its host names. In a terminal it also asks, if `mayAsk`. */
export async function checkLostHosts(
  context: CliContext,
  stack: string,
  { names, isSuspect }: LostHosts,
  mayAsk: boolean,
): Promise<void> {
  if (!isSuspect) return;
  context.warn(
    `warning: project ${stack} has data, and loses all its host names: ${names.join(", ")}`,
  );
  context.warn("If this is another site, give it its own name with -p or COMPOSE_PROJECT_NAME");
  if (mayAsk && context.streams.stdin.isTTY === true)
    await confirm(context, `Change ${stack} anyway?`);
}
