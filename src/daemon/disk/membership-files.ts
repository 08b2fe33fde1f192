import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Credentials } from "../../rpc/ports.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { eraseLog, eraseWorker, nodeFileOf, raftDirOf } from "./folders.ts";
import { eraseNewGroups } from "./new-group.ts";
import { type NodeState, NodeStateFile } from "./node-state.ts";

/**
 * The files that make this node a member of a cluster: its certificate (`identity`), `node.json`
 * (`stateFile`), the Raft log and the worker's data. A "new group" is a Raft log that a restore or
 * `--force-new-cluster` has prepared, and that is not in use yet.
 */
export class MembershipFiles {
  readonly stateFile: NodeStateFile;
  readonly #dataDir: string;
  readonly #identity: IdentityStore;
  readonly #logger: Logger;

  constructor(
    options: { readonly dataDir: string },
    deps: { readonly identity: IdentityStore; readonly logger: Logger },
  ) {
    this.#dataDir = options.dataDir;
    this.#identity = deps.identity;
    this.#logger = deps.logger;
    this.stateFile = new NodeStateFile(nodeFileOf(options.dataDir));
  }

  /**
   * Removes leftovers of an earlier membership, and writes the new certificate and state. If a crash
   * interrupts this, `load` cleans up.
   */
  async begin(credentials: Credentials, state: NodeState): Promise<void> {
    // Erase first: a new certificate next to an old log would look like a damaged membership.
    await this.eraseParts();
    await this.#identity.replace(credentials);
    await this.stateFile.save(state);
  }

  /** Reads the membership. If there is none, removes any leftovers and returns null. */
  async load(): Promise<NodeState | null> {
    const state = await this.stateFile.load();
    if (state === null || state.leaving === true || isInterruptedInit(state)) {
      await this.#clearLeftovers(state);
      return null;
    }
    if (!this.#identity.locked && !this.#identity.present) {
      throw await incompleteMembership(this.#dataDir);
    }
    return state;
  }

  /** Removes the logs and the worker's data, but not the certificate or `node.json`. */
  async eraseParts(): Promise<void> {
    const dataDir = this.#dataDir;
    await Promise.all([eraseLog(dataDir), eraseNewGroups(dataDir), eraseWorker(dataDir)]);
  }

  /**
   * Removes all files of the membership. It first marks `state` as leaving, so that after a crash `load`
   * completes the removal.
   */
  async forget(state: NodeState | null): Promise<void> {
    if (state !== null) await this.#markLeaving(state);
    await this.#erase();
  }

  /** Records that the node is leaving. A failure is only logged: a full disk must not prevent a leave. */
  async #markLeaving(state: NodeState): Promise<void> {
    try {
      await this.stateFile.save({ ...state, leaving: true });
    } catch (error) {
      this.#logger.warn("could not record that this node leaves", { error: errorMessage(error) });
    }
  }

  async #erase(): Promise<void> {
    await this.eraseParts();
    await this.#identity.clear();
    await this.stateFile.remove();
  }

  /**
   * Removes the leftovers of an interrupted init, join or leave. Throws data_loss for a log without
   * `node.json`, which none of these explains.
   */
  async #clearLeftovers(state: NodeState | null): Promise<void> {
    // An interrupted restore may have left a new group but no certificate. Its log has a cluster's keys.
    if (state === null && !this.#identity.present) return eraseNewGroups(this.#dataDir);
    if (state === null && existsSync(raftDirOf(this.#dataDir)))
      throw await incompleteMembership(this.#dataDir);
    this.#logger.warn("cleaning up after an interrupted membership change");
    await this.#erase();
  }
}

/**
 * Whether `init` was interrupted before the cluster was established. No other node belongs to that
 * cluster or knows about it, so it is safe to discard.
 */
function isInterruptedInit({ raftId, raftJoined, managers, advertiseAddr }: NodeState): boolean {
  const isManager = raftId !== 0;
  const knowsOnlyItself = managers.every(addr => addr === advertiseAddr);
  return isManager && !raftJoined && knowsOnlyItself;
}

/** The error for a missing membership file that no interrupted change explains. */
async function incompleteMembership(dataDir: string): Promise<SwarmError> {
  const files = await readdir(dataDir);
  return new SwarmError(
    "data_loss",
    `${dataDir} contains incomplete membership data (${files.join(", ")}): restore it, or remove ` +
      "the directory and join the cluster again",
  );
}
