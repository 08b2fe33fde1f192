import { deepEqual } from "../../../base/deep-equal.ts";
import { SwarmError } from "../../../base/errors.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { nodeHostname, servicesOfStack } from "../../../control/core/lookup.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import { askAll } from "../../../model/node/ask.ts";
import { containerNamesOf } from "../../../model/service/container-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { stackOf, unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { readyNodes } from "../../volumes/ops/volume-reports.ts";

/** Decides which services get their `container_name`. A name stays with the project that had it first. */

/** The Engine's rule for names, with a limit on the length. */
const CONTAINER_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}$/;

/** A container that belongs to no task. */
export interface ForeignContainer {
  readonly name: string;
  readonly host: string;
  /** Its project of docker compose, if it has one. */
  readonly project: string;
}

export interface ContainerNames {
  /** The name of each service. Undefined if the request leaves the names unchanged. */
  readonly names: Readonly<Record<string, string>> | undefined;
  readonly notes: readonly string[];
}

/**
 * Finds the standalone containers that have one of the requested names. Silent hosts are ignored.
 *
 * @param retired - the containers that give up their names in this deployment.
 */
export async function findForeignContainers(
  ctx: OperationContext,
  { ContainerNames = {} }: NamedRequest,
  retired: readonly { readonly nodeId: string; readonly name: string }[],
): Promise<readonly ForeignContainer[]> {
  const names = Object.values(ContainerNames).filter(name => name !== "");
  // Throws for the first invalid name.
  for (const name of names.filter(text => !CONTAINER_NAME.test(text))) {
    const rule = "use two or more letters, digits, and _ . - after the first";
    throw new SwarmError("invalid_argument", `"${name}" is not a valid container name: ${rule}`);
  }
  if (names.length === 0) return [];
  const nodeIds = readyNodes(ctx).map(({ id }) => id);
  const question = { kind: "named-containers", names } as const;
  const { answers } = await askAll(askerOf(ctx), nodeIds, question, ctx.signal);
  return [...answers].flatMap(([nodeId, { containers }]) =>
    containers
      .filter(({ name }) => !retired.some(old => old.nodeId === nodeId && old.name === name))
      .map(found => ({ ...found, host: nodeHostname(ctx.view, nodeId) })),
  );
}

/** The container names that the stack has after the request, with a note for each name that is taken. */
export function grantContainerNames(
  view: StateView,
  stack: string,
  { ContainerNames: wanted, Remove = [], Services }: NamedRequest,
  foreignContainers: readonly ForeignContainer[],
): ContainerNames {
  if (wanted === undefined) return { names: undefined, notes: [] };
  const before = containerNamesOf(view, stack) ?? {};
  const sent = new Set(Services.map(({ Name }) => Name));
  const exists = (service: string): boolean => sent.has(service) || !!view.serviceByName(service);
  const requested = Object.entries(wanted).filter(([service]) => exists(service));
  const replaced = new Set([...Remove, ...requested.map(([service]) => service)]);
  const names = new Map(Object.entries(before).filter(([service]) => !replaced.has(service)));
  const notes: string[] = [];
  // An empty name only removes the earlier one.
  for (const [service, name] of requested.filter(([, text]) => text !== "")) {
    // A name that this stack already has is never lost to another project.
    const hadName = Object.values(before).includes(name);
    const without = `${unscoped(stack, service)} runs without its container_name`;
    const owner = hadName ? null : otherOwner(view, stack, name);
    const sibling = [...names].find(([, taken]) => taken === name)?.[0];
    const foreign = foreignContainers.find(found => found.name === name);
    if (owner !== null || sibling !== undefined) {
      notes.push(`${without}, because ${sibling ?? `project ${owner}`} has the name ${name}`);
      continue;
    }
    // A standalone container with the name blocks it. The name is granted all the same if the stack had it
    // before, or if the container is this project's own, from docker compose. The task then gets it once
    // that container is gone.
    const isGranted = foreign === undefined || hadName || foreign.project === stack;
    if (isGranted) names.set(service, name);
    if (foreign === undefined) continue;
    notes.push(
      `${without}, because a container on ${foreign.host} has it. To free it, run there: ` +
        `docker rename ${name} ${name}-old${isGranted ? "" : ", and deploy again"}`,
    );
  }
  return { names: Object.fromEntries(names), notes };
}

/** The other project that has this container name, or null. */
function otherOwner(view: StateView, stack: string, name: string): string | null {
  const releases = view.table("releases").unordered();
  const stacks = new Set(releases.map(release => release.stack));
  stacks.delete(stack);
  const oldestMs = (services: readonly Service[]): number =>
    Math.min(...services.map(({ createdAtMs }) => createdAtMs));
  const owner = [...stacks].find(other => {
    const names = containerNamesOf(view, other);
    if (names !== undefined) return Object.values(names).includes(name);
    // STORED(0.7): projects of that release have their names only as aliases, until their next deployment.
    const users = servicesOfStack(view, other).filter(service => isAliasOf(service, name));
    // The other project has the name if its services with that alias are older than this stack's. If it has
    // no such service, `oldestMs` is Infinity, and it loses.
    return oldestMs(users) < oldestMs(servicesOfStack(view, stack));
  });
  return owner ?? null;
}

function isAliasOf({ spec }: Service, name: string): boolean {
  const { isCompose, networks } = readService(spec);
  const own = unscoped(stackOf(spec.Labels), spec.Name);
  return isCompose && [own, ...networks.flatMap(({ Aliases }) => Aliases)].includes(name);
}

/**
 * Writes changed container names into the last release, because a name alone does not justify a new
 * release.
 */
export function amendContainerNames(
  view: StateView,
  stack: string,
  containerNames: ContainerNames["names"],
): readonly Change[] {
  const last = releasesOf(view, stack).at(-1);
  if (last === undefined || containerNames === undefined) return [];
  if (deepEqual(containerNames, containerNamesOf(view, stack))) return [];
  return [{ op: "patch", table: "releases", id: last.id, fields: { containerNames } }];
}
