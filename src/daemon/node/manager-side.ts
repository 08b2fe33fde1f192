import { dirname } from "node:path";
import type { OwnApiCredentials } from "../../api/access/credentials.ts";
import { TaskGroup, withSignal } from "../../base/async.ts";
import { sleep } from "../../base/clock.ts";
import {
  errorMessage,
  isDiskRefusal,
  isReadOnlyDisk,
  isSwarmError,
  SwarmError,
  toSwarmError,
} from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { Rng } from "../../base/rng.ts";
import type { Delivery } from "../../features/status/notify/quorum-watch.ts";
import { isNodeRemoved } from "../../model/node/removed-node.ts";
import type { NodeRole } from "../../model/state/rows.ts";
import type { StartMode } from "../../raft/driver/options.ts";
import type { PeerInfo } from "../../raft/ports.ts";
import type { AskGroupRequest } from "../../rpc/gen/swarmd/v1/group.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import type { DaemonConfig } from "../config.ts";
import { eraseLog } from "../disk/folders.ts";
import { untilSpace } from "../disk/free-space.ts";
import { adoptNewGroup } from "../disk/new-group.ts";
import type { NodeRecord } from "../disk/node-record.ts";
import type { NodeState } from "../disk/node-state.ts";
import { announce, joinGroup, joinRequestOf, nextLeader } from "../group/announcement.ts";
import {
  askBeforeStart,
  type GroupAsking,
  hearsWholeGroup,
  untilRetired,
} from "../group/ask-group.ts";
import type { SwarmEventRelay } from "./event-relay.ts";
import type { Manager, ManagerDeps } from "./manager.ts";

const CATCH_UP_POLL_MS = 20;
/** Delay before a manager retries a failed step, such as listening or joining the group. */
const MANAGER_RETRY_MS = 2_000;
/** Raft ids have 48 random bits, so that no id is used twice. They are never 0. */
const RAFT_ID_LOW_BITS = 0x1_0000_0000;
const RAFT_ID_HIGH_MASK = 0xffff;

export function newRaftId(rng: Rng): number {
  return (rng.uint32() & RAFT_ID_HIGH_MASK) * RAFT_ID_LOW_BITS + rng.uint32() || 1;
}

/** The error that requests get while the disk is read-only or full. */
function refusalOf(error: unknown, dataDir: string): SwarmError {
  if (isReadOnlyDisk(error)) {
    return new SwarmError(
      "resource_exhausted",
      `this manager cannot write (${dataDir}: read-only file system), so it accepts no changes. ` +
        "Look for errors of the disk with `dmesg`, and restart the server",
    );
  }
  return new SwarmError(
    "resource_exhausted",
    `the disk of this manager is full (${dataDir}: no space left on device), so it accepts no ` +
      "changes. Free space on its host (see `docker system df`): it then continues by itself",
  );
}

export interface ManagerSideDeps extends ManagerDeps {
  readonly identity: IdentityStore;
  readonly record: NodeRecord;
  readonly events: SwarmEventRelay;
  readonly credentials: OwnApiCredentials;
  /** Renews this node's certificate through the manager at `addr`. */
  readonly renewAt: (addr: string, signal: AbortSignal) => Promise<void>;
}

/**
 * Opens and closes this node's `Manager` as its role changes: a manager runs while the node's certificate
 * says `manager`. It also joins the Raft group, survives a full disk, and notices if the group has
 * removed ("retired") this manager.
 */
