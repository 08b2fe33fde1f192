import type { HostProtocol } from "../service/options/host-names.ts";
import type { SiteCertificate } from "./rows.ts";
import type { TableView } from "./view.ts";

/** What the nodes of the edge need to serve the host names of services. */

/** The id of the row in the table `edge`, and of the settings that nodes get. No host has this name. */
export const EDGE_ID = "@edge";

/**
 * The proxy on a host reaches services at this address. It belongs to the host itself, so no other
 * host and no container can use it.
 */
export const EDGE_ADDRESS = "127.83.87.1";

/** Requests below a path of a site go to a port at EDGE_ADDRESS. */
export interface SiteRoute {
  /** Empty for the whole site, or a path such as `/api`. */
  readonly path: string;
  readonly port: number;
  readonly protocol: HostProtocol;
}

/** A host name that the edge serves. */
export interface Site {
  /** The host name. */
  readonly id: string;
  readonly routes: readonly SiteRoute[];
  /** The certificate with its chain, then the key. Empty until there is one. */
  readonly pem: string;
}

export interface EdgeSettings {
  readonly id: typeof EDGE_ID;
  /**
   * The answer to each challenge of the certificate authority ends with it (RFC 8555 section 8.1).
   */
  readonly thumbprint: string;
}

/** External account binding: what an authority such as ZeroSSL or Google gives its customers. */
export interface AccountBinding {
  readonly id: string;
  /** The secret, in base64url. It is used once, and not stored. */
  readonly key: string;
}

/** A new account at a certificate authority. */
export interface AccountRequest {
  /** URL of the directory. */
  readonly authority: string;
  readonly rootPem: string;
  readonly keyPem: string;
  readonly email: string;
  readonly binding: AccountBinding | undefined;
}

/** One change of what a node of the edge serves. */
export type EdgeChange =
  | { readonly action: "update"; readonly kind: "edge"; readonly item: EdgeSettings }
  | { readonly action: "update"; readonly kind: "site"; readonly item: Site }
  | { readonly action: "remove"; readonly kind: "edge" | "site"; readonly id: string };

/**
 * The certificate of the name itself, or that of all names below its domain if it lasts longer. So a
 * failed order hides no certificate that a user has stored.
 */
export function certificateFor(
  certificates: TableView<SiteCertificate>,
  host: string,
): SiteCertificate | undefined {
  const own = certificates.get(host);
  const shared = certificates.get(`*.${host.slice(host.indexOf(".") + 1)}`);
  if (own === undefined || shared === undefined) return own ?? shared;
  return own.imported === true || own.expiresAtMs >= shared.expiresAtMs ? own : shared;
}

export function isEdgeChange<T extends { readonly kind: string }>(
  change: T | EdgeChange,
): change is EdgeChange {
  return change.kind === "edge" || change.kind === "site";
}
