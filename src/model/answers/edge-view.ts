import type { Traffic } from "../node/edge-traffic.ts";
import type { EdgeFront } from "../state/rows.ts";

/** The state of the reverse proxy, as swarmd's own API returns it. */

export interface EdgeView {
  readonly isOn: boolean;
  /** URL of the certificate authority. */
  readonly authority: string;
  readonly email: string;
  /** Placement constraints of the nodes that serve the names. */
  readonly constraints: readonly string[];
  readonly front: EdgeFront;
  readonly sites: readonly SiteView[];
  readonly nodes: readonly EdgeNodeView[];
  /** Why host names in Traefik labels are not served. Empty if they are, or if no service has any. */
  readonly traefikNote: string;
}

export interface StartedEdge extends EdgeView {
  /** Why the authority cannot be used now; empty if it can. */
  readonly warning: string;
  /** Hosts from whose own addresses the edge expects the PROXY protocol. */
  readonly hostsTakenForProxies: readonly string[];
}

export interface SiteView {
  readonly host: string;
  /** Empty for the whole site. */
  readonly path: string;
  readonly service: string;
  readonly serviceId: string;
  /** The port in the containers. */
  readonly target: number;
  /** The ports on which the tasks listen, if `target` is not among them. */
  readonly otherPorts?: readonly number[];
  readonly running: number;
  readonly wanted: number;
  /** When the certificate expires, in epoch ms. 0 if there is none. */
  readonly expiresAtMs: number;
  /** When the next order of a missing certificate begins, in epoch ms. 0: now, or never. */
  readonly nextTryMs: number;
  /** Why the name does not work, and what to do. Empty if it works. */
  readonly problem: string;
  /** The name to which visitors are sent instead. */
  readonly redirect?: string;
  readonly isInMaintenance?: true;
  /** A warning if visitors can bypass the site's password or allow-list. */
  readonly warning?: string;
  /** The requests of the last minutes, on all hosts. Absent if unknown. */
  readonly traffic?: Traffic;
}

/** The URL of a site. It has `http` only with `--no-certificates`, if the name has no certificate. */
export function siteUrl(
  { host, path, expiresAtMs }: Pick<SiteView, "host" | "path" | "expiresAtMs">,
  front: EdgeFront | undefined,
): string {
  const isPlain = front?.noCertificates === true && expiresAtMs === 0;
  return `${isPlain ? "http" : "https"}://${host}${path}`;
}

export interface EdgeNodeView {
  readonly hostname: string;
  /** Why this node does not serve the names. Empty if it does. */
  readonly problem: string;
}
