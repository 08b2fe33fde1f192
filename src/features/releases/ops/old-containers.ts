import { askerOf, type OperationContext } from "../../../control/context.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { nodeHostname, servicesOfStack } from "../../../control/core/lookup.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import type { DeployOutcome } from "../../../model/answers/stack-views.ts";
import { isFork } from "../../../model/forks/fork.ts";
import { askAll } from "../../../model/node/ask.ts";
import type { ComposeContainer } from "../../../model/node/compose-mounts.ts";
import { readService } from "../../../model/service/read-service.ts";
import { retiredName } from "../../../model/state/stray-containers.ts";
import { runsAtLeast } from "../../../model/state/versions.ts";
import { movedContainers, passesData, replaces } from "../../../model/volumes/predecessors.ts";
import { readyNodes } from "../../volumes/ops/volume-reports.ts";
import { directoryEdits } from "./directory-edits.ts";
import type { FoundData } from "./old-directories.ts";

/**
 * Ends the move of a project from `docker compose`. The deployment that adds a service *retires* its old
 * containers: they lose their restart policy and their name (docs/design/project-files.md).
 */

interface Predecessor extends ComposeContainer {
  readonly nodeId: string;
  readonly host: string;
}

export interface Predecessors {
  /** Those that the deployment retires. */
  readonly containers: readonly Predecessor[];
  /** Those that a reboot would start on the project's data, and that this user may not retire. */
  readonly returning: readonly Predecessor[];
  /** Descriptions of all containers that must stop first, including those of `FoundData`. */
  readonly blockers: readonly string[];
  readonly notes: readonly string[];
}

/** Finds the containers of docker compose whose services the request adds. */
export async function findPredecessors(
  ctx: OperationContext,
  stack: string,
  { Services }: NamedRequest,
  { volumes, blockers: known }: FoundData,
): Promise<Predecessors> {
  const { view } = ctx;
  const added = Services.filter(
    spec => view.serviceByName(spec.Name) === undefined && readService(spec).oneOff === null,
  );
  // Nodes of earlier releases cannot answer. They report their old containers once they are upgraded.
  const nodes = readyNodes(ctx).filter(node => runsAtLeast(node, "0.9"));
  // A fork replaces nothing, even if a project of docker compose has its name.
  const nodeIds = added.length === 0 || isFork(view, stack) ? [] : nodes.map(({ id }) => id);
  const question = { kind: "compose-containers", project: stack } as const;
  const { answers, silent } = await askAll(askerOf(ctx), nodeIds, question, ctx.signal);
  const notes = [...silent].map(([nodeId, why]) => {
    const host = nodeHostname(view, nodeId);
    const text = `${host} cannot tell whether docker compose has containers of ${stack} there: ${why}`;
    // Beside the data, a container that is missed could become a second writer.
    if (Object.values(volumes).includes(host))
      throw rpcError("unavailable", `${text}. Try again, or see swarmd status`);
    return text;
  });
  const specs = [...Services, ...servicesOfStack(view, stack).map(({ spec }) => spec)];
  const found = [...answers].flatMap(([nodeId, { containers }]) =>
    movedContainers(containers, specs)
      .filter(old => !isRetired(old) && added.some(spec => replaces(spec, old)))
      .map(old => ({ ...old, nodeId, host: nodeHostname(view, nodeId) })),
  );
  // Only admins may change standalone containers, or learn of those that have none of the project's data.
  if (isLimited(ctx.person)) {
    const returning = found.filter(old => old.startsByItself && passesData(old, specs));
    return { containers: [], returning, blockers: known, notes };
  }
  const running = found
    .filter(({ isRunning }) => isRunning)
    .map(({ name, host }) => `container ${name} on ${host}`)
    .filter(container => !known.some(text => text.startsWith(container)));
  const blockers = [...known, ...running.map(container => `${container} still runs`)];
  return { containers: found, returning: [], blockers, notes };
}

function isRetired(old: ComposeContainer): boolean {
  return old.name === retiredName(old) && !old.isRunning && !old.startsByItself;
}

/** What the plan says about the containers and directories that docker compose has left. */
export async function leftoversOf(
  ctx: OperationContext,
  { containers, blockers: obstacles }: Predecessors,
  { volumes, directories }: FoundData,
): Promise<Pick<DeployOutcome, "obstacles" | "retired" | "directoryEdits">> {
  const retired = containers.map(old => {
    const { host, name, directory } = old;
    return { host, name, newName: retiredName(old), directory };
  });
  // A directory that is copied again brings its edits along.
  const copied = Object.keys(volumes).filter(name => directories.every(old => old.volume !== name));
  return { obstacles, retired, directoryEdits: await directoryEdits(ctx, copied) };
}

/** Call this before the services are created, so that no reboot can start both. */
export async function retirePredecessors(
  ctx: OperationContext,
  { containers }: Predecessors,
): Promise<void> {
  const byNode = Map.groupBy(containers, ({ nodeId }) => nodeId);
  const { silent } = await askAll<"retire-containers">(
    askerOf(ctx),
    [...byNode.keys()],
    nodeId => ({ kind: "retire-containers", ids: (byNode.get(nodeId) ?? []).map(({ id }) => id) }),
    ctx.signal,
  );
  for (const [nodeId, why] of silent) {
    const host = nodeHostname(ctx.view, nodeId);
    throw rpcError(
      "unavailable",
      `${host} cannot keep the containers of docker compose from starting again: ${why}`,
    );
  }
}
