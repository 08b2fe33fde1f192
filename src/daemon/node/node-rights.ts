import { X509Certificate } from "node:crypto";
import type { RowEvent } from "../../model/state/change.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";

import { type Validity, validityOf } from "../../pki/certificate.ts";
import { CERT_BACKDATE_MS } from "../../pki/core/csr-policy.ts";
import type { StateStore } from "../../state/ports.ts";
import { effectiveRole } from "./member-rows.ts";

/** Limit for the difference between the clocks of successive leaders, which issue certificates. */
const CLOCK_SKEW_MS = 10 * 60_000;
/**
 * If a certificate's validity began this long before the time of the state, the state must contain
 * the certificate.
 */
const SURELY_RECORDED_MS = CERT_BACKDATE_MS + CLOCK_SKEW_MS;

/** A node tries again to renew its certificate at least once a minute. */
const LATE_MS = 3_600_000;

type NodeEvent = Extract<RowEvent, { readonly table: "nodes" }>;

export interface Guidance {
  /**
   * Whether this manager leads, and its state contains everything that earlier leaders committed.
   */
  readonly isCurrent: () => boolean;
  /** Whether this manager follows a member of its state. Then the state is current, or soon will be. */
  readonly isLed: () => boolean;
}

/**
 * Decides from this manager's state which nodes have lost the rights in their certificates. The
 * leader's state is current. A follower's state may be old, and then lacks new managers. The state
 * contains each certificate before its node gets it. So if a certificate is newer than everything
 * that a follower knows about the node, the node may be a new manager. A wrong clock makes a new
 * certificate look old, so times count only while the follower has a leader that will correct it.
 */
export class NodeRights {
  readonly #store: StateStore;
  readonly #guidance: Guidance;
  /** The nodes whose deletion this process has seen. */
  readonly #removed = new Set<string>();
  /**
   * Certificates that were out of date when their nodes renewed them, by node. A node has no other if
   * the answer was lost.
   */
  readonly #late = new Map<string, { readonly pem: string; readonly untilMs: number }>();
  #stateMs = 0;

  constructor(store: StateStore, guidance: Guidance) {
    this.#store = store;
    this.#guidance = guidance;
    this.#readTime();
    store.onRestore(() => this.#readTime());
    store.onCommit(({ nowMs, events }) => {
      this.#stateMs = Math.max(this.#stateMs, nowMs);
      for (const event of events) this.#note(event, nowMs);
    });
  }

  /**
   * Whether the node was removed. Only the leader may say so, because the node then ends its tasks.
   */
  isRemoved(nodeId: string): boolean {
    return this.#guidance.isCurrent() && this.#store.view.table("nodes").get(nodeId) === undefined;
  }

  /** Whether the node with this manager certificate is no longer a manager. */
  isDemoted(nodeId: string, certificate: Pick<Validity, "notBeforeMs">): boolean {
    const { view } = this.#store;
    if (this.#guidance.isCurrent()) return effectiveRole(view, nodeId) !== "manager";
    const node = view.table("nodes").get(nodeId);
    if (node === undefined && this.#removed.has(nodeId)) return true;
    // The caller may be the leader, and the only source of the entries that made it a manager.
    if (!this.#guidance.isLed()) return false;
    if (node === undefined) return certificate.notBeforeMs + SURELY_RECORDED_MS < this.#stateMs;
    if (effectiveRole(view, nodeId) === "manager" || node.certificatePem === "") return false;
    const { notBeforeMs } = validityOf(new X509Certificate(node.certificatePem));
    return certificate.notBeforeMs <= notBeforeMs;
  }

  /** Whether the last certificate that the node got is valid. */
  isValid(nodeId: string, nowMs: number): boolean {
    const { certificatePem = "" } = this.#store.view.table("nodes").get(nodeId) ?? {};
    return (
      certificatePem !== "" && validityOf(new X509Certificate(certificatePem)).notAfterMs > nowMs
    );
  }

  /** Whether the certificate is the last one that the node got. */
  isLast(nodeId: string, certificate: X509Certificate): boolean {
    const { certificatePem = "" } = this.#store.view.table("nodes").get(nodeId) ?? {};
    const late = this.#late.get(nodeId);
    return [certificatePem, late && late.untilMs > this.#stateMs ? late.pem : ""].some(
      pem => pem !== "" && new X509Certificate(pem).raw.equals(certificate.raw),
    );
  }

  #noteRenewal({ id, before, after }: NodeEvent, nowMs: number): void {
    if (after === null) this.#late.delete(id);
    if (before === null || after === null || before.certificatePem === after.certificatePem) return;
    const { certificatePem: pem } = before;
    if (pem === "") return;
    const { notBeforeMs, notAfterMs } = validityOf(new X509Certificate(pem));
    const isLate = notBeforeMs > nowMs || notAfterMs <= nowMs;
    if (isLate) this.#late.set(id, { pem, untilMs: nowMs + LATE_MS });
  }

  #note(event: RowEvent, nowMs: number): void {
    if (event.table !== "nodes") return;
    this.#noteRenewal(event, nowMs);
    if (event.after === null) this.#removed.add(event.id);
  }

  /** A snapshot has no time, so this takes the time of its latest row. */
  #readTime(): void {
    const { view } = this.#store;
    const rows: RowMeta[] = [...view.table("cluster").all(), ...view.table("nodes").unordered()];
    for (const { updatedAtMs } of rows) this.#stateMs = Math.max(this.#stateMs, updatedAtMs);
  }
}

/** Whether the change can take away the rights of a manager or node. */
export function takesRights(event: RowEvent): boolean {
  if (event.table === "members") return event.after === null;
  if (event.table !== "nodes") return false;
  return event.after === null || event.after.spec.Role !== event.before?.spec.Role;
}
