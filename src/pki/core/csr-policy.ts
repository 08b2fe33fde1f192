import { assert, SwarmError } from "../../base/errors.ts";
import { isId } from "../../base/ids.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../base/units.ts";
import { type NodeName, unitOfRole } from "./names.ts";

/**
 * The validity of a new certificate begins this long ago, so that hosts with slow clocks accept it.
 */
export const CERT_BACKDATE_MS = MS_PER_HOUR;
/** It begins up to a day earlier if a clock is further behind than that, with this margin. */
const CLOCK_MARGIN_MS = 5 * 60_000;
/** This part of the lifetime is the limit, because renewals count from the beginning. */
const MAX_EARLIER_PART = 0.05;
/** Docker's lower bound of `--cert-expiry`. */
export const MIN_CERT_EXPIRY_MS = MS_PER_HOUR;
export const ROOT_CA_LIFE_MS = 20 * 365 * MS_PER_DAY;
/** The same for a root certificate, which is made before other clocks are known. */
export const ROOT_BACKDATE_MS = MS_PER_DAY;
/** Larger requests are not read. One with a P-256 key has about 250 bytes. */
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
  /** The earliest time that a clock of the cluster shows. */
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

/** `behindMs` is how far the slowest clock is behind that of the issuer. */
function backdateMs(behindMs: number, expiryMs: number): number {
  const earlierMs = Math.min(MS_PER_DAY, expiryMs * MAX_EARLIER_PART);
  const wantedMs = behindMs + CLOCK_MARGIN_MS;
  return Math.max(CERT_BACKDATE_MS, Math.min(wantedMs, CERT_BACKDATE_MS + earlierMs));
}
