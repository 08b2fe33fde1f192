import type { PeerCertificate } from "node:tls";
import { type Clock, sleep } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import { nodeNameOf } from "../../pki/core/names.ts";
import type { RaftNode } from "../../raft/ports.ts";
import { type AskGroupRequest, GroupService } from "../../rpc/gen/swarmd/v1/group.ts";
import type { Handlers } from "../../rpc/handlers.ts";
import { CLIENT_LIMITS, PeerChannel } from "../../rpc/peer-channel.ts";
import type { Access } from "../../rpc/ports.ts";
import type { StateStore } from "../../state/ports.ts";

/**
 * A manager may be removed from the Raft group, or "retired", while it is down or cut off. Raft does not
 * tell it, because the others no longer talk to it. So it asks them with the `Ask` call, which needs no
 * certificate: before it starts, and whenever it does not hear the whole group. Recovery uses the same
 * call to find out which managers are alive.
 */

export const GROUP_ACCESS: Readonly<Record<string, Access>> = { ask: "anyone" };

/** A manager that takes longer to answer counts as absent. */
const ASK_TIMEOUT_MS = 1_500;
/** Interval at which a manager that is unsure of its membership asks the others, one after another. */
const ASK_EVERY_MS = 3_000;

export type GroupVerdict = "member" | "retired" | "unknown";

/**
 * Serves `Ask`, which tells another manager whether it is still a member. The verdict is:
 * - "member" if the local state lists the caller.
 * - "retired" if it does not, although it has reached the caller's commit index. Then the caller was removed,
 *   or this is a newer cluster made by force or from a backup, whose indexes begin above those of the old
 *   cluster.
 * - "unknown" if the local state is behind the caller's, so that the caller may have joined since.
 */
export function groupHandlers(deps: {
  readonly raft: RaftNode;
  readonly store: StateStore;
}): Handlers<typeof GroupService> {
  return {
    ask: async ({ raftId, commit }) => {
      const { applied, leaderId, lastTerm, lastIndex } = deps.raft.status();
      const known = deps.store.view.table("members").get(String(raftId)) !== undefined;
      const hasLeader = leaderId !== 0;
      if (known) return { verdict: "member", hasLeader, lastTerm, lastIndex };
      // Only members are told where this manager's log ends.
      const verdict: GroupVerdict = applied >= commit ? "retired" : "unknown";
      return { verdict, hasLeader, lastTerm: 0, lastIndex: 0 };
    },
  };
}

/** The position of the last entry in a manager's log. */
export interface LogEnd {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

export interface GroupAnswer extends LogEnd {
  readonly addr: string;
  readonly verdict: GroupVerdict;
  readonly hasLeader: boolean;
}

export interface AskDeps {
  readonly identity: { current(): { readonly caPem: string; readonly clusterId: string } };
  readonly clock: Clock;
}

/** Opens a connection without a client certificate, because this node's may be revoked or expired. */
function openChannel(addr: string, deps: AskDeps): PeerChannel {
  const { caPem, clusterId } = deps.identity.current();
  const verifyPeer = (cert: PeerCertificate): Error | undefined => {
    const name = nodeNameOf(cert.subject);
    if (name?.role === "manager" && name.clusterId === clusterId) return undefined;
    return new SwarmError("unavailable", `no manager of this cluster answers at ${addr}`);
  };
  return new PeerChannel(
    { addr, tls: { caPem, own: null, verifyPeer }, limits: CLIENT_LIMITS },
    deps,
  );
}

/** Sends `Ask` over the channel. Returns null if no manager of this cluster answers in time. */
async function askThrough(
  channel: PeerChannel,
  addr: string,
  request: AskGroupRequest,
  signal: AbortSignal,
): Promise<GroupAnswer | null> {
  try {
    const options = { signal, timeoutMs: ASK_TIMEOUT_MS };
    const { verdict, ...rest } = await channel.unary(GroupService.ask, request, options);
    if (verdict !== "member" && verdict !== "retired") return { ...rest, addr, verdict: "unknown" };
    return { ...rest, addr, verdict };
  } catch {
    signal.throwIfAborted();
    return null;
  }
}

async function askGroup(
  addr: string,
  request: AskGroupRequest,
  deps: AskDeps,
  signal: AbortSignal,
): Promise<GroupAnswer | null> {
  using channel = openChannel(addr, deps);
  return await askThrough(channel, addr, request, signal);
}

/** What a manager needs to ask the other managers whether it is still a member. */
export interface GroupAsking extends AskDeps {
  /** The known addresses of the other managers. */
  others(): readonly string[];
  request(): AskGroupRequest;
  /** Whether the membership is certain without asking (see `hearsWholeGroup`). */
  isConfirmed(): boolean;
}

/**
 * Whether this manager is a voter, has a leader and can reach all other members. That proves that it is
 * still a member: a leader talks only to members, and the managers of a newer cluster have new Raft
 * ids. It must be a voter, because a learner would not notice that its leader is silent.
 */
export function hearsWholeGroup(raft: RaftNode): boolean {
  const { leaderId, conf } = raft.status();
  const votes = conf.voters.includes(raft.raftId);
  const members = [...conf.voters, ...conf.learners];
  return votes && leaderId !== 0 && members.every(id => raft.reachable(id));
}

/** Asks all managers at `addrs` concurrently, and returns the answers that arrived. */
export async function askAllMembers(
  addrs: readonly string[],
  request: AskGroupRequest,
  deps: AskDeps,
  signal: AbortSignal,
): Promise<readonly GroupAnswer[]> {
  const answers = await Promise.all(addrs.map(addr => askGroup(addr, request, deps, signal)));
  return answers.filter(answer => answer !== null);
}

/**
 * Checks whether a restarted manager is still a member, before it takes part again. Returns the address
 * of a manager that says it was removed. Returns null as soon as a manager with a leader confirms the
 * membership, or when all have answered or timed out.
 */
export async function askBeforeStart(
  asking: GroupAsking,
  signal: AbortSignal,
): Promise<string | null> {
  const known = Promise.withResolvers<string | null>();
  const all = asking.others().map(async addr => {
    const answer = await askGroup(addr, asking.request(), asking, signal);
    if (answer?.verdict === "retired") known.resolve(addr);
    if (answer?.verdict === "member" && answer.hasLeader) known.resolve(null);
  });
  Promise.all(all).then(() => known.resolve(null), known.reject);
  return known.promise;
}

/**
 * Polls the other managers until one says that this manager was removed, and returns that one's
 * address. Connections stay open between polls, because a handshake costs much more than a request.
 */
export async function untilRetired(asking: GroupAsking, signal: AbortSignal): Promise<string> {
  const channels = new Map<string, PeerChannel>();
  const close = (addr: string): void => {
    channels.get(addr)?.close();
    channels.delete(addr);
  };
  try {
    for (let turn = 0; ; turn += 1) {
      await sleep(asking.clock, ASK_EVERY_MS, signal);
      if (asking.isConfirmed()) continue;
      const others = asking.others();
      for (const addr of channels.keys()) if (!others.includes(addr)) close(addr);
      const addr = others[turn % Math.max(1, others.length)];
      if (addr === undefined) continue;
      const channel = channels.getOrInsertComputed(addr, () => openChannel(addr, asking));
      const answer = await askThrough(channel, addr, asking.request(), signal);
      if (answer?.verdict === "retired") return addr;
      if (answer === null) close(addr);
    }
  } finally {
    for (const addr of channels.keys()) close(addr);
  }
}
