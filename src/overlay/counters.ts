/** Counters of this node's overlay networks since the daemon's start. */
export interface OverlayCounts {
  /** Programmed changes, and failed attempts. */
  readonly changes: number;
  readonly failures: number;
  /** Audits, and audits that found something wrong. */
  readonly audits: number;
  readonly repairs: number;
}

/** Plain numbers, for whoever shows them. */
export class OverlayCounters implements OverlayCounts {
  changes = 0;
  failures = 0;
  audits = 0;
  repairs = 0;

  /** The present values. */
  read(): OverlayCounts {
    const { changes, failures, audits, repairs } = this;
    return { changes, failures, audits, repairs };
  }
}
