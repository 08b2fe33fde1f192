import type { Clock } from "../base/clock.ts";
import type { AuditFinding } from "../model/node/data-path.ts";
import type { OverlayCounters } from "./counters.ts";

/** Findings kept for each network, the newest last. */
export const MAX_FINDINGS = 10;

export interface AuditRecord {
  /** Time of the last audit in epoch ms; 0 before the first. */
  readonly auditedAtMs: number;
  /** Repairs since the daemon's start. */
  readonly repairs: number;
  readonly findings: readonly AuditFinding[];
}

const NEVER: AuditRecord = { auditedAtMs: 0, repairs: 0, findings: [] };

/**
 * Keeps what audits (upkeep/data-path-auditor.ts) have found and repaired, for reports to managers. A
 * `scope` is a network's id or `HOST_SCOPE`.
 */
export class AuditFindings {
  readonly #clock: Clock;
  readonly #counters: OverlayCounters;
  readonly #records = new Map<string, AuditRecord>();

  constructor(deps: { readonly clock: Clock; readonly counters: OverlayCounters }) {
    this.#clock = deps.clock;
    this.#counters = deps.counters;
  }

  of(scope: string): AuditRecord {
    return this.#records.get(scope) ?? NEVER;
  }

  /** Records an audit. `what` describes the fault that it found, or is null. */
  record(scope: string, what: string | null): void {
    const { repairs, findings } = this.of(scope);
    this.#counters.audits += 1;
    if (what !== null) this.#counters.repairs += 1;
    const atMs = this.#clock.nowMs();
    const next =
      what === null
        ? { repairs, findings }
        : { repairs: repairs + 1, findings: [...findings, { atMs, what }].slice(-MAX_FINDINGS) };
    this.#records.set(scope, { ...next, auditedAtMs: atMs });
  }

  forget(scope: string): void {
    this.#records.delete(scope);
  }
}

/** The scope for findings about the host itself. */
export const HOST_SCOPE = "host";
