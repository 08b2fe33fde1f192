import { errorMessage, SwarmError } from "../../base/errors.ts";
import { isVolumeOfFork, stageOfFork } from "../../model/forks/own-volumes.ts";
import { askAll } from "../../model/node/ask.ts";
import { MEASURED_AT_ONCE, type MeasuredVolume } from "../../model/node/volume-work.ts";
import { type Change, inParts } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { scoped } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume } from "../../model/state/volume-rows.ts";
import { forgetRuns, recordOn } from "../../model/volumes/homes.ts";
import { isDormant, supersede } from "../../model/volumes/superseded.ts";
import { usersOf } from "../../model/volumes/users.ts";
import { isGone } from "../../orchestrator/core/nodes.ts";
import { fenced } from "../volumes/core/guard.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import type { MoverDeps } from "../volumes/open-move.ts";
import { permitOf } from "../volumes/ops/permits.ts";
import { presentSources } from "./copy-sources.ts";

/** Removes the data of a fork. A volume goes only if its labels prove that it is the fork's own. */

export type CopyDeps = Omit<MoverDeps, "sendRound">;

/**
 * Removes the fork's stages, volumes and their records, once its services are gone. It is safe to repeat.
 * Throws if a node that has some of them does not answer.
 */
export async function removeData(deps: CopyDeps, fork: Fork, signal: AbortSignal): Promise<void> {
  const { store, carrier } = deps;
  const { view } = store;
  const nodes = view.table("nodes");
  await discardStages(deps, fork, signal);
  // Ask all nodes, because an earlier copy may have been on another one.
  const up = nodes.unordered().flatMap(node => (isGone(node) ? [] : node.id));
  const question = { kind: "measure-volumes", names: [], waitMs: 0, ofFork: fork.id } as const;
  const { answers } = await askAll(carrier, up, question, signal);
  const holders = new Set([
    ...[...answers].flatMap(([nodeId, { volumes }]) => (volumes.length > 0 ? nodeId : [])),
    ...likelyRecords(view, fork).map(({ nodeId }) => nodeId),
    // A fork that has failed before its first copy must not wait for its node.
    ...(fork.dataAtMs === 0 && !up.includes(fork.nodeId) ? [] : [fork.nodeId]),
  ]);
  for (const nodeId of holders)
    if (nodes.get(nodeId) !== undefined) await removeVolumesOn(deps, fork, nodeId, signal);
  // The disk of a removed node is out of reach. Its records must not make a later fork wait for it.
  const lost = likelyRecords(view, fork).filter(({ nodeId }) => nodes.get(nodeId) === undefined);
  await submit(
    deps,
    lost.map(record => supersede(view, record)),
    signal,
  );
}

/** Ends the fork's jobs, and removes its stages. The leader's sweep does so for a node that is away. */
export async function discardStages(
  deps: CopyDeps,
  fork: Fork,
  signal: AbortSignal,
): Promise<void> {
  const { view } = deps.store;
  const jobs = new NodeJobs({ ...deps, view }, { awaitsLostNodes: false });
  const nodeIds = new Set([fork.nodeId, ...presentSources(view, fork).values()]);
  const discard = async (nodeId: string): Promise<void> => {
    try {
      await jobs.run(nodeId, { action: "discard", stageId: stageOfFork(fork) }, signal);
    } catch (error) {
      signal.throwIfAborted();
      const fields = { fork: fork.id, error: errorMessage(error) };
      deps.logger.warn("the node removes the stages of a fork later", fields);
    }
  };
  await Promise.all([...nodeIds].map(discard));
}

/** Removes the fork's volumes on one node, and the records of those that do not exist. */
export async function removeVolumesOn(
  deps: CopyDeps,
  fork: Fork,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  const { view } = deps.store;
  const jobs = new NodeJobs({ ...deps, view }, { awaitsLostNodes: false });
  const find = async (names: readonly string[]): Promise<readonly MeasuredVolume[]> => {
    const asked = names.length > 0 ? { names } : { names, ofFork: fork.id };
    return (await jobs.ask(nodeId, { kind: "measure-volumes", waitMs: 0, ...asked }, signal))
      .volumes;
  };
  const removed = new Set<string>();
  // One answer has a limited number of volumes.
  for (;;) {
    const own = (await find([])).filter(volume => isVolumeOfFork(fork, volume));
    if (own.length === 0) break;
    for (const found of own) {
      const { name } = found;
      if (removed.has(name))
        throw new SwarmError("failed_precondition", `volume ${name} was created again`);
      const permit = permitOf(view, { action: "remove", nodeId, name, found, fork });
      await submit(deps, fenced([permit], forgetRuns(view, nodeId, [name])), signal);
      await jobs.ask(nodeId, { kind: "remove-volume", name: permit.name }, signal);
      await submit(deps, withoutRecord(view, nodeId, name), signal);
      removed.add(name);
    }
  }
  // An earlier attempt may have ended between a volume and its record.
  const recorded = likelyRecords(view, fork).flatMap(row =>
    row.nodeId === nodeId ? row.name : [],
  );
  for (let at = 0; at < recorded.length; at += MEASURED_AT_ONCE) {
    const names = recorded.slice(at, at + MEASURED_AT_ONCE);
    const present = new Set((await find(names)).map(({ name }) => name));
    const gone = names.filter(name => !present.has(name));
    await submit(
      deps,
      gone.flatMap(name => withoutRecord(view, nodeId, name)),
      signal,
    );
  }
}

/** The records that seem to be the fork's. That is enough to drop a record, but never to remove data. */
function likelyRecords(view: StateView, fork: Fork): readonly SlotVolume[] {
  const prefix = scoped(fork.id, "");
  // The volumes of a project `test_eu` begin like those of a fork `test`.
  const longer = view
    .table("releases")
    .unordered()
    .flatMap(({ stack }) => (stack.startsWith(prefix) ? scoped(stack, "") : []));
  return view
    .table("volumes")
    .unordered()
    .filter(({ name }) => name.startsWith(prefix) && !longer.some(other => name.startsWith(other)))
    .filter(row => row.createdAtMs >= fork.createdAtMs && !isDormant(view, row))
    .filter(({ name }) => usersOf(view, name).length === 0);
}

function withoutRecord(view: StateView, nodeId: string, name: string): readonly Change[] {
  const record = recordOn(view, nodeId, name);
  return record === undefined ? [] : [{ op: "delete", table: "volumes", id: record.id }];
}

async function submit(
  { store }: CopyDeps,
  changes: readonly Change[],
  signal: AbortSignal,
): Promise<void> {
  for (const part of inParts(changes)) await store.submit(part, signal);
}
