import { countParam } from "../../api/http/query.ts";
import { type ApiRoute, operationRoutesOf, required } from "../../api/route.ts";
import { BOOL, STRING, STRINGS, struct } from "../../model/api/shape.ts";
import type { EdgeOperations } from "./operations.ts";

const operationRoute = operationRoutesOf<EdgeOperations>();

/** Routes of swarmd for host names of services. */
export const EDGE_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/edge",
    page: "read",
    operation: "edge.get",
    help:
      "Returns the host names of services with their certificates and recent traffic, and the nodes " +
      "that serve them.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/edge/requests/{name}",
    operation: "edge.requests",
    query: { after: countParam(0), count: countParam(100) },
    args: ({ params, query }) => ({ ...params, afterMs: query.after, count: query.count }),
    help:
      "Returns the newest requests to a host name: at most `count` (100), and only those after `after` " +
      "in epoch milliseconds.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/edge/on",
    operation: "edge.on",
    body: struct("settings", {
      Authority: STRING,
      AuthorityRoot: STRING,
      Email: STRING,
      Constraints: STRINGS,
      EabKeyID: STRING,
      EabKey: STRING,
      Trusted: STRINGS,
      ProxyProtocol: BOOL,
      TrustedOnly: BOOL,
      NoCertificates: BOOL,
      NoCompression: BOOL,
    }),
    args: ({
      body: { Authority, AuthorityRoot, Email, Constraints, EabKeyID, EabKey, ...front },
    }) => ({
      ...(Authority !== undefined && { authority: Authority }),
      ...(AuthorityRoot !== undefined && { authorityRootPem: AuthorityRoot }),
      ...(Email !== undefined && { email: Email }),
      ...(Constraints !== undefined && { constraints: Constraints }),
      ...((EabKeyID ?? EabKey) !== undefined && {
        binding: { id: EabKeyID ?? "", key: EabKey ?? "" },
      }),
      front: {
        ...(front.Trusted !== undefined && { trusted: front.Trusted }),
        ...(front.ProxyProtocol !== undefined && { proxyProtocol: front.ProxyProtocol }),
        ...(front.TrustedOnly !== undefined && { trustedOnly: front.TrustedOnly }),
        ...(front.NoCertificates !== undefined && { noCertificates: front.NoCertificates }),
        ...(front.NoCompression !== undefined && { noCompression: front.NoCompression }),
      },
    }),
    help:
      "Starts serving host names, or changes the given settings: `Authority` (URL of an ACME " +
      "directory), `AuthorityRoot` (PEM), `Email`, `Constraints` for the nodes, and `EabKeyID` " +
      "with `EabKey` (external account binding). For a proxy in front: `Trusted` (its networks, or " +
      "`cloudflare`), `ProxyProtocol`, `TrustedOnly` and `NoCertificates`. `NoCompression` turns the " +
      "compression of responses off.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/edge/maintenance/{name}",
    operation: "edge.maintenance",
    body: struct("maintenance", { On: BOOL, Page: STRING }),
    args: ({ params, body: { On, Page } }) => ({
      ...params,
      isOn: required(On, "On"),
      ...(Page !== undefined && { page: Page }),
    }),
    help:
      "Begins (`On`) or ends the maintenance of a host name. `Page` is the HTML for visitors; an empty " +
      "string restores swarmd's own.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/edge/off",
    operation: "edge.off",
    help: "Stops serving host names. Certificates are kept.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/edge/certificates/{name}/retry",
    operation: "edge.retry",
    help: "Orders the certificate of a host name now.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/edge/certificates/{name}",
    operation: "edge.import",
    body: struct("certificate", { Certificate: STRING, Key: STRING }),
    args: ({ params, body: { Certificate = "", Key = "" } }) => ({
      ...params,
      certificatePem: Certificate,
      keyPem: Key,
    }),
    help: "Stores your own certificate: `Certificate` with its chain, and `Key`, both in PEM.",
  }),
] as const satisfies readonly ApiRoute[];
