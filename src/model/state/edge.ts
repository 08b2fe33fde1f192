import { fnvHash } from "../../base/hash.ts";
import { PORT_MAX } from "../../base/units.ts";
import type { HostProtocol } from "./host-protocol.ts";
import type { EdgeFront, SiteCertificate } from "./rows.ts";
import type { StateView, TableView } from "./view.ts";

/**
 * The *edge* is the reverse proxy that serves the host names of services. This file has the settings that
 * the leader sends to its nodes (docs/design/edge.md).
 *
 * The proxy does not connect to containers. It connects to a loopback address and an *edge port* on its own
 * host, and the kernel forwards the connection to a task of the service.
 */

/** The id of the row in the table `edge`, and of the settings that nodes get. No host has this name. */
export const EDGE_ID = "@edge";

/**
 * The proxy on a host reaches services at addresses of this network. They belong to the host itself, so
 * no other host and no container can use them.
 */
export const EDGE_NETWORK = "127.128.0.0/9";
/** The range of the edge's ports. It lies above Linux's ephemeral ports, and users rarely publish there. */
export const EDGE_PORT_MIN = 61_000;
export const EDGE_PORT_MAX = PORT_MAX;

/** STORED(0.2): a proxy that still runs since that release uses this address for all services. */
export const SHARED_EDGE_ADDRESS = "127.83.87.1";

/**
 * The loopback address at which the proxy reaches a port of a service. It is a hash of both, within
 * `EDGE_NETWORK`. Edge ports are soon reused for other services, but then with another address, so an
 * outdated route or a waiting request cannot reach the wrong service.
 */
export function edgeAddress(serviceId: string, target: number): string {
  const bits = fnvHash(`${target}/${serviceId}`);
  return `127.${128 + (bits >>> 25)}.${(bits >>> 17) & 255}.${1 + (bits % 254)}`;
}

export interface Destination {
  readonly address: string;
  readonly port: number;
}

export function destinationOf({ address = SHARED_EDGE_ADDRESS, port }: SiteRoute): Destination {
  return { address, port };
}

/** Requests below a path of a site go to a port of this host. */
export interface SiteRoute {
  /** The name of its service, for the history. */
  readonly owner?: string;
  /** Empty for the whole site, or a path such as `/api`. */
  readonly path: string;
  readonly address?: string;
  readonly port: number;
  readonly protocol: HostProtocol;
  /** The name to which visitors are sent instead. */
  readonly redirect?: string;
  /** The networks from which visitors may come. Absent: all. */
  readonly allow?: readonly string[];
  /** Absent: no password is needed. */
  readonly users?: SiteLogins;
  /** Set if `compose down` has removed the route's service. Visitors then get the maintenance page. */
  readonly isDown?: true;
}

/** The logins of a site, as hashes. Nodes never get the passwords. */
export interface SiteLogins {
  readonly salt: string;
  /** SHA-256 of each `SALT:USER:PASSWORD`, in hexadecimal. Without any, the site is closed. */
  readonly hashes: readonly string[];
}

/** A host name that the edge serves. */
export interface Site {
  /** The host name, or a wildcard such as `*.example.com`. */
  readonly id: string;
  readonly routes: readonly SiteRoute[];
  /** The certificate with its chain, then the key. Empty until there is one. */
  readonly pem: string;
  readonly isInMaintenance?: true;
  /** The page for 503, in base64. Absent: swarmd's own. */
  readonly page?: string;
}

/** The largest maintenance page. In base64, it must fit into one command to HAProxy. */
export const PAGE_BYTES_MAX = 8 * 1024;

/** Encodes HTML for `Site.page`. Line breaks become spaces, because HAProxy would write them as `%0A`. */
export function encodePage(html: string): string {
  return Buffer.from(html.replace(/\p{Cc}/gu, " ")).toString("base64");
}

/** An external load balancer requests this URL path to learn whether a host should get visitors. */
export const HEALTH_PATH = "/.well-known/swarmd/health";

/** The settings if there is no load balancer or CDN in front of the edge. */
export const NO_FRONT: EdgeFront = {
  trusted: [],
  proxyProtocol: false,
  trustedOnly: false,
  noCertificates: false,
};

export function isWildcard(name: string): boolean {
  return name.startsWith("*.");
}

/** The wildcard that covers a name. Its `*` stands for exactly one DNS label. */
export function wildcardOf(host: string): string {
  return `*.${host.slice(host.indexOf(".") + 1)}`;
}

export interface EdgeSettings {
  readonly id: typeof EDGE_ID;
  /** The account's thumbprint, which ends the answer to each ACME challenge (RFC 8555 section 8.1). */
  readonly thumbprint: string;
  /**
   * The load balancer or CDN in front of the edge. Here, its `trusted` list has only networks: the word
   * `cloudflare` is already replaced with Cloudflare's.
   */
  readonly front?: EdgeFront;
  /** Whether the node that gets the settings is drained, or so sick that visitors should go elsewhere. */
  readonly isDrained?: true;
}

/** The credentials that a certificate authority such as ZeroSSL requires for a new ACME account. */
export interface AccountBinding {
  readonly id: string;
  /** The secret, in base64url. It is used once, and not stored. */
  readonly key: string;
}

/** The settings of an account at a certificate authority. */
export interface AccountRequest {
  /** URL of the directory. */
  readonly authority: string;
  readonly rootPem: string;
  readonly keyPem: string;
  /** URL of the account; empty before it exists. */
  readonly account: string;
  readonly email: string;
  readonly binding: AccountBinding | undefined;
}

/** One change of what a node of the edge serves. */
export type EdgeChange =
  | { readonly action: "update"; readonly kind: "edge"; readonly item: EdgeSettings }
  | { readonly action: "update"; readonly kind: "site"; readonly item: Site }
  | { readonly action: "remove"; readonly kind: "edge" | "site"; readonly id: string };

/**
 * The certificate for a host name, which may have a row of its own and one for its wildcard. Its own wins
 * if a user has imported it, or if it lasts at least as long. A failed order leaves a row without a
 * certificate, and that must not hide an imported wildcard.
 */
export function certificateFor(
  certificates: TableView<SiteCertificate>,
  host: string,
): SiteCertificate | undefined {
  const own = certificates.get(host);
  const shared = certificates.get(wildcardOf(host));
  if (own === undefined || shared === undefined) return own ?? shared;
  return own.imported === true || own.expiresAtMs >= shared.expiresAtMs ? own : shared;
}

export function frontOf(view: StateView): EdgeFront {
  return view.table("edge").get(EDGE_ID)?.front ?? NO_FRONT;
}

/** The certificate that hosts serve for a name. With `--no-certificates`, only imported ones count. */
export function servedCertificate(view: StateView, host: string): SiteCertificate | undefined {
  const certificates = view.table("certificates");
  if (!frontOf(view).noCertificates) return certificateFor(certificates, host);
  return [host, wildcardOf(host)].map(id => certificates.get(id)).find(row => row?.imported);
}

export function isEdgeChange<T extends { readonly kind: string }>(
  change: T | EdgeChange,
): change is EdgeChange {
  return change.kind === "edge" || change.kind === "site";
}