export class ManagerSide {
  readonly #config: DaemonConfig;
  readonly #deps: ManagerSideDeps;
  #manager: Manager | null = null;
  #problem: string | null = null;
  /** False while a user waits for `init` or `join`, and should get the first failure at once. */
  #retriesFailures = true;
  /** The error to report while the disk refuses writes; null once the manager works again. */
  #diskRefusal: SwarmError | null = null;
  /** The notifications that were sent. Kept here so that they outlive a manager that is opened again. */
  readonly #sentNotifications = new Map<string, Delivery>();
  #opened: PromiseWithResolvers<Manager> = Promise.withResolvers();
  readonly #ready: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(config: DaemonConfig, deps: ManagerSideDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#ready.promise.catch(() => undefined);
    this.#opened.promise.catch(() => undefined);
  }

  get #state(): NodeState {
    return this.#deps.record.state;
  }

  /** The manager, while it is a member of its group. */
  get manager(): Manager | null {
    return this.#manager;
  }

  /** The reason why this node cannot be a manager now; null if there is none. */
  get problem(): string | null {
    return this.#problem ?? this.#diskRefusal?.message ?? null;
  }

  /** Resolves when the manager has joined the group and knows the cluster. */
  whenReady(signal: AbortSignal): Promise<void> {
    return withSignal(this.#ready.promise, signal);
  }

  /** Resolves with the manager once it listens. It may not be a member of the group yet. */
  whenOpen(signal: AbortSignal): Promise<Manager> {
    return withSignal(this.#opened.promise, signal);
  }

  /** From now on, retries a failure to become a manager, because no user is waiting for the result. */
  retryFromNowOn(): void {
    this.#retriesFailures = true;
  }

  /** Rejects the callers that wait for the manager, because the node has failed. */
  fail(error: unknown): void {
    this.#ready.reject(error);
    this.#opened.reject(error);
  }

  /**
   * Runs a manager whenever the certificate says `manager`, until the signal aborts. A new node
   * (`start` is not "restart") rejects if it cannot become a manager, because the user is waiting for
   * the result. A restarted node, or any node after `retryFromNowOn`, retries instead.
   */
  async run(signal: AbortSignal, start: StartMode): Promise<void> {
    this.#retriesFailures = start === "restart";
    let mode = start;
    const { identity } = this.#deps;
    // A crash may have interrupted the cleanup after a demotion.
    if (identity.current().role === "worker") await this.#forgetGroup(signal);
    while (!signal.aborted) {
      // Each pass is one period as a manager. It ends with a demotion, or with a removal from the group, in
      // which case `retiredBy` is the address of the manager that reported it.
      await this.#untilRole("manager", signal);
      const retiredBy = await this.#manageThroughDiskFaults(signal, mode);
      if (retiredBy !== null) await this.#learnRole(retiredBy, signal);
      if (signal.aborted) return;
      const { role } = identity.current();
      this.#deps.logger.info(`this node is a ${role} now`);
      this.#retriesFailures = true;
      await this.#forgetGroup(signal);
      mode = "restart";
    }
  }

  /** Removes what only a manager has on disk. */
  async #forgetGroup(signal: AbortSignal): Promise<void> {
    const { record, identity } = this.#deps;
    const wasMember = record.state.raftId !== 0;
    const forget = async (): Promise<void> => {
      if (wasMember) await record.save({ raftId: 0, raftJoined: false });
      await eraseLog(this.#config.dataDir);
      // Autolock applies to managers only.
      await identity.protect(null);
    };
    await this.#retry("remove the log of the former manager", forget, signal);
    this.#diskRefusal = null;
    this.#problem = null;
  }

  /**
   * Like `#manageUntilDemoted`, but survives a disk that refuses writes: it runs read-only until there
   * is space. Each attempt opens a new manager, because after a failed write the log must be read
   * again.
   */
  async #manageThroughDiskFaults(signal: AbortSignal, start: StartMode): Promise<string | null> {
    const { record, logger } = this.#deps;
    for (let mode = start; ; mode = "restart") {
      try {
        // Save node.json again, in case that was the write that failed.
        if (this.#diskRefusal !== null) await record.save({});
        return await this.#manageUntilDemoted(signal, mode);
      } catch (error) {
        // This member has lost entries that it acknowledged, for example because its disk was restored from a
        // snapshot. So it must not keep its Raft id. The leader still has those entries.
        if (isSwarmError(error, "data_loss") && error.details["isBehindLeader"] === true) {
          logger.warn(
            "the disk has gone back in time, so this manager joins again as a new member",
          );
          await record.save({ raftId: 0, raftJoined: false });
          continue;
        }
        if (!this.#retriesFailures || !isDiskRefusal(error)) throw error;
        this.#problem = null;
        this.#diskRefusal = refusalOf(error, this.#config.dataDir);
        logger.error(this.#diskRefusal.message, { error: errorMessage(error) });
        await this.#readUntilSpace(this.#diskRefusal, signal);
        logger.info("the disk has space again");
      }
    }
  }

  /** Runs a read-only manager until the disk accepts writes again. */
  async #readUntilSpace(refusal: SwarmError, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    const group = new TaskGroup(signal);
    group.start("read-only manager", inner =>
      this.#manageReadOnly(refusal, inner).catch((error: unknown) => {
        if (inner.aborted) return;
        logger.error("cannot read the state on a full disk", { error: errorMessage(error) });
      }),
    );
    await untilSpace(this.#config.dataDir, clock, signal).finally(() => group.close());
  }

  /**
   * Runs the manager without writing to disk, so that it can still send notifications. It answers
   * requests only if it is the sole manager: the state of any other manager would become stale.
   */
  async #manageReadOnly(refusal: SwarmError, signal: AbortSignal): Promise<void> {
    if (!this.#state.raftJoined) return;
    const manager = await this.#openManager("restart", refusal);
    const group = new TaskGroup(signal);
    group.start("manager", inner => manager.run(inner));
    group.start("requests", async inner => {
      while (manager.raft.status().role !== "leader") await nextLeader(manager.raft, inner);
      await this.#listen(manager, inner);
      this.#publish(manager);
    });
    try {
      await group.ended();
    } finally {
      await group.close().finally(() => this.#publish(null));
    }
  }

  /**
   * Runs the manager. Resolves with null when the certificate says `worker` or the signal aborts.
   * If this manager was removed from the group, resolves with the address of a manager that says
   * so.
   */
  async #manageUntilDemoted(signal: AbortSignal, start: StartMode): Promise<string | null> {
    const group = new TaskGroup(signal);
    const admitted = Promise.withResolvers<void>();
    try {
      const manager = await this.#openManager(start);
      const asking = this.#membershipQuery(manager);
      const retiredBy = await this.#retiredWhileAway(asking, signal);
      // A removed manager is run too, with an aborted signal, because only `run` closes its files.
      const aborted = (): AbortSignal => AbortSignal.abort(new SwarmError("canceled", "no member"));
      group.start("manager", inner => manager.run(retiredBy === null ? inner : aborted()));
      if (retiredBy !== null) return retiredBy;
      group.start("admission", async inner => {
        await this.#listen(manager, inner);
        if (!this.#state.raftJoined) {
          await this.#retry("join the managers", () => this.#joinGroup(manager, inner), inner);
          await this.#deps.record.save({ raftJoined: true });
        }
        this.#diskRefusal = null;
        this.#publish(manager);
        admitted.resolve();
        this.#retriesFailures = true;
        await this.#keepAnnounced(manager, inner);
      });
      const demoted = this.#untilRole("worker", signal).then(() => null);
      const retired = admitted.promise.then(() => untilRetired(asking, group.signal));
      const ended = group.ended().then(() => null);
      return await firstOf([ended, demoted, retired]);
    } finally {
      // Stop serving last, so that this manager still answers while leadership is transferred.
      await group.close().finally(() => this.#publish(null));
    }
  }

  async #listen(manager: Manager, signal: AbortSignal): Promise<void> {
    await this.#retry("listen on the cluster port", () => manager.listen(), signal);
    // Wake the callers that wait for the first manager.
    this.#opened.resolve(manager);
    // The promise may already hold an earlier manager, so later callers get a new one.
    this.#opened = Promise.withResolvers();
    this.#opened.resolve(manager);
  }

  /** Makes this manager available to the API. Null withdraws it. */
  #publish(manager: Manager | null): void {
    this.#manager = manager;
    this.#deps.events.follow(manager?.events ?? null);
    this.#deps.credentials.follow(manager?.store ?? null);
    if (manager === null) return;
    this.#problem = null;
    this.#ready.resolve();
  }

  /**
   * Asks whether this manager was removed while it was down, in which case it must not take part.
   * Returns the address of a manager that says so, or null.
   */
  async #retiredWhileAway(asking: GroupAsking, signal: AbortSignal): Promise<string | null> {
    if (!this.#state.raftJoined) return null;
    // The question fails only at a shutdown. Continue then, because the manager must run to close its files.
    return askBeforeStart(asking, signal).catch(() => null);
  }

  /** Collects what is needed to ask the other managers whether this manager is still a member. */
  #membershipQuery(manager: Manager): GroupAsking {
    const { identity, clock } = this.#deps;
    const own = this.#state.advertiseAddr;
    const { raftId } = manager.raft;
    const others = (): readonly string[] => {
      const members = manager.store.members().filter(member => member.raftId !== raftId);
      const addrs = new Set([...this.#state.managers, ...members.map(({ addr }) => addr)]);
      return [...addrs].filter(addr => addr !== own);
    };
    const request = (): AskGroupRequest => ({ raftId, commit: manager.raft.status().commit });
    const isConfirmed = (): boolean => hearsWholeGroup(manager.raft);
    return { identity, clock, others, request, isConfirmed };
  }

  /**
   * After the group has removed this manager, renews the certificate there to learn the node's role.
   * The node is usually a worker now. If it was promoted again meanwhile, it joins as a new manager.
   */
  async #learnRole(retiredBy: string, signal: AbortSignal): Promise<void> {
    this.#problem =
      "this node is no longer a manager: it was removed, or a new cluster was forced without it " +
      `(according to the manager at ${retiredBy}). It learns its role as soon as the leader renews ` +
      "its certificate";
    this.#deps.logger.warn("this manager was retired while it was away", { by: retiredBy });
    const renew = async (): Promise<void> => {
      if (this.#deps.identity.current().role === "worker") return;
      await this.#deps.renewAt(retiredBy, signal).catch((error: unknown) => {
        // A node that was removed from the cluster gets no certificate, so retrying would not help.
        if (!isNodeRemoved(toSwarmError(error))) throw error;
        return this.#untilRole("worker", signal);
      });
    };
    await this.#retry("learn this node's role", renew, signal);
  }

  /**
   * Retries `work` until it succeeds, and reports the last failure as `problem`. While a user is
   * waiting for the result, the first failure is thrown instead.
   */
  async #retry(what: string, work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (signal.aborted || !this.#retriesFailures) throw error;
        this.#problem = `cannot ${what}: ${errorMessage(error)}`;
        this.#deps.logger.error(`cannot ${what}`, { error: errorMessage(error) });
      }
      await sleep(this.#deps.clock, MANAGER_RETRY_MS, signal);
    }
  }

  /** Opens the log, under a new Raft id if this node has none. `readOnly` is the error for all writes. */
  async #openManager(start: StartMode, readOnly: SwarmError | null = null): Promise<Manager> {
    const { dataDir, socket, raftTickMs: tickMs } = this.#config;
    const runDir = dirname(socket);
    const { record, logger, ...deps } = this.#deps;
    if (this.#state.raftId === 0) {
      // The log of an earlier membership does not belong to this one.
      await eraseLog(dataDir);
      await record.save({ raftId: newRaftId(deps.rng), raftJoined: false });
    }
    const { raftId, raftJoined, advertiseAddr: addr, listenAddr } = this.#state;
    await adoptNewGroup(dataDir, raftId);
    const { nodeId, clusterId } = deps.identity.current();
    const self: PeerInfo = { raftId, nodeId, addr };
    const usualMode = raftJoined ? "restart" : "join";
    const mode = start === "bootstrap" ? start : usualMode;
    // Loaded on demand: this is a third of the daemon's code, and workers never need it.
    const { Manager } = await import("./manager.ts");
    return Manager.open(
      {
        dataDir,
        runDir,
        clusterId,
        self,
        listenAddr,
        start: mode,
        knownPeers: [],
        tickMs,
        readOnly,
      },
      { ...deps, told: this.#sentNotifications, logger: logger.child({ part: "manager" }) },
    );
  }

  /** Joins the group through the leader. Waits until this manager votes and knows the cluster. */
  async #joinGroup(manager: Manager, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const { raftId, advertiseAddr, managers } = this.#state;
    const addrs = managers.filter(addr => addr !== advertiseAddr);
    if (addrs.length > 0) await joinGroup(joinRequestOf(this.#state), addrs, signal, this.#deps);
    const isMember = (): boolean =>
      manager.raft.status().conf.voters.includes(raftId) &&
      manager.store.view.table("cluster").size > 0;
    while (!isMember()) await sleep(clock, CATCH_UP_POLL_MS, signal);
  }

  /**
   * Checks what the group has recorded about this manager (its address and features), and corrects it. This
   * is repeated under each new leader.
   */
  async #keepAnnounced(manager: Manager, signal: AbortSignal): Promise<void> {
    for (;;) {
      const changed = nextLeader(manager.raft, signal);
      changed.catch(() => undefined);
      const tell = (): Promise<void> => {
        const request = joinRequestOf(this.#state);
        return announce(request, manager, this.#state.managers, signal, this.#deps);
      };
      await this.#retry("tell the managers about this one", tell, signal);
      this.#problem = null;
      await changed;
    }
  }

  /** Resolves when the certificate says `role`. */
  async #untilRole(role: NodeRole, signal: AbortSignal): Promise<void> {
    const { identity } = this.#deps;
    if (identity.current().role === role) return;
    const changed = Promise.withResolvers<void>();
    const stop = identity.onChange(next => {
      if (next.role === role) changed.resolve();
    });
    try {
      await withSignal(changed.promise, signal);
    } finally {
      stop();
    }
  }
}
