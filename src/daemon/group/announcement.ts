import { withSignal } from "../../base/async.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { isSwarmError } from "../../base/errors.ts";
import type { Rng } from "../../base/rng.ts";
import { PRODUCT_VERSION } from "../../base/version.ts";
import { PREVIOUS_FEATURES } from "../../model/previous-release/state-features.ts";
import type { Member } from "../../model/state/rows.ts";
import type { RaftNode } from "../../raft/ports.ts";
import type { RpcClients } from "../../rpc/clients.ts";
import type { JoinGroupRequest } from "../../rpc/gen/swarmd/v1/membership.ts";
import { callLeader } from "../../rpc/leader-call.ts";
import type { StateStore } from "../../state/ports.ts";
import { requestJoin } from "./group-calls.ts";

/**
 * How a manager tells the leader its Raft id, its address and its version. It sends `Join` to enter the
 * Raft group, and again whenever the group has an old address of it (`announce`).
 */

/** Time for a manager to reach the leader with `Join`. */
const JOIN_GROUP_TIMEOUT_MS = 20_000;
const ROW_POLL_MS = 20;
const READ_RETRY_MS = 1_000;

export interface AnnouncementDeps {
  readonly clients: RpcClients;
  readonly clock: Clock;
  readonly rng: Rng;
}

/** The `Join` request in which a manager reports its Raft id, address and version. */
export function joinRequestOf(self: {
  readonly raftId: number;
  readonly advertiseAddr: string;
}): JoinGroupRequest {
  const { raftId, advertiseAddr: addr } = self;
  return { raftId, addr, version: PRODUCT_VERSION, stateFeatures: [...PREVIOUS_FEATURES] };
}

/** Calls `Join` on the leader, which is found through the managers at `addrs`. */
export async function joinGroup(
  request: JoinGroupRequest,
  addrs: readonly string[],
  signal: AbortSignal,
  deps: AnnouncementDeps,
): Promise<void> {
  const call = (addr: string) => requestJoin(deps.clients, addr, request, signal);
  const timeoutMs = JOIN_GROUP_TIMEOUT_MS;
  await callLeader(call, { addrs, signal, timeoutMs, idempotent: true }, deps);
}

/** Gives access to what the group has recorded about this manager. */
export interface GroupRecord {
  readonly store: Pick<StateStore, "view">;
  readonly raft: Pick<RaftNode, "readBarrier">;
}

/** Corrects the group's record of this manager, if its address changed while it was down. */
export async function announce(
  request: JoinGroupRequest,
  group: GroupRecord,
  managers: readonly string[],
  signal: AbortSignal,
  deps: AnnouncementDeps,
): Promise<void> {
  if (await isRecorded(request, group, signal, deps.clock)) return;
  // Try this manager first: it may be the leader itself, while the group knows only its old address.
  await joinGroup(request, [request.addr, ...managers], signal, deps);
}

/**
 * Whether the group has recorded this manager's current address. After a start the local
 * state may be stale, so a match is checked again after a read barrier.
 */
export async function isRecorded(
  request: JoinGroupRequest,
  { store, raft }: GroupRecord,
  signal: AbortSignal,
  clock: Clock,
): Promise<boolean> {
  const member = (): Member | undefined => store.view.table("members").get(String(request.raftId));
  const matches = (): boolean => member()?.addr === request.addr;
  // The row appears when the log has been replayed far enough.
  while (member() === undefined) await sleep(clock, ROW_POLL_MS, signal);
  if (!matches()) return false;
  while (!(await tryReadBarrier(raft, signal))) await sleep(clock, READ_RETRY_MS, signal);
  return matches();
}

/** Waits for a read barrier. Returns false without a quorum, when nobody could correct the record anyway. */
async function tryReadBarrier(raft: GroupRecord["raft"], signal: AbortSignal): Promise<boolean> {
  try {
    await raft.readBarrier(signal);
    return true;
  } catch (error) {
    if (signal.aborted || !isSwarmError(error, "unavailable")) throw error;
    return false;
  }
}

/** Resolves when a different leader is known than at the time of the call. */
export async function nextLeader(
  raft: Pick<RaftNode, "status" | "onLeadership">,
  signal: AbortSignal,
): Promise<void> {
  const present = raft.status().leaderId;
  const changed = Promise.withResolvers<void>();
  const stop = raft.onLeadership(({ leaderId }) => {
    if (leaderId !== 0 && leaderId !== present) changed.resolve();
  });
  await withSignal(changed.promise, signal).finally(stop);
}
