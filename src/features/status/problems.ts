import { ifValid } from "../../base/errors.ts";
import { Sites } from "../../control/core/services/sites.ts";
import type { Problem } from "../../model/answers/problem.ts";
import { heldCertificate } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { newDueTimesReader } from "../../orchestrator/due-times.ts";
import { parseCertificate, type Validity, validityOf } from "../../pki/certificate.ts";
import { bucketView } from "../backups/core/bucket-view.ts";
import type { TrafficBySite } from "../edge/core/site-traffic.ts";
import type { CertificateSpan } from "./core/problems/expiry.ts";
import { type ProblemFacts, problemsOf } from "./core/problems/problems.ts";

/** Cached by row, because parsing a certificate takes longer than all other checks together. */
const VALIDITIES = new WeakMap<object, Validity | null>();

/** The problems as this manager sees them. `traffic` is empty unless this manager is the leader. */
export function findProblems(
  view: StateView,
  { nowMs, managers }: Pick<ProblemFacts, "nowMs" | "managers">,
  traffic: TrafficBySite,
): readonly Problem[] {
  const sites = new Sites(view, nowMs).all();
  const { backups } = bucketView(view, nowMs, newDueTimesReader());
  return problemsOf(view, {
    nowMs,
    managers,
    sites,
    traffic,
    backups,
    certificates: certificateSpans(view),
  });
}

/**
 * The validity of the root certificate and of each ready node's. A node that is down cannot renew its
 * certificate, and is already reported.
 */
function certificateSpans(view: StateView): readonly CertificateSpan[] {
  const spans: CertificateSpan[] = [];
  const add = (row: object, nodeId: string | null, pem: string): void => {
    const validity = VALIDITIES.getOrInsertComputed(row, () => readValidity(pem));
    if (validity) spans.push({ nodeId, ...validity });
  };
  for (const cluster of view.table("cluster").all()) add(cluster, null, cluster.rootCa.certPem);
  for (const node of view.table("nodes").unordered()) {
    if (node.status.state === "ready") add(node, node.id, heldCertificate(node));
  }
  return spans;
}

/** Null if the certificate is missing or invalid. */
function readValidity(pem: string): Validity | null {
  return pem === "" ? null : ifValid(() => validityOf(parseCertificate(pem, "the certificate")));
}
