import { SwarmError } from "../../base/errors.ts";
import type { ApiRoute, Exchange } from "../exchange.ts";

type Body = Readonly<Record<string, unknown>>;

/** An absent text is empty. */
function textIn(body: Body, name: string): string {
  const value = body[name] ?? "";
  if (typeof value === "string") return value;
  throw new SwarmError("invalid_argument", `${name} must be a text`);
}

function textsIn(body: Body, name: string): readonly string[] {
  const value = body[name] ?? [];
  if (Array.isArray(value) && value.every(item => typeof item === "string")) return value;
  throw new SwarmError("invalid_argument", `${name} must be a list of texts`);
}

async function show(exchange: Exchange): Promise<void> {
  exchange.reply(200, await exchange.control().call("edge.get", {}, exchange.signal));
}

/** Settings that the body does not have stay as they are. */
async function start(exchange: Exchange): Promise<void> {
  const body = await exchange.jsonObject("settings");
  const settings = {
    ...("Authority" in body && { authority: textIn(body, "Authority") }),
    ...("AuthorityRoot" in body && { authorityRootPem: textIn(body, "AuthorityRoot") }),
    ...("Email" in body && { email: textIn(body, "Email") }),
    ...("Constraints" in body && { constraints: textsIn(body, "Constraints") }),
    ...(("EabKeyID" in body || "EabKey" in body) && {
      binding: { id: textIn(body, "EabKeyID"), key: textIn(body, "EabKey") },
    }),
  };
  exchange.reply(200, await exchange.control().call("edge.on", settings, exchange.signal));
}

async function stop(exchange: Exchange): Promise<void> {
  exchange.reply(200, await exchange.control().call("edge.off", {}, exchange.signal));
}

async function retry(exchange: Exchange): Promise<void> {
  const args = { name: exchange.param("name") };
  exchange.reply(200, await exchange.control().call("edge.retry", args, exchange.signal));
}

async function importCertificate(exchange: Exchange): Promise<void> {
  const body = await exchange.jsonObject("certificate");
  const args = {
    name: exchange.param("name"),
    certificatePem: textIn(body, "Certificate"),
    keyPem: textIn(body, "Key"),
  };
  exchange.reply(200, await exchange.control().call("edge.import", args, exchange.signal));
}

const DEFAULT_COUNT = 100;

async function requests(exchange: Exchange): Promise<void> {
  const args = {
    name: exchange.param("name"),
    afterMs: countParam(exchange.query, "after", 0),
    count: countParam(exchange.query, "count", DEFAULT_COUNT),
  };
  exchange.reply(200, await exchange.control().call("edge.requests", args, exchange.signal));
}

function countParam(query: URLSearchParams, name: string, otherwise: number): number {
  const text = query.get(name) ?? `${otherwise}`;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new SwarmError("invalid_argument", `${name} must be a whole number, not '${text}'`);
}

/** Routes of swarmd for host names of services. */
export const EDGE_ROUTES = [
  {
    method: "GET",
    pattern: "/swarmd/v1/edge",
    handler: show,
    help: "Returns the host names of services with their certificates, and the nodes that serve them.",
  },
  {
    method: "GET",
    pattern: "/swarmd/v1/edge/requests/{name}",
    handler: requests,
    help:
      "Returns the newest requests to a host name: at most `count` (100), and only those after `after` " +
      "in epoch milliseconds.",
  },
  {
    method: "POST",
    pattern: "/swarmd/v1/edge/on",
    handler: start,
    help:
      "Starts to serve host names, or changes the given settings: `Authority` (URL of an ACME directory), " +
      "`AuthorityRoot` (PEM), `Email`, `Constraints` for the nodes, and `EabKeyID` with `EabKey` " +
      "(external account binding).",
  },
  {
    method: "POST",
    pattern: "/swarmd/v1/edge/off",
    handler: stop,
    help: "Serves host names no longer. Certificates are kept.",
  },
  {
    method: "POST",
    pattern: "/swarmd/v1/edge/certificates/{name}/retry",
    handler: retry,
    help: "Orders the certificate of a host name now.",
  },
  {
    method: "POST",
    pattern: "/swarmd/v1/edge/certificates/{name}",
    handler: importCertificate,
    help: "Stores a certificate of the user: `Certificate` with its chain, and `Key`, both in PEM.",
  },
] as const satisfies readonly ApiRoute[];
