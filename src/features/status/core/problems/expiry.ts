import { listed } from "../../../../base/text.ts";
import { MS_PER_DAY } from "../../../../base/units.ts";
import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { renewalCommand, replaces } from "../../../../model/state/access-entries.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { plural } from "../../../../model/text/amounts.ts";

/** The validity of the root certificate, or of a node's. */
export interface CertificateSpan {
  /** Null for the root. */
  readonly nodeId: string | null;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

const KEY_WARNING_MS = 14 * MS_PER_DAY;
const CERTIFICATE_WARNING_MS = 30 * MS_PER_DAY;
/**
 * A warning also needs less than this share of the validity to be left. Nodes renew their certificates well
 * before that, so short-lived certificates cause no warning.
 */
const LAST_SHARE = 0.1;

function expiresSoon(fromMs: number, untilMs: number, warningMs: number, nowMs: number): boolean {
  return untilMs - nowMs < Math.min(warningMs, LAST_SHARE * (untilMs - fromMs));
}

function timeLeft(untilMs: number, nowMs: number): string {
  const days = plural(Math.floor(Math.abs(untilMs - nowMs) / MS_PER_DAY), "day");
  return untilMs > nowMs ? `${days} left` : `it expired ${days} ago`;
}

const EXPIRY = { kind: "expiry", level: "warning", link: "#/managers", owner: "" } as const;

/** Certificates of the cluster and access keys that expire soon. `siteProblems` covers those of sites. */
export function expiryProblems(
  view: StateView,
  certificates: readonly CertificateSpan[],
  nowMs: number,
): readonly Problem[] {
  const expiring = certificates.filter(({ notBeforeMs, notAfterMs }) =>
    expiresSoon(notBeforeMs, notAfterMs, CERTIFICATE_WARNING_MS, nowMs),
  );
  const root = expiring.find(({ nodeId }) => nodeId === null);
  const hosts = expiring
    .map(({ nodeId }) => nodeId)
    .filter(id => id !== null)
    .map(id => nodeHostname(view, id));
  const problems = keyProblems(view, nowMs);
  if (root !== undefined) {
    problems.push({
      ...EXPIRY,
      key: "expiry/root",
      text: "The root certificate of the cluster expires soon",
      detail: timeLeft(root.notAfterMs, nowMs),
      command: "swarmd ca --rotate",
    });
  } else if (hosts.length > 0) {
    problems.push({
      ...EXPIRY,
      key: "expiry/nodes",
      text: "Certificates of nodes expire soon",
      detail: `not renewed: ${listed(hosts)}`,
      command: `swarmd host ssh ${hosts[0]} journalctl -u swarmd`,
    });
  }
  return problems;
}

/** Warns about access keys that expire soon, except for short-lived keys and those that have a successor. */
function keyProblems(view: StateView, nowMs: number): Problem[] {
  const keys = view.table("access").unordered();
  return [...Map.groupBy(keys, ({ name, project }) => `${name}/${project}`)].flatMap(
    ([user, own]) => {
      // The user's longest-lasting key with the highest role. A later key with a lower role does not
      // replace it.
      const last = own.reduce((a, b) => {
        const [earlier, later] = a.expiresAtMs > b.expiresAtMs ? [b, a] : [a, b];
        return replaces(later, earlier) ? later : earlier;
      });
      const { name, createdAtMs, expiresAtMs } = last;
      const isShortLived = expiresAtMs - createdAtMs < KEY_WARNING_MS;
      if (isShortLived || !expiresSoon(createdAtMs, expiresAtMs, KEY_WARNING_MS, nowMs)) return [];
      return {
        ...EXPIRY,
        key: `expiry/key/${user}`,
        text: `The key of ${name} ${expiresAtMs > nowMs ? "expires soon" : "has expired"}`,
        detail: timeLeft(expiresAtMs, nowMs),
        command: renewalCommand(last),
      };
    },
  );
}
