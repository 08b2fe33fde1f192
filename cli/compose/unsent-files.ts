import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { filesOf } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/translate.ts";
import { openOutline, type ProjectFlags } from "./open.ts";
import { prepare } from "./prepare.ts";
import { type Deployed, servicesInFile } from "./selection.ts";

/** With docker compose, a restart applies an edited file. Here only `up` sends it, so `restart` says so. */

const REMEDY = "A restart keeps the deployed files and secrets. To send yours: swarmd compose up";

interface UsedObject {
  readonly kind: "secret" | "config";
  readonly name: string | undefined;
  readonly id: string | undefined;
}

function objectsOf(spec: ServiceSpec | undefined): readonly UsedObject[] {
  const { Secrets = [], Configs = [] } = readService(spec).container;
  return [
    ...Secrets.map(
      (one): UsedObject => ({ kind: "secret", name: one.SecretName, id: one.SecretID }),
    ),
    ...Configs.map(
      (one): UsedObject => ({ kind: "config", name: one.ConfigName, id: one.ConfigID }),
    ),
  ];
}

function hasFiles(spec: ServiceSpec): boolean {
  return objectsOf(spec).length > 0 || readService(spec).mounts.some(one => filesOf(one) !== null);
}

/** A comparison that fails is only a warning, because the restart does not depend on it. */
export async function warnOfUnsentFiles(
  context: CliContext,
  flags: ProjectFlags,
  { project, all, chosen }: Deployed,
): Promise<void> {
  const users = chosen.filter(hasFiles).map(({ Name }) => Name);
  if (users.length === 0) return;
  if (project === null) return context.warn(REMEDY);
  const names = servicesInFile(project).filter(name => users.includes(fullName(project, name)));
  try {
    const isActive = names.every(name => project.selected.has(name));
    const active = isActive ? project : await openOutline(context, flags, names);
    const lines = await differences(context, { ...active, selected: new Set(names) }, all);
    if (lines.length > 0) context.warn([...lines, REMEDY].join("\n"));
  } catch (error) {
    if (context.interrupt.aborted) throw error;
    context.warn(
      `warning: cannot compare your files with the deployed ones: ${faultText(error)}\n${REMEDY}`,
    );
  }
}

async function differences(
  context: CliContext,
  project: Project,
  deployed: readonly NamedSpec[],
): Promise<readonly string[]> {
  const { request } = (await prepare(context, project, deployed, { skipsImages: true })).planned;
  const changed = await changedObjects(context, project.name, request);
  const lines: string[] = [];
  for (const wanted of request.Services ?? []) {
    const present = deployed.find(({ Name }) => Name === wanted.Name);
    const sent = readService(present).mounts.map(filesOf);
    const parts = readService(wanted)
      .mounts.filter(mount => filesOf(mount) !== null && !sent.includes(filesOf(mount)))
      .map(({ Target }) => Target);
    for (const { kind, name } of objectsOf(wanted)) {
      // A deployment of other services may have made a version that this one does not have yet.
      const hasNewest = async (): Promise<boolean> => {
        const { ID } = await context.client().get<{ readonly ID: string }>(`/${kind}s/${name}`);
        return objectsOf(present).some(({ id }) => id === ID);
      };
      const what = `${kind} ${name}`;
      if (changed.includes(what) || !(await hasNewest())) parts.push(what);
    }
    const service = unscoped(project.name, wanted.Name ?? "");
    if (parts.length > 0)
      lines.push(`warning: ${service} does not have your version of ${parts.join(", ")}`);
  }
  return lines;
}

/** Only the leader can compare the content of a secret. */
async function changedObjects(
  context: CliContext,
  name: string,
  { Secrets = [], Configs = [] }: StackRequest,
): Promise<readonly string[]> {
  if (Secrets.length + Configs.length === 0) return [];
  const input = { params: { name }, query: { plan: true }, body: { Secrets, Configs } };
  return (await context.client().own("POST /swarmd/v1/stacks/{name}/deploy", input)).objects;
}
