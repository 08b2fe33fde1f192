import { STRING, STRINGS, struct } from "../../model/api/shape.ts";
import { countParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

/** Routes of swarmd for host names of services. */
export const EDGE_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/edge",
    page: "read",
    operation: "edge.get",
    help: "Returns the host names of services with their certificates, and the nodes that serve them.",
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
    }),
    args: ({ body: { Authority, AuthorityRoot, Email, Constraints, EabKeyID, EabKey } }) => ({
      ...(Authority !== undefined && { authority: Authority }),
      ...(AuthorityRoot !== undefined && { authorityRootPem: AuthorityRoot }),
      ...(Email !== undefined && { email: Email }),
      ...(Constraints !== undefined && { constraints: Constraints }),
      ...((EabKeyID ?? EabKey) !== undefined && {
        binding: { id: EabKeyID ?? "", key: EabKey ?? "" },
      }),
    }),
    help:
      "Starts serving host names, or changes the given settings: `Authority` (URL of an ACME " +
      "directory), `AuthorityRoot` (PEM), `Email`, `Constraints` for the nodes, and `EabKeyID` " +
      "with `EabKey` (external account binding).",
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
    args: ({ params }) => params,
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
