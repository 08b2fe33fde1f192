import { askNode } from "../../model/node/ask.ts";
import { isDormant } from "../../model/volumes/superseded.ts";
import { onChanges } from "../../state/on-changes.ts";
import { possibleRejoins, rejoinChanges, returnedCopyChanges } from "./core/rejoin.ts";
import { answeringNodes } from "./core/search.ts";
import type { VolumeFinderDeps } from "./finder.ts";

/** A host without the volume is asked again after this time: its disk may be attached later. */
const RETRY_MS = 10_000;

/** Runs on the leader, until the signal aborts. Finds the volumes of hosts that have joined again. */
export function followRejoins(deps: VolumeFinderDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier } = deps;
  const asked = new Set<string>();
  const step = async (): Promise<number | null> => {
    const rejoins = possibleRejoins(store.view);
    for (const rejoin of rejoins) {
      const question = { kind: "find-volumes", names: [rejoin.volume.name] } as const;
      const { volumes } = await askNode(carrier, rejoin.node.id, question, signal);
      if (volumes.length > 0) await store.submit(rejoinChanges(store.view, rejoin), signal);
    }
    await findSuperseded(deps, asked, signal);
    return rejoins.length > 0 ? RETRY_MS : null;
  };
  const failure = "cannot tell whether a host has brought its volumes back";
  return onChanges({ tables: ["nodes"], failure, step }, deps, signal);
}

/**
 * Looks for outdated copies that a removed host has brought back, on the nodes that are not in `asked`.
 * Each node is asked only once, because most removed hosts never return.
 */
async function findSuperseded(
  { store, carrier }: VolumeFinderDeps,
  asked: Set<string>,
  signal: AbortSignal,
): Promise<void> {
  const { view } = store;
  for (const id of asked) if (view.table("nodes").get(id) === undefined) asked.delete(id);
  // The records of outdated copies on removed nodes.
  const dormant = view
    .table("volumes")
    .unordered()
    .filter(row => isDormant(view, row));
  if (dormant.length === 0) return;
  const names = [...new Set(dormant.map(({ name }) => name))];
  for (const node of answeringNodes(view)) {
    if (asked.has(node.id) || node.description?.isEngineLost) continue;
    const { volumes } = await askNode(carrier, node.id, { kind: "find-volumes", names }, signal);
    for (const found of volumes) {
      const changes = returnedCopyChanges(view, node, found);
      if (changes.length > 0) await store.submit(changes, signal);
    }
    asked.add(node.id);
  }
}
