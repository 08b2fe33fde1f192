import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { activeScale, followsLoadText } from "../../src/model/service/replicas.ts";
import { againIfOutdated, changeEach } from "../changes.ts";
import { type ApiClient, orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { registryAuth } from "../stack/requests/registry-auth.ts";
import type { ApiService } from "../types.ts";
import { containerOf, type Draft, taskOf } from "./fields.ts";
import { type Flags, isSet, textOf } from "./flags.ts";
import { applyLists, createWords, remainingHostPorts, updateWords } from "./lists.ts";
import { parseCommand, parseCount } from "./parse.ts";
import { type WaitOptions, waitForServices } from "./progress.ts";
import { applyMode, applyScalars, setReplicas } from "./spec.ts";

interface Written {
  readonly ID?: string;
  readonly Warnings?: readonly string[] | null;
}

export function servicePath(ref: string): string {
  return `/services/${encodeURIComponent(ref)}`;
}

function printWarnings(context: CliContext, answer: Written | undefined): void {
  for (const warning of answer?.Warnings ?? []) context.warn(warning);
}

/** If only the manager that is asked has the image, all nodes get it from there. */
const OWN_IMAGE = { ownImage: "true" } as const;

/** Makes a spec from the arguments of `service create`. */
export async function newService(
  context: CliContext,
  image: string,
  args: readonly string[],
  flags: Flags,
): Promise<Draft> {
  const draft: Draft = {};
  const name = textOf(flags, "name");
  if (name !== undefined) draft.Name = name;
  containerOf(draft).Image = image;
  if (args.length > 0) containerOf(draft).Args = [...args];
  applyMode(draft, flags);
  applyScalars(draft, flags);
  await applyLists(context.client(), draft, flags, createWords(context, flags));
  return draft;
}

type RequestHeaders = Readonly<Record<string, string>>;

/** With `--with-registry-auth`, the nodes get the user's credentials for the service's image. */
async function credentialsFor(
  context: CliContext,
  spec: ServiceSpec,
  flags: Flags,
): Promise<RequestHeaders> {
  if (!isSet(flags, "with-registry-auth")) return {};
  const image = spec.TaskTemplate?.ContainerSpec?.Image ?? "";
  const deps = { environment: process.env, warn: (line: string) => context.warn(line) };
  return { "X-Registry-Auth": await registryAuth(image, deps) };
}

/** Null with `--detach`, which excludes `--timeout`. */
function waitOf(flags: Flags): WaitOptions | null {
  const timeout = textOf(flags, "timeout");
  if (!isSet(flags, "detach")) return { quiet: isSet(flags, "quiet"), timeout };
  if (timeout === undefined) return null;
  throw new CliError("--timeout has no effect with --detach: remove one of them", EXIT_USAGE);
}

/** Like `waitOf`, for a change of existing services. Call it before that change. */
async function waitOfChange(
  context: CliContext,
  services: readonly string[],
  flags: Flags,
): Promise<WaitOptions | null> {
  const wait = waitOf(flags);
  if (wait === null) return null;
  // A user may name a service by the beginning of its id. The change itself reports a wrong name.
  const found = await Promise.all(
    services.map(ref => orNull(context.client().get<ApiService>(servicePath(ref)), [400, 404])),
  );
  const before = await reportsBefore(context, {
    services: found.flatMap(service => service?.ID ?? []),
  });
  const commands = services.map(ref => `swarmd service rollback ${ref}`).join("; ");
  return { ...wait, before, wayBack: `The change is applied. To undo it: ${commands}` };
}

/** Creates the service, and prints the daemon's warnings. */
export async function sendNew(
  context: CliContext,
  spec: ServiceSpec,
  flags: Flags,
): Promise<Written> {
  const headers = await credentialsFor(context, spec, flags);
  const request = { body: spec, headers, query: OWN_IMAGE };
  const answer = await context.client().call<Written>("POST", "/services/create", request);
  printWarnings(context, answer);
  return answer;
}

export async function create(
  context: CliContext,
  image: string,
  args: readonly string[],
  flags: Flags,
): Promise<void> {
  const wait = waitOf(flags);
  const answer = await sendNew(context, await newService(context, image, args, flags), flags);
  context.out(`${answer.ID ?? ""}\n`);
  if (wait !== null && answer.ID !== undefined) await waitForServices(context, [answer.ID], wait);
}

/** Reads, edits and writes a service. `edit` returns the headers of the request. */
export function change(
  client: ApiClient,
  ref: string,
  edit: (draft: Draft) => Promise<RequestHeaders> | RequestHeaders,
  query: Readonly<Record<string, string>> = {},
): Promise<{ readonly service: ApiService; readonly answer: Written | undefined }> {
  return againIfOutdated(async () => {
    const service = await client.get<ApiService>(servicePath(ref), { insertDefaults: false });
    const draft = structuredClone(service.Spec) as Draft;
    const headers = await edit(draft);
    const answer = await client.call<Written | undefined>(
      "POST",
      `/services/${service.ID}/update`,
      { body: draft, headers, query: { version: service.Version.Index, ...query } },
    );
    return { service, answer };
  });
}

/** Changes a spec according to the flags of `service update`. */
export async function editService(client: ApiClient, draft: Draft, flags: Flags): Promise<void> {
  applyScalars(draft, flags);
  await applyLists(client, draft, flags, updateWords(flags));
  const image = textOf(flags, "image");
  if (image !== undefined) containerOf(draft).Image = image;
  const args = textOf(flags, "args");
  if (args !== undefined) containerOf(draft).Args = parseCommand("args", args);
  const replicas = textOf(flags, "replicas");
  if (replicas !== undefined) setReplicas(draft, parseCount("replicas", replicas));
  const concurrent = textOf(flags, "max-concurrent");
  if (concurrent !== undefined) {
    const job = draft.Mode?.ReplicatedJob;
    if (job === undefined) {
      throw new CliError("max-concurrent can only be used with replicated-job mode", EXIT_USAGE);
    }
    job.MaxConcurrent = parseCount("max-concurrent", concurrent);
  }
  if (isSet(flags, "force")) taskOf(draft).ForceUpdate = (taskOf(draft).ForceUpdate ?? 0) + 1;
}

const ROLLBACK_COMPANIONS = new Set(["rollback", "detach", "quiet", "timeout"]);

/** Commander sets the flags `--no-…` to true if they are not given. */
const TRUE_WITHOUT_FLAG = new Set(["healthcheck", "resolveImage"]);

function refuseOthersWithRollback(flags: Flags): void {
  const others = Object.entries(flags).filter(
    ([name, value]) =>
      !ROLLBACK_COMPANIONS.has(name) &&
      value !== undefined &&
      !(value === true && TRUE_WITHOUT_FLAG.has(name)) &&
      !(Array.isArray(value) && value.length === 0),
  );
  if (others.length > 0) {
    throw new CliError("other flags may not be combined with --rollback", EXIT_USAGE);
  }
}

export async function update(context: CliContext, ref: string, flags: Flags): Promise<void> {
  if (isSet(flags, "rollback")) {
    refuseOthersWithRollback(flags);
    return rollback(context, ref, flags);
  }
  const client = context.client();
  const wait = await waitOfChange(context, [ref], flags);
  let hints: readonly string[] = [];
  const edit = async (draft: Draft): Promise<RequestHeaders> => {
    await editService(client, draft, flags);
    hints = remainingHostPorts(draft, flags);
    return credentialsFor(context, draft, flags);
  };
  const { service, answer } = await change(client, ref, edit, {
    registryAuthFrom: "spec",
    ...(textOf(flags, "image") !== undefined && OWN_IMAGE),
  });
  printWarnings(context, answer);
  for (const hint of hints) context.warn(hint);
  context.out(`${ref}\n`);
  if (wait !== null) await waitForServices(context, [service.ID], wait);
}

export async function rollback(context: CliContext, ref: string, flags: Flags): Promise<void> {
  const wait = await waitOfChange(context, [ref], flags);
  const { service, answer } = await change(context.client(), ref, () => ({}), {
    rollback: "previous",
    mustChange: "true",
  });
  printWarnings(context, answer);
  context.out(`${ref}\n`);
  if (wait !== null) await waitForServices(context, [service.ID], { ...wait, isRollback: true });
}

/** Reads `web=3`. */
export function parseScale(word: string): [ref: string, count: number] {
  const [, ref, count] = /^(.+)=(\d+)$/.exec(word) ?? [];
  if (ref !== undefined && count !== undefined) return [ref, parseCount("replicas", count)];
  const usage = "use SERVICE=REPLICAS, where REPLICAS is a non-negative integer";
  throw new CliError(`invalid scale specifier "${word}": ${usage}`, EXIT_USAGE);
}

export async function scale(
  context: CliContext,
  words: readonly string[],
  flags: Flags,
): Promise<void> {
  // For a service that is named twice, the last word counts.
  const wanted = new Map(words.map(parseScale));
  const wait = await waitOfChange(context, [...wanted.keys()], flags);
  const scaled: string[] = [];
  const earlier: string[] = [];
  await changeEach(context, [...wanted.keys()], async ref => {
    const count = wanted.get(ref) ?? 0;
    const { service, answer } = await change(context.client(), ref, draft => {
      checkScalable({ ...draft }, count);
      setReplicas(draft, count);
      return {};
    });
    printWarnings(context, answer);
    context.out(`${ref} scaled to ${count}\n`);
    scaled.push(service.ID);
    earlier.push(`${ref}=${readService(service.Spec).replicas}`);
  });
  const wayBack = `The services are scaled. To undo it: swarmd service scale ${earlier.join(" ")}`;
  if (wait !== null) await waitForServices(context, scaled, { ...wait, wayBack });
}

/** The daemon only warns, because a deployment may have any number. */
export function checkScalable(spec: ServiceSpec, count: number): void {
  const { name, replicas } = readService(spec);
  if (count === 0 || count === replicas || activeScale(spec) === null) return;
  throw new CliError(followsLoadText(name));
}

export async function remove(context: CliContext, refs: readonly string[]): Promise<void> {
  await changeEach(context, refs, async ref => {
    await context.client().call("DELETE", servicePath(ref));
    context.out(`${ref}\n`);
  });
}
