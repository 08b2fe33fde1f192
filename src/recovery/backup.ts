import type { Clock } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { StateView } from "../model/state/view.ts";
import type { RaftNode } from "../raft/ports.ts";
import { ReplicatedStore } from "../state/store.ts";
import { type BackupHeader, encodeBackup, openBackup } from "./backup-file.ts";

export interface BackupOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly productVersion: string;
  /** If empty, the file is not encrypted. */
  readonly passphrase: string;
}

/**
 * Makes a backup of the whole state. It contains every write that was acknowledged before this
 * call. Rejects with `unavailable` without a quorum.
 */
export async function takeBackup(
  options: BackupOptions,
  deps: { readonly raft: RaftNode; readonly store: ReplicatedStore; readonly clock: Clock },
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const { raft, store, clock } = deps;
  await raft.readBarrier(signal);
  // State, index and term must be captured together, so there is no await between them.
  const chunks = store.snapshot();
  const { passphrase, ...origin } = options;
  const { index } = store.view;
  const { term } = raft.status();
  return encodeBackup({ ...origin, index, term, takenAtMs: clock.nowMs() }, chunks, passphrase);
}

export interface LoadedBackup {
  readonly header: BackupHeader;
  readonly view: StateView;
}

/** Reads a whole backup, so that a damaged one is never used. */
export async function loadBackup(
  source: AsyncIterable<Uint8Array>,
  passphrase: string,
  deps: { readonly clock: Clock; readonly logger: Logger },
): Promise<LoadedBackup> {
  const { header, chunks } = await openBackup(source, passphrase);
  const store = new ReplicatedStore({}, deps);
  await store.restore(chunks, header.index);
  return { header, view: store.view };
}
