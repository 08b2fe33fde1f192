import type { OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import type { Node } from "../../../model/state/rows.ts";
import { isSupported, runsAtLeast, runsOlder } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import {
  hostOfWriters,
  isDirectory,
  nodeOfHost,
  readDirectory,
  writesTo,
} from "../../../model/volumes/directories.ts";
import { whyMoving } from "../../../model/volumes/moves.ts";
import { groupOf, isKept, usersOf } from "../../../model/volumes/users.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { projectOf } from "../../backups/core/coverage.ts";
import { checkTarget, nodeToRestoreOn } from "../../backups/ops/volume-restore.ts";
import type { Permit } from "../../volumes/core/guard.ts";
import { permitOf } from "../../volumes/ops/permits.ts";
import { checkSwitch } from "../../volumes/ops/volume-data.ts";
import { reportOf } from "../../volumes/ops/volume-reports.ts";
import type { Source } from "./restore-choice.ts";

/**
 * Decides which node restores which volumes of a project, and whether it can. The `Source` of a volume's
 * data is one of three kinds:
 * - a backup in the bucket, which has an `id`;
 * - data that an earlier restore has set aside on `nodeId`, in the volume `keptAs`. That name is empty if
 *   there was no data, so that the volume is restored as empty;
 * - the copy of a backup that is still on `nodeId`, which has neither `id` nor `keptAs`.
 */

/**
 * How long to wait for the size of data that was set aside. The node checks its room again before it
 * copies.
 */
const MEASURE_WAIT_MS = 3_000;

/** The volumes that one node restores. */
export interface Part {
  readonly node: Node;
  readonly sources: readonly (Source & { readonly bytes: number })[];
  /** Gets the permits to replace the volumes' data from `mayDestroy`, or throws its refusal. */
  readonly askGuard: () => readonly Permit[];
}

/** The name of the volume, and of the volume that it is copied from, if any. */
export function volumesOf(source: Source): readonly string[] {
  return "keptAs" in source && source.keptAs !== "" ? [source.name, source.keptAs] : [source.name];
}

/**
 * Assigns the sources to nodes. A backup goes to its volume's home, and local data to the node that has
 * it.
 *
 * @param specs - the services with which the project starts again.
 */
export async function partsFor(
  ctx: OperationContext,
  stack: string,
  sources: readonly Source[],
  specs: readonly NamedSpec[],
): Promise<readonly Part[]> {
  const { view } = ctx;
  const nodes = new Map<string, Node>();
  for (const source of sources) {
    const { name } = source;
    if (usersOf(view, name).length > 0 && projectOf(view, name) !== stack)
      refusePlainly(`a service outside ${stack} uses volume ${name} now`);
    if (isDirectory(name)) {
      nodes.set(name, nodeForDirectory(view, source, specs));
      continue;
    }
    if ("nodeId" in source) {
      const node = nodeOf(view, source.nodeId);
      if (node === undefined || isGone(node))
        refusePlainly(
          `node ${nodeHostname(view, source.nodeId)} has the earlier data of ${name}, and is down ` +
            `or removed. Start it, or take an earlier backup: ${composeCommand(stack, "backup --list")}`,
        );
      nodes.set(name, node);
      continue;
    }
    // This source is a backup in the bucket. Volumes that are mounted together must be on one node, so if
    // one of the group already has a node, this volume goes there too.
    const group = groupOf(view, [name], other => isKept(view, other)).names;
    const bytes = sources.reduce(
      (sum, other) => sum + ("bytes" in other && group.includes(other.name) ? other.bytes : 0),
      0,
    );
    const [chosen] = group.flatMap(other => nodes.get(other) ?? []);
    nodes.set(name, chosen ?? (await nodeToRestoreOn(ctx, name, { bytes, files: 0 })));
  }
  const byNode = Map.groupBy(sources, ({ name }) => nodes.get(name)?.id);
  return Promise.all(
    [...byNode.values()].flatMap(own => {
      const node = nodes.get(own[0]?.name ?? "");
      return node === undefined ? [] : partFor(ctx, node, own);
    }),
  );
}

/** The node on which the services are going to use the directory. */
function nodeForDirectory(view: StateView, source: Source, specs: readonly NamedSpec[]): Node {
  const { stack, path } = readDirectory(source.name);
  const host = hostOfWriters(
    view,
    specs.filter(spec => writesTo(spec, source.name)),
  );
  if (host === null) refusePlainly(`the services that write to ${path} are not tied to one host`);
  const node = nodeOfHost(view, host);
  if (node === undefined || isGone(node))
    refusePlainly(
      `${host} has ${path}, and is down or removed. Start it, or deploy ${stack} on another host`,
    );
  if ("nodeId" in source && source.nodeId !== node.id)
    refusePlainly(
      `node ${nodeHostname(view, source.nodeId)} has the earlier data of ${path}, but ${stack} ` +
        `runs on ${host}. Take a backup: ${composeCommand(stack, "backup --list")}`,
    );
  // Nodes of earlier releases would create a volume of that name.
  if (!runsAtLeast(node, "0.9")) refusePlainly(runsOlder(`node ${host}`));
  return node;
}

async function partFor(ctx: OperationContext, node: Node, own: readonly Source[]): Promise<Part> {
  const { view } = ctx;
  const host = nodeHostname(view, node.id);
  if (!isSupported(node)) refusePlainly(runsOlder(`node ${host}`));
  const all = own.flatMap(volumesOf);
  const hasDataSetAside = own.some(source => "keptAs" in source && source.keptAs !== "");
  const report = await reportOf(ctx, node, all, hasDataSetAside ? MEASURE_WAIT_MS : 0);
  const foundOf = (name: string) => report.volumes.find(volume => volume.name === name);
  const sources = own.map(source => {
    // A backup in the bucket knows its size.
    if ("id" in source) return source;
    // For the local copy of a backup, an estimate will do: the node checks its room again before it
    // copies.
    if (!("keptAs" in source))
      return {
        ...source,
        bytes: backupOf(view, source.name)?.last?.bytes ?? foundOf(source.name)?.size?.bytes ?? 0,
      };
    // The remaining kind is data that an earlier restore has set aside, and which must still be there.
    const replaced = foundOf(source.keptAs);
    const stillHasData = replaced?.isEmpty === false;
    if (source.keptAs !== "" && !stillHasData)
      refusePlainly(
        `the earlier data of ${source.name} was in volume ${host}/${source.keptAs}, which was removed`,
      );
    if (replaced?.containers[0] !== undefined)
      refusePlainly(
        `container ${replaced.containers[0]} uses volume ${source.keptAs}: stop it first`,
      );
    return { ...source, bytes: replaced?.size?.bytes ?? 0 };
  });
  checkTarget(view, node, report, {
    bytes: sources.reduce((sum, { bytes }) => sum + bytes, 0),
    files: 0,
  });
  const names = own.map(({ name }) => name);
  const askGuard = (): readonly Permit[] => {
    const moving = whyMoving(view, all);
    if (moving !== null) refusePlainly(moving);
    const request = { action: "replace", force: true, nodeId: node.id } as const;
    return names.map(name => permitOf(view, { ...request, name, found: foundOf(name) }));
  };
  // Ask now, so that a plan shows a refusal too. The permits are fetched again when the restore starts.
  askGuard();
  // The caller checks for nodes that are down but may still run tasks, so that check is skipped here.
  const force = true;
  checkSwitch(view, node, names, force);
  return { node, sources, askGuard };
}
