import { assert, SwarmError } from "../../base/errors.ts";
import { isId } from "../../base/ids.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../base/units.ts";
import { type NodeName, unitOfRole } from "./names.ts";

/** New certificates are backdated by this much, so that hosts with slow clocks accept them. */
export const CERT_BACKDATE_MS = MS_PER_HOUR;
/** If a clock is further behind, backdating grows by up to a day to cover it, with this margin. */
const CLOCK_MARGIN_MS = 5 * 60_000;
/** The extra backdating is at most this share of the lifetime, because it also brings the renewal forward. */
const MAX_EXTRA_BACKDATE_SHARE = 0.05;
/** Docker's lower bound of `--cert-expiry`. */
export const MIN_CERT_EXPIRY_MS = MS_PER_HOUR;
export const ROOT_CA_LIFE_MS = 20 * 365 * MS_PER_DAY;
/** Backdating of a root certificate. It is generous, because no other clock is known when a root is made. */
export const ROOT_BACKDATE_MS = MS_PER_DAY;
/** Maximum size of a signing request. One with a P-256 key has about 250 bytes. */
export const MAX_CSR_BYTES = 16 * 1024;

export interface CertificatePlan {
  readonly commonName: string;
  readonly organizationalUnit: string;
  readonly organization: string;
  readonly dnsNames: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/**
 * The content of a node's certificate. The CA chooses id, role and cluster. The node only provides
 * its public key.
 */
export function planNodeCertificate(input: {
  readonly name: NodeName;
  readonly nowMs: number;
  /** The current time on the slowest clock of the cluster. */
  readonly slowestClockMs: number;
  readonly expiryMs: number;
  readonly rootNotAfterMs: number;
}): CertificatePlan {
  const { name, nowMs, slowestClockMs, rootNotAfterMs } = input;
  assert(isId(name.nodeId) && isId(name.clusterId), "certificates are issued for ids only");
  const expiryMs = Math.max(MIN_CERT_EXPIRY_MS, input.expiryMs);
  const notAfterMs = Math.min(nowMs + expiryMs, rootNotAfterMs);
  if (notAfterMs <= nowMs) {
    throw new SwarmError(
      "failed_precondition",
      "the cluster's root certificate has expired: rotate it with `swarmd ca --rotate`",
    );
  }
  const unit = unitOfRole(name.role);
  return {
    commonName: name.nodeId,
    organizationalUnit: unit,
    organization: name.clusterId,
    dnsNames: [unit, name.nodeId],
    notBeforeMs: nowMs - backdateMs(nowMs - slowestClockMs, expiryMs),
    notAfterMs,
  };
}

/** How far to backdate a certificate if the slowest clock is `behindMs` behind the issuer's. */
function backdateMs(behindMs: number, expiryMs: number): number {
  const maxExtraMs = Math.min(MS_PER_DAY, expiryMs * MAX_EXTRA_BACKDATE_SHARE);
  const wantedMs = behindMs + CLOCK_MARGIN_MS;
  return Math.max(CERT_BACKDATE_MS, Math.min(wantedMs, CERT_BACKDATE_MS + maxExtraMs));
}
