import { SwarmError } from "../../base/errors.ts";
import type {
  LocalJob,
  MeasuredVolume,
  PermittedInstallation,
} from "../../model/node/volume-work.ts";
import { patchMove } from "../../orchestrator/core/move-planner.ts";
import { fenced, mayDestroy, type Permit, type Request } from "./core/guard.ts";
import { announceCopies, recordReplaced } from "./core/move-end.ts";
import { copyToTarget } from "./move-copy.ts";
import type { OpenMove, Step } from "./open-move.ts";
import { freeReplacedName } from "./replaced-name.ts";

/**
 * The steps of a move that *install* the new data: the target swaps each stage, the temporary volume with
 * the copy, with the real volume. The target's old data is either overwritten or set aside under another
 * name. Both need a permit of the guard (core/guard.ts). The move's `asideNames` is set just before the
 * first order, so it also shows that an order may have been sent. It has the name under which each volume's
 * old data is set aside, or an empty string if none is.
 *
 * A permit's *fences* make the transaction fail if the records that the guard has read have changed.
 */

type Orders = readonly PermittedInstallation[];

/**
 * The step in which the target installs its stages. The job survives a change of leader, and a node
 * that has restarted gets the order again.
 *
 * @param prepare - gets the guard's permits, and commits their fences.
 * @param job - the job's name. A node retries a failed job only under a new name.
 */
export function install(prepare: (move: OpenMove) => Promise<Orders>, job = "install"): Step {
  return move => {
    const order = async (): Promise<LocalJob> => jobFor(move, await prepare(move));
    return move.jobs.runOnce(move.row.toId, `${move.id}-${job}`, order, move.signal);
  };
}

function jobFor({ id: stageId, row, deps }: OpenMove, volumes: Orders): LocalJob {
  const { standbyId, toId } = row;
  if (standbyId === undefined) return { action: "install", stageId, volumes };
  const copy = deps.store.view.table("standbys").get(standbyId)?.copy;
  if (copy?.nodeId !== toId) refuse("the standby is on another node now");
  const promoted = volumes.map(({ name, keptAs }) => ({
    name,
    as: name,
    ...(keptAs && { keptAs }),
  }));
  return { action: "promote", stageId, standbyId, round: copy.round, volumes: promoted };
}

/** Makes the last copy, and prepares the orders to overwrite the target's older state with it. */
export async function overwritingOlderState(move: OpenMove): Promise<Orders> {
  const { view } = move.deps.store;
  const { fromId, toId, names, asideNames } = move.row;
  // Never copy after an order to install: the stages are complete, or already hold the old data.
  if (asideNames === undefined) await copyToTarget(move, /* isLast */ true);
  const [source, target] = await Promise.all([measure(move, fromId), measure(move, toId)]);
  let permits: readonly Permit[] = [];
  await move.write(() => {
    permits = names.map(name => {
      const copy = { nodeId: toId, name, found: target.get(name), moveId: move.id };
      return permitFor(move, { ...copy, action: "overwrite", fromId });
    });
    const ordered = patchMove(move.row, { asideNames: [] });
    return fenced(permits, [...announceCopies(view, move.row), ordered]);
  });
  return permits.map(({ name }) => ({
    name,
    labels: source.get(name)?.labels ?? {},
    needsEmpty: target.get(name)?.isEmpty ?? true,
  }));
}

/**
 * Prepares the orders that replace the target's data, as in an import, a restore or a failover. For each
 * volume, `keptAs` is the name under which the old data is set aside. `isRecorded` says whether this
 * attempt creates the record for that name, which precedes the rename.
 *
 * - In a failover, an older state of the same data is overwritten, and nothing is set aside.
 * - Other data is set aside and recorded.
 * - An empty volume needs no record, and after an earlier attempt the records exist already.
 */
export async function replacingPresentData(move: OpenMove): Promise<Orders> {
  const { store, clock } = move.deps;
  const { view } = store;
  const { toId, names, backups, standbyId = "", needsEmpty = false } = move.row;
  const present = await measure(move, toId);
  let orders: Orders = [];
  await move.write(() => {
    // Set if an earlier attempt may have sent its order. The data on the target may then be the new data.
    const earlier = move.row.asideNames;
    // Set only in a failover: the node whose data the standby has copied.
    const fromId = view.table("standbys").get(standbyId)?.homeId;
    const plans = names.map((name, i) => {
      const copy = { nodeId: toId, name, found: present.get(name), moveId: move.id };
      const hasData = copy.found?.isEmpty === false;
      if (hasData && needsEmpty && !earlier) refuse(`volume ${name} is not empty any more`);
      // A copy that an earlier move left here is an older state of the standby's data, so overwrite it.
      if (hasData && fromId) {
        const answer = mayDestroy(view, { ...copy, action: "overwrite", fromId });
        const isRefused = typeof answer === "string";
        if (!isRefused) return { permit: answer, keptAs: "", isRecorded: false };
      }
      // `force` is set, because whoever has started the move has already decided to replace the data.
      const permit = permitFor(move, { ...copy, action: "replace", force: true });
      const keptAs =
        earlier?.[i] || backups?.[i]?.keptAs || freeReplacedName(view, toId, name, clock.nowMs());
      return { permit, keptAs, isRecorded: hasData && !earlier };
    });
    orders = plans.map(({ permit: { name }, keptAs }) => {
      return { name, labels: {}, needsEmpty, ...(keptAs && { keptAs }) };
    });
    const records = plans.flatMap(({ permit: { name }, keptAs, isRecorded }) =>
      isRecorded ? recordReplaced(view, toId, { name, keptAs }) : [],
    );
    const asideNames = earlier ?? plans.map(({ keptAs, isRecorded }) => (isRecorded ? keptAs : ""));
    const permits = plans.map(({ permit }) => permit);
    return fenced(permits, [...records, patchMove(move.row, { asideNames })]);
  });
  return orders;
}

async function measure(
  { row, jobs, signal }: OpenMove,
  nodeId: string,
): Promise<ReadonlyMap<string, MeasuredVolume>> {
  const question = { kind: "measure-volumes", names: row.names, waitMs: 0 } as const;
  const { volumes } = await jobs.ask(nodeId, question, signal);
  return new Map(volumes.map(volume => [volume.name, volume]));
}

function permitFor({ deps }: OpenMove, request: Request): Permit {
  const permit = mayDestroy(deps.store.view, request);
  return typeof permit === "string" ? refuse(permit) : permit;
}

function refuse(reason: string): never {
  throw new SwarmError("failed_precondition", reason);
}
