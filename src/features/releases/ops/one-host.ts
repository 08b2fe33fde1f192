import { isIn } from "../../../base/lookups.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { askAll, askNode } from "../../../model/node/ask.ts";
import { withConstraint } from "../../../model/service/edit-spec.ts";
import { HOST_KEY } from "../../../model/service/host-tie.ts";
import { readService } from "../../../model/service/read-service.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import { takesTasks } from "../../../scheduler/core/filters.ts";
import { keptVolumesOf } from "./data-places.ts";

/**
 * Ties services to one host if they use a host path, the host's network or its Engine. The client lists
 * them in `OnOneHost`, and each gets a constraint on the host's name. The host is, in this order: the host
 * that the services are already tied to, the home of their volumes, or the host that has data in their
 * paths. So a project returns to its host after `compose down` too.
 */

export interface OneHost {
  /** Empty if no service is tied to a host. */
  readonly host: string;
  /** The host paths that are missing there, and that the deployment creates. */
  readonly newPaths: readonly string[];
}

export function onHost(spec: NamedSpec, host: string): NamedSpec {
  return withConstraint(spec, `${HOST_KEY}==${host}`);
}

/** The sources of the bind mounts. With `onlyWritable`, read-only mounts are left out. */
function boundPaths(specs: readonly NamedSpec[], { onlyWritable = false } = {}): readonly string[] {
  return specs
    .flatMap(spec => readService(spec).mounts)
    .filter(({ Type, ReadOnly }) => Type === "bind" && !(onlyWritable && ReadOnly))
    .map(({ Source = "" }) => Source);
}

/**
 * Chooses the host for the services that need one. `volumes` has the host of each persistent volume.
 *
 * - Services that are tied to a host stay there while it meets their constraints, or while they wait for it
 *   after its removal. Only newly mounted paths are then looked up.
 * - Otherwise they go to the host of their volumes. Volumes on several hosts are refused.
 * - Without such volumes, the data in their host paths decides.
 */
export async function chooseHost(
  ctx: OperationContext,
  { Services, OnOneHost = [], HostPaths = [] }: NamedRequest,
  volumes: Readonly<Record<string, string>>,
): Promise<OneHost> {
  const { view } = ctx;
  const specs = Services.filter(spec => OnOneHost.includes(spec.Name));
  if (specs.length === 0) return { host: "", newPaths: [] };
  const names = specs.map(spec => spec.Name).join(", ");
  // The specs that are deployed now, whereas `specs` are those of the request.
  const present = OnOneHost.flatMap(name => view.serviceByName(name)?.spec ?? []);
  const fits = (node: Node): boolean =>
    specs.every(spec => readService(spec).placement.meets(node));
  const nodes = view.table("nodes").unordered().filter(fits);
  const bound = boundPaths(specs);
  const wasBound = boundPaths(present);
  // Only admins may mount paths of hosts, and learn which exist.
  const paths = isLimited(ctx.person) ? [] : HostPaths.filter(path => isIn(bound, path));
  const earlier = earlierHost(present);
  const nodesWithThatName = view.nodesByHostname(earlier ?? "");
  const keepsHost =
    earlier !== undefined &&
    (nodesWithThatName.length > 0
      ? nodesWithThatName.every(fits)
      : awaitsRemoved(earlier, specs, present));
  const homes = new Set(specs.flatMap(keptVolumesOf).flatMap(name => volumes[name] || []));
  if (!keepsHost && homes.size > 1) {
    refusePlainly(
      `${names} must run on one host, but their volumes are on ${[...homes].join(" and ")}. ` +
        "Bring them together first: swarmd volume move",
    );
  }
  const [home] = homes;
  const neededHost = keepsHost ? earlier : home;
  const choices = nodes.filter(node => neededHost === undefined || hostnameOf(node) === neededHost);
  const asked = keepsHost ? paths.filter(path => !isIn(wasBound, path)) : paths;
  if (keepsHost && asked.length === 0) return { host: earlier, newPaths: [] };
  const leavesHost = earlier !== undefined && !keepsHost;
  const onlyOtherHostsFit = choices.length === 0 && nodes.length > 0;
  if (leavesHost && onlyOtherHostsFit) {
    refusePlainly(
      `${names} cannot leave ${neededHost} without their volumes. First untie each service that has one: ` +
        `swarmd service update --constraint-rm ${HOST_KEY}==${earlier} SERVICE. Then: swarmd volume move`,
    );
  }
  if (choices.length === 0)
    refusePlainly(`${names} must run on one host, but none meets all their needs`);
  return byPaths(ctx, choices, asked, boundPaths(specs, { onlyWritable: true }));
}

