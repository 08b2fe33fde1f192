import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { RaftNode } from "../../raft/ports.ts";
import type { AesGcmSealer } from "../../raft/storage/sealer.ts";
import { type Duty, onChanges } from "../../state/on-changes.ts";
import type { StateStore } from "../../state/ports.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { isBetweenKeys, loadDek, nextDek, wrapDek } from "./dek-file.ts";

const RETRY_MS = 500;

export interface KeyGuardDeps {
  readonly raft: Pick<RaftNode, "readBarrier">;
  readonly store: StateStore;
  readonly identity: Pick<IdentityStore, "unlockKey" | "protect">;
  /** Encrypts the running log. */
  readonly sealer: Pick<AesGcmSealer, "rekey">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs on every manager. While autolock is on, it keeps the node's private key and the key of the Raft
 * log encrypted with the unlock key; otherwise both are stored in plain form. Whenever the unlock key
 * changes, the log gets a new key too. So the keys in an older copy of the disk decrypt nothing that is
 * written later.
 */
export class KeyGuard {
  readonly #raftDir: string;
  readonly #deps: KeyGuardDeps;
  /**
   * False until the log's key file has been rewritten once since the start. Until then, a crash may have left
   * copies for two unlock keys in it.
   */
  #isKeyFileClean = false;

  constructor(options: { readonly raftDir: string }, deps: KeyGuardDeps) {
    this.#raftDir = options.raftDir;
    this.#deps = deps;
  }

  /** Keeps the keys on disk in step with the cluster's unlock key, until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    const duty: Duty = {
      tables: ["cluster"],
      failure: "cannot encrypt the keys on disk",
      level: "error",
      step: async () => {
        if (!(await this.#isCurrent(signal))) return RETRY_MS;
        await this.#applyUnlockKey();
        return null;
      },
    };
    return onChanges(duty, this.#deps, signal);
  }

  /**
   * Whether the unlock key in the local state can be acted on. A manager that replays its log passes
   * through states with an earlier unlock key or none, so replacing a key needs a read barrier first.
   */
  async #isCurrent(signal: AbortSignal): Promise<boolean> {
    const { store, raft, identity, logger } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    if (identity.unlockKey === null || identity.unlockKey === cluster?.unlockKey) return true;
    try {
      await raft.readBarrier(signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      logger.debug("the unlock key stays until there is a leader", { error: errorMessage(error) });
      return false;
    }
  }

  /**
   * Encrypts the node's key and the log's key with the cluster's unlock key. After a crash at any point, one
   * unlock key must open both. So a change has three steps:
   * - store the log's key for both the old and the new unlock key;
   * - encrypt the node's key with the new one;
   * - store the log's key for the new one only.
   */
  async #applyUnlockKey(): Promise<void> {
    const { store, identity, sealer, logger } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    if (cluster === undefined) return;
    // For both unlock keys, null means that autolock is off.
    const wanted = cluster.unlockKey ? cluster.unlockKey : null;
    const current = identity.unlockKey;
    if (wanted === current && this.#isKeyFileClean) return;
    // The DEK (data encryption key) is the log's key. `wrapDek` stores a copy for each given unlock key.
    const dek = await loadDek(this.#raftDir, current);
    const hasUnlockKeyChanged = wanted !== current || (await isBetweenKeys(this.#raftDir));
    if (wanted !== current) await wrapDek(this.#raftDir, dek, [current, wanted]);
    await identity.protect(wanted);
    // Rotate the log's key only now, because the old unlock key must never open the new key.
    const next = hasUnlockKeyChanged && wanted !== null ? nextDek(dek) : dek;
    await wrapDek(this.#raftDir, next, [wanted]);
    sealer.rekey(next);
    this.#isKeyFileClean = true;
    if (wanted === current) return;
    logger.info(wanted === null ? "keys on disk are not encrypted" : "keys on disk are encrypted");
  }
}
