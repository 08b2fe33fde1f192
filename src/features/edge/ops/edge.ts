import { X509Certificate } from "node:crypto";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { ofAnyProject } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { operation } from "../../../control/operation.ts";
import type { None } from "../../../control/views.ts";
import type { EdgeView } from "../../../model/answers/edge-view.ts";
import { hostName, siteName } from "../../../model/service/options/host-names.ts";
import type { Change } from "../../../model/state/change.ts";
import { frontOf, isWildcard } from "../../../model/state/edge.ts";
import { validityOf } from "../../../pki/certificate.ts";
import { loadCaKey } from "../../../pki/keys.ts";
import { splitChain } from "../acme/public-trust.ts";
import { edgeView } from "../core/edge-view.ts";
import { askTraffic, withTraffic } from "../core/site-traffic.ts";
import { checkImport, checkRetry, shownEdge } from "./access.ts";

/** The tolerance for a certificate's start time, because its issuer's clock may be ahead. */
const CLOCK_ERROR_MS = 10 * 60_000;

async function getEdge({ view, nowMs, asker, signal }: OperationContext): Promise<EdgeView> {
  const edge = edgeView(view, nowMs);
  if (asker === null || edge.sites.length === 0) return edge;
  const traffic = await askTraffic(view, asker, signal);
  return { ...edge, sites: edge.sites.map(site => withTraffic(site, traffic)) };
}

/**
 * Has the certificate ordered now, ignoring any backoff. If a user had imported one, swarmd manages the
 * name from now on, and serves the imported certificate until the new one is issued.
 */
async function retryCertificate(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<None> {
  if (isWildcard(name) || frontOf(ctx.view).noCertificates) {
    const which = isWildcard(name) ? "for wildcards" : "with --no-certificates";
    const text = `swarmd orders no certificates ${which}: \`swarmd edge import\` stores your own`;
    throw rpcError("failed_precondition", text);
  }
  const id = hostName(name) ?? name;
  const row = ctx.view.table("certificates").get(id);
  if (row === undefined) {
    throw rpcError("not_found", `no certificate was ordered for ${name}: see \`swarmd edge ls\``);
  }
  // An order time of 0 means now.
  const fields = { orderAtMs: 0 };
  if (row.imported === true) {
    // Rewrites the whole row without `imported`, so that swarmd manages this certificate from now on.
    const { version: ifVersion, createdAtMs, updatedAtMs, imported, ...kept } = row;
    const ordered = { ...kept, ...fields };
    await ctx.submit([{ op: "update", table: "certificates", ifVersion, row: ordered }]);
  } else await ctx.submit([{ op: "patch", table: "certificates", id, fields }]);
  return {};
}

interface ImportCertificateArgs {
  readonly name: string;
  readonly certificatePem: string;
  readonly keyPem: string;
}

/** Stores a user's own certificate. The name may be a wildcard (`*.`). */
async function importCertificate(
  ctx: OperationContext,
  { name, certificatePem, keyPem }: ImportCertificateArgs,
): Promise<{ readonly id: string; readonly expiresAtMs: number }> {
  const id = siteName(name);
  if (id === null) throw new SwarmError("invalid_argument", `'${name}' is not a valid host name`);
  const certificate = readCertificate(certificatePem, "the certificate");
  // This loop only validates the chain: `readCertificate` throws if one of its certificates cannot be read.
  for (const pem of splitChain(certificatePem)) {
    readCertificate(pem, "a certificate of the chain");
  }
  const key = loadCaKey(keyPem, "the key");
  if (!certificate.checkPrivateKey(key)) {
    throw new SwarmError("invalid_argument", "the key does not match the certificate");
  }
  // A wildcard is checked with an example of a name that it covers.
  if (certificate.checkHost(id.replace("*", "any")) === undefined) {
    const names = certificate.subjectAltName ?? certificate.subject;
    throw new SwarmError("invalid_argument", `the certificate is for ${names}, not for ${id}`);
  }
  const { notBeforeMs, notAfterMs: expiresAtMs } = validityOf(certificate);
  if (expiresAtMs <= ctx.nowMs) {
    throw new SwarmError("invalid_argument", `the certificate expired on ${certificate.validTo}`);
  }
  if (notBeforeMs > ctx.nowMs + CLOCK_ERROR_MS) {
    const { validFrom } = certificate;
    throw new SwarmError("invalid_argument", `the certificate is not valid before ${validFrom}`);
  }
  const row = {
    id,
    certificatePem,
    keyPem,
    expiresAtMs,
    imported: true as const,
    orderAtMs: 0,
    order: null,
    failures: 0,
    problem: "",
  };
  await ctx.exclusive(["host names"], () => {
    const isKnown = ctx.view.table("certificates").get(id) !== undefined;
    const change: Change = isKnown
      ? { op: "patch", table: "certificates", id, fields: row }
      : { op: "create", table: "certificates", row };
    return ctx.submit([change]);
  });
  return { id, expiresAtMs };
}

export function readCertificate(pem: string, what: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new SwarmError("invalid_argument", `${what} cannot be read: ${errorMessage(error)}`);
  }
}

export const EDGE_OPERATIONS = {
  /** The host names of services, and the nodes that serve them. The leader asks for their traffic. */
  "edge.get": operation({
    kind: "leader",
    access: {
      role: "view",
      on: ofAnyProject,
      show: shownEdge,
    },
    run: getEdge,
  }),
  /** Orders the certificate of a name now. */
  "edge.retry": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofAnyProject, check: checkRetry },
    run: retryCertificate,
  }),
  /** Stores a certificate of the user. */
  "edge.import": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofAnyProject, check: checkImport },
    run: importCertificate,
  }),
};