/**
 * Whether the services keep waiting for a removed host, which may join again with the data. Only the
 * host's name is known. So they stop waiting if the file has a constraint that excludes this name, or a
 * new constraint on anything else, which cannot be checked.
 */
function awaitsRemoved(
  host: string,
  specs: readonly NamedSpec[],
  present: readonly NamedSpec[],
): boolean {
  const constraintsOf = (spec: NamedSpec) => readService(spec).placement.constraints ?? [];
  const deployed = new Set(
    present.flatMap(constraintsOf).map(constraint => JSON.stringify(constraint)),
  );
  return specs
    .flatMap(constraintsOf)
    .every(constraint =>
      constraint.key.toLowerCase() === HOST_KEY
        ? (constraint.value.toLowerCase() === host.toLowerCase()) === (constraint.operator === "==")
        : deployed.has(JSON.stringify(constraint)),
    );
}

/** Warns that the data in host paths is not moved. */
export function pathNotes(
  { view }: OperationContext,
  { OnOneHost = [] }: NamedRequest,
  { host, newPaths }: OneHost,
): readonly string[] {
  const present = OnOneHost.flatMap(name => view.serviceByName(name)?.spec ?? []);
  const earlier = earlierHost(present) ?? host;
  const wasBound = boundPaths(present);
  return newPaths
    .filter(path => earlier !== host && isIn(wasBound, path))
    .map(
      path => `${path} starts EMPTY on ${host}: its data stays on ${earlier}, unless you copy it`,
    );
}

/** The name of the host to which a constraint ties the deployed services, if any. */
function earlierHost(present: readonly NamedSpec[]): string | undefined {
  return present
    .flatMap(spec => readService(spec).placement.constraints ?? [])
    .findLast(({ key, operator }) => key === HOST_KEY && operator === "==")?.value;
}

/** Chooses the host that has data in most of the paths. Ties go to the first by name. */
async function byPaths(
  ctx: OperationContext,
  nodes: readonly Node[],
  paths: readonly string[],
  written: readonly string[],
): Promise<OneHost> {
  const ids = paths.length === 0 ? [] : nodes.map(({ id }) => id);
  const question = { kind: "host-paths", paths, creates: false } as const;
  const { answers, silent } = await askAll(askerOf(ctx), ids, question, ctx.signal);
  // Of the paths, `present` are those that exist on the host, and `filled` those that have data.
  const hosts = nodes.map(node => {
    const { present = [], filled = [] } = answers.get(node.id) ?? {};
    return { name: hostnameOf(node), id: node.id, present, filled, isUsable: takesTasks(node) };
  });
  const remedy = `Name the host in the file: deploy: {placement: {constraints: [${HOST_KEY}==HOST]}}`;
  for (const path of paths.filter(path => isIn(written, path))) {
    const having = hosts.filter(({ filled }) => isIn(filled, path)).map(({ name }) => name);
    if (having.length > 1)
      refusePlainly(`${path} has data on ${having.sort().join(" and ")}. ${remedy}`);
  }
  const [best] = hosts.toSorted(
    (a, b) =>
      b.filled.length - a.filled.length ||
      b.present.length - a.present.length ||
      Number(b.isUsable) - Number(a.isUsable) ||
      (a.name < b.name ? -1 : 1),
  );
  // If no host has reported data, it may be on a host that has not answered.
  const silentHost = hosts.find(({ id }) => silent.has(id));
  if (best === undefined || (silentHost !== undefined && best.filled.length === 0)) {
    refusePlainly(`${silentHost?.name} does not say whether it has ${paths.join(", ")}. ${remedy}`);
  }
  return { host: best.name, newPaths: paths.filter(path => !isIn(best.present, path)) };
}

/**
 * Creates the missing paths on the project's host. A later start does not: a path that is missing then may be
 * an unmounted disk.
 */
export async function createPaths(
  ctx: OperationContext,
  { host, newPaths }: OneHost,
): Promise<void> {
  const node = ctx.view.nodesByHostname(host).find(({ status }) => status.state === "ready");
  if (node === undefined || newPaths.length === 0) return;
  const question = { kind: "host-paths", paths: newPaths, creates: true } as const;
  await askNode(askerOf(ctx), node.id, question, ctx.signal);
}
