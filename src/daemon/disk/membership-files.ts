import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Credentials } from "../../rpc/ports.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { eraseLog, eraseWorker, raftDirOf } from "./folders.ts";
import { eraseNewGroups } from "./new-group.ts";
import { type NodeState, NodeStateFile } from "./node-state.ts";

/** The files of a node's membership: certificate, `node.json`, log and worker data. */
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
    this.stateFile = new NodeStateFile(join(options.dataDir, "node.json"));
  }

  /**
   * Writes a new membership, and removes what an earlier one may have left. If a crash interrupts
   * this, `load` cleans up.
   */
  async begin(credentials: Credentials, state: NodeState): Promise<void> {
    // A certificate beside an earlier log would look like half of a membership.
    await this.eraseParts();
    await this.#identity.replace(credentials);
    await this.stateFile.save(state);
  }

  /** Reads the membership. Returns null if there is none, and then removes all remains. */
  async load(): Promise<NodeState | null> {
    const state = await this.stateFile.load();
    if (state === null || state.leaving === true || isUnfounded(state)) {
      await this.#clearRemains(state);
      return null;
    }
    if (!this.#identity.locked && !this.#identity.present) {
      throw await halfMembership(this.#dataDir);
    }
    return state;
  }

  /** Removes everything of a membership except its certificate. */
  async eraseParts(): Promise<void> {
    const dataDir = this.#dataDir;
    await Promise.all([eraseLog(dataDir), eraseNewGroups(dataDir), eraseWorker(dataDir)]);
  }

  /**
   * Removes the membership `state`, if there is one. If a crash interrupts this, `load` completes
   * it.
   */
  async forget(state: NodeState | null): Promise<void> {
    if (state !== null) await this.#markLeaving(state);
    await this.#erase();
  }

  /** A full disk must not prevent a node from leaving. */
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

  /** Removes the remains of an interrupted init, join or leave. Anything else is damage. */
  async #clearRemains(state: NodeState | null): Promise<void> {
    // A restore may have ended before it wrote a certificate. Its log contains the keys of a cluster.
    if (state === null && !this.#identity.present) return eraseNewGroups(this.#dataDir);
    if (state === null && existsSync(raftDirOf(this.#dataDir)))
      throw await halfMembership(this.#dataDir);
    this.#logger.warn("cleaning up after an interrupted membership change");
    await this.#erase();
  }
}

/**
 * The node was founding a cluster and had not written its first rows. Nobody else belongs to that
 * cluster or knows about it.
 */
function isUnfounded({ raftId, raftJoined, managers, advertiseAddr }: NodeState): boolean {
  return raftId !== 0 && !raftJoined && managers.every(addr => addr === advertiseAddr);
}

/** A file of the membership is missing, and no interrupted change explains it. */
async function halfMembership(dataDir: string): Promise<SwarmError> {
  const files = await readdir(dataDir);
  return new SwarmError(
    "data_loss",
    `${dataDir} contains incomplete membership data (${files.join(", ")}): restore it, or remove ` +
      "the directory and join the cluster again",
  );
}
