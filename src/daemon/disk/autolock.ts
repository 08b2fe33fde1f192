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
 * Runs on every manager. While autolock is on, it keeps the node's private key and the key of the
 * Raft log encrypted with the unlock key; otherwise both are readable. Each new unlock key brings a
 * new key for the log. So an older copy of the disk, with a readable key or the old unlock key,
 * opens nothing that is written later.
 */
export class KeyGuard {
  readonly #raftDir: string;
  readonly #deps: KeyGuardDeps;
  /** False while the file may contain keys of an interrupted change. */
  #tidy = false;

  constructor(options: { readonly raftDir: string }, deps: KeyGuardDeps) {
    this.#raftDir = options.raftDir;
    this.#deps = deps;
  }

  /** Follows the cluster's unlock key until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    const duty: Duty = {
      tables: ["cluster"],
      failure: "cannot encrypt the keys on disk",
      level: "error",
      step: async () =>
        (await this.#isCurrent(signal)) ? this.#follow().then(() => null) : RETRY_MS,
    };
    return onChanges(duty, this.#deps, signal);
  }

  /** A manager that replays its log passes states with an earlier unlock key, or without one. */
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

  /** The order matters: after a crash at any point, the same unlock key must open both keys. */
  async #follow(): Promise<void> {
    const { store, identity, sealer, logger } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    if (cluster === undefined) return;
    const wanted = cluster.unlockKey ? cluster.unlockKey : null;
    const had = identity.unlockKey;
    if (wanted === had && this.#tidy) return;
    const dek = await loadDek(this.#raftDir, had);
    const isChange = wanted !== had || (await isBetweenKeys(this.#raftDir));
    if (wanted !== had) await wrapDek(this.#raftDir, dek, [had, wanted]);
    await identity.protect(wanted);
    // Not earlier, because the old unlock key must never open the new key.
    const next = isChange && wanted !== null ? nextDek(dek) : dek;
    await wrapDek(this.#raftDir, next, [wanted]);
    sealer.rekey(next);
    this.#tidy = true;
    if (wanted === had) return;
    logger.info(wanted === null ? "keys on disk are not encrypted" : "keys on disk are encrypted");
  }
}
