import { X509Certificate } from "node:crypto";
import type { RowEvent } from "../../model/state/change.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";

import { type Validity, validityOf } from "../../pki/certificate.ts";
import { CERT_BACKDATE_MS } from "../../pki/core/csr-policy.ts";
import type { StateStore } from "../../state/ports.ts";
import { effectiveRole } from "./member-rows.ts";

/** The largest assumed difference between the clocks of successive leaders, which issue certificates. */
const CLOCK_SKEW_MS = 10 * 60_000;
/**
 * If a certificate became valid at least this long before the last change that a manager has applied, the
 * change that recorded the certificate is among the applied ones too.
 */
const SURELY_RECORDED_MS = CERT_BACKDATE_MS + CLOCK_SKEW_MS;

/**
 * How long a replaced certificate stays in `#invalidPredecessors`. A node retries its renewal at least
 * once a minute.
 */
const PREDECESSOR_KEPT_MS = 3_600_000;

type NodeEvent = Extract<RowEvent, { readonly table: "nodes" }>;

/** How far this manager can trust its copy of the state. */
export interface StateFreshness {
  /**
   * Whether this manager leads, and its state contains everything that earlier leaders committed.
   */
  readonly isCurrent: () => boolean;
  /**
   * Whether this manager follows a leader that its state lists. If so, the state is or will soon be
   * current.
   */
  readonly hasKnownLeader: () => boolean;
}

/**
 * Decides from this manager's state which nodes have lost the rights that their certificates grant.
 *
 * The leader's state is current, but a follower's may be stale and lack new managers. Each certificate
 * is recorded in the state before its node gets it. So a certificate that is newer than everything a
 * follower knows about the node may belong to a new manager. A wrong clock can make a new certificate
 * look old, so a follower compares times only while it has a leader to bring it up to date.
 */
export class NodeRights {
  readonly #store: StateStore;
  readonly #freshness: StateFreshness;
  /** The nodes whose deletion this process has seen. */
  readonly #removed = new Set<string>();
  /**
   * By node, the previous certificate if it was expired or not yet valid when it was renewed. If the
   * answer to the renewal was lost, that is the only certificate that the node has.
   */
  readonly #invalidPredecessors = new Map<
    string,
    { readonly pem: string; readonly untilMs: number }
  >();
  /** The state's time: the leader's clock at the latest change that this manager has applied. */
  #stateTimeMs = 0;

  constructor(store: StateStore, freshness: StateFreshness) {
    this.#store = store;
    this.#freshness = freshness;
    this.#readTime();
    store.onRestore(() => this.#readTime());
    store.onCommit(({ nowMs, events }) => {
      this.#stateTimeMs = Math.max(this.#stateTimeMs, nowMs);
      for (const event of events) this.#note(event, nowMs);
    });
  }

  /**
   * Whether the node was removed. A node that is told so stops its tasks, so only the leader ever answers
   * true: a follower may merely not know the node yet.
   */
  isRemoved(nodeId: string): boolean {
    return this.#freshness.isCurrent() && this.#store.view.table("nodes").get(nodeId) === undefined;
  }

  /** Whether the node with this manager certificate is no longer a manager. */
  isDemoted(nodeId: string, certificate: Pick<Validity, "notBeforeMs">): boolean {
    const { view } = this.#store;
    if (this.#freshness.isCurrent()) return effectiveRole(view, nodeId) !== "manager";
    const node = view.table("nodes").get(nodeId);
    if (node === undefined && this.#removed.has(nodeId)) return true;
    // Without a leader, trust the caller: it may be the leader, with the entries that made it a manager.
    if (!this.#freshness.hasKnownLeader()) return false;
    // The state has no row of this node: it was removed, or has only just joined. An old certificate rules
    // out the latter.
    if (node === undefined) return certificate.notBeforeMs + SURELY_RECORDED_MS < this.#stateTimeMs;
    if (effectiveRole(view, nodeId) === "manager" || node.certificatePem === "") return false;
    // The state says that the node is a worker. If its certificate is newer than the recorded one, it was
    // promoted since, and this follower lags behind.
    const { notBeforeMs } = validityOf(new X509Certificate(node.certificatePem));
    return certificate.notBeforeMs <= notBeforeMs;
  }

  /** Whether the latest certificate issued to the node has not expired. */
  isValid(nodeId: string, nowMs: number): boolean {
    const { certificatePem = "" } = this.#store.view.table("nodes").get(nodeId) ?? {};
    return (
      certificatePem !== "" && validityOf(new X509Certificate(certificatePem)).notAfterMs > nowMs
    );
  }

  /** Whether this is the latest certificate issued to the node, or the one in `#invalidPredecessors`. */
  isLast(nodeId: string, certificate: X509Certificate): boolean {
    const { certificatePem = "" } = this.#store.view.table("nodes").get(nodeId) ?? {};
    const predecessor = this.#invalidPredecessors.get(nodeId);
    const isSame = (pem: string): boolean =>
      pem !== "" && new X509Certificate(pem).raw.equals(certificate.raw);
    if (isSame(certificatePem)) return true;
    if (predecessor === undefined) return false;
    return predecessor.untilMs > this.#stateTimeMs && isSame(predecessor.pem);
  }

  #noteRenewal({ id, before, after }: NodeEvent, nowMs: number): void {
    if (after === null) this.#invalidPredecessors.delete(id);
    if (before === null || after === null || before.certificatePem === after.certificatePem) return;
    const { certificatePem: pem } = before;
    if (pem === "") return;
    const { notBeforeMs, notAfterMs } = validityOf(new X509Certificate(pem));
    const wasInvalid = notBeforeMs > nowMs || notAfterMs <= nowMs;
    if (wasInvalid)
      this.#invalidPredecessors.set(id, { pem, untilMs: nowMs + PREDECESSOR_KEPT_MS });
  }

  #note(event: RowEvent, nowMs: number): void {
    if (event.table !== "nodes") return;
    this.#noteRenewal(event, nowMs);
    if (event.after === null) this.#removed.add(event.id);
  }

  /** Estimates the state's time from the latest cluster or node row, because a snapshot has no timestamp. */
  #readTime(): void {
    const { view } = this.#store;
    const rows: RowMeta[] = [...view.table("cluster").all(), ...view.table("nodes").unordered()];
    for (const { updatedAtMs } of rows)
      this.#stateTimeMs = Math.max(this.#stateTimeMs, updatedAtMs);
  }
}

/** Whether the change can take away the rights of a manager or node. */
export function mayRevokeRights(event: RowEvent): boolean {
  if (event.table === "members") return event.after === null;
  if (event.table !== "nodes") return false;
  return event.after === null || event.after.spec.Role !== event.before?.spec.Role;
}
