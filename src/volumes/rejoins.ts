import { askNode } from "../model/node/ask.ts";
import { onChanges } from "../state/on-changes.ts";
import { possibleRejoins, rejoinChanges } from "./core/rejoin.ts";
import type { VolumeFinderDeps } from "./finder.ts";

/** A host without the volume is asked again after this time: its disk may be attached later. */
const AGAIN_MS = 10_000;

/** Runs on the leader, until the signal aborts. Finds the volumes of hosts that have joined again. */
export function followRejoins(deps: VolumeFinderDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier } = deps;
  const step = async (): Promise<number | null> => {
    const rejoins = possibleRejoins(store.view);
    for (const rejoin of rejoins) {
      const question = { kind: "find-volumes", names: [rejoin.volume.name] } as const;
      const { volumes } = await askNode(carrier, rejoin.node.id, question, signal);
      if (volumes.length > 0) await store.submit(rejoinChanges(store.view, rejoin), signal);
    }
    return rejoins.length > 0 ? AGAIN_MS : null;
  };
  const failure = "cannot tell whether a host has brought its volumes back";
  return onChanges({ tables: ["nodes"], failure, step }, deps, signal);
}
