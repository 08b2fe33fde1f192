import { deepEqual } from "../../base/deep-equal.ts";
import { ignoresSiteRules } from "../../model/previous-release/abilities.ts";
import {
  compileConstraints,
  type NodeTest,
  readConstraints,
} from "../../model/service/constraint.ts";
import {
  concernsTraefik,
  type EdgeRoute,
  HostRoutes,
  labelledHosts,
  mostSpecific,
  type OwnedRoute,
} from "../../model/service/host-routes.ts";
import { isGuarded } from "../../model/service/options/host-guard.ts";
import { readService } from "../../model/service/read-service.ts";
import { findUsersSecret, readUsers } from "../../model/service/site-users.ts";
import type { Commit, RowEvent } from "../../model/state/change.ts";
import { hasCondition, mayChangeEffects, nodesUnder } from "../../model/state/conditions.ts";
import {
  EDGE_ID,
  type EdgeChange,
  type EdgeSettings,
  edgeAddress,
  encodePage,
  isWildcard,
  type Site,
  type SiteLogins,
  type SiteRoute,
  servedCertificate,
  wildcardOf,
} from "../../model/state/edge.ts";
import { allRemovedByDown } from "../../model/state/releases.ts";
import type { Edge, Node, Secret, Service, SiteCertificate } from "../../model/state/rows.ts";
import { trustedNetworks } from "../../model/state/trusted-proxies.ts";
import type { StateView } from "../../model/state/view.ts";
import { isHome } from "../../model/volumes/homes.ts";

type Items = ReadonlyMap<string, EdgeSettings | Site>;

const NONE: Items = new Map();

/** SHA-256 of a string, in hexadecimal. */
export type Digest = (text: string) => string;

const SALT_CHARS = 16;
const NO_LOGINS: SiteLogins = { salt: "none", hashes: [] };
/** A route that answers 503, for a service that `compose down` has removed. Nobody may log in there. */
const DOWN_ROUTE = { port: 0, protocol: "http", isDown: true, users: NO_LOGINS } as const;

/**
 * What the nodes of the edge (the reverse proxy) must serve. The leader derives it from the state, and
 * updates it with each commit. The items are one `EdgeSettings` under `EDGE_ID`, and one `Site` for each
 * host name, with its routes and its certificate.
 */
export class EdgeSites {
  readonly #digest: Digest;
  readonly #logins = new WeakMap<Secret, SiteLogins>();
  #items: Items = NONE;
  /** Variants of `#items` for drained and for old nodes, built on demand. */
  #variants: { drained?: Items; old?: Items } = {};
  #isOnEdge: NodeTest = () => false;
  /**
   * The sick hosts that visitors should avoid. Their proxies, like those of drained hosts, answer 503 at
   * the URL that external load balancers poll.
   */
  #diverted: ReadonlySet<string> = new Set();
  /** By host name: the routes of the services that `compose down` has just removed. */
  #down: ReadonlyMap<string, readonly EdgeRoute[]> = new Map();

  constructor(digest: Digest) {
    this.#digest = digest;
  }

  /** Rebuilds everything from the state. */
  reset(view: StateView): void {
    const edge = view.table("edge").get(EDGE_ID);
    this.#isOnEdge = edge === undefined ? () => false : nodeTest(edge);
    const names = [...view.table("services").all()].flatMap(labelledHosts);
    this.#rebuild(view, [EDGE_ID, ...this.#items.keys(), ...names, ...this.#readDown(view)]);
    this.#updateDiverted(view);
  }

  /** Rebuilds `#down`. Returns the host names that were or are down. */
  #readDown(view: StateView): readonly string[] {
    const before = this.#down;
    const routes = new HostRoutes(view);
    const removed = allRemovedByDown(view, ({ isRecent }) => isRecent);
    this.#down = Map.groupBy(
      removed.flatMap(spec => routes.served(spec)),
      ({ host }) => host,
    );
    return [...before.keys(), ...this.#down.keys()];
  }

  /**
   * Recomputes `#diverted` and returns whether it changed. If no healthy host could take the visitors, no
   * host is diverted.
   */
  #updateDiverted(view: StateView): boolean {
    const before = this.#diverted;
    const sick = new Set([...nodesUnder(view, "divert")].filter(id => !isCutOffWithData(view, id)));
    const takesVisitors = (node: Node): boolean =>
      node.status.state === "ready" &&
      node.spec.Availability !== "drain" &&
      // `edge` says why the node's proxy does not work, and is empty if it does.
      node.description?.edge === "" &&
      this.#isOnEdge(node) &&
      !sick.has(node.id);
    const hasOthers = sick.size > 0 && view.table("nodes").unordered().some(takesVisitors);
    this.#diverted = hasOthers ? sick : new Set();
    return !deepEqual([...before], [...this.#diverted]);
  }

  /** Applies a commit. Returns whether it may change what a node serves. */
  observe(commit: Commit, view: StateView): boolean {
    const { events } = commit;
    if (events.some(concernsAllSites)) {
      this.reset(view);
      return true;
    }
    const names = events.flatMap(event => this.#namesIn(event, view));
    // Releases record `compose down`, so they decide which names are down. While any name is down, other
    // changes matter too: another service may take over that name, also with a wildcard.
    const concernsDown =
      events.some(({ table }) => table === "releases") || (this.#down.size > 0 && names.length > 0);
    const hasChanged = this.#rebuild(
      view,
      concernsDown ? [...names, ...this.#readDown(view)] : names,
    );
    const haveHostsChanged = events.some(concernsHosts);
    const mayDivert = events.some(event => event.table === "volumes" || mayChangeEffects(event));
    const hasDiversionChanged = (haveHostsChanged || mayDivert) && this.#updateDiverted(view);
    return hasChanged || haveHostsChanged || hasDiversionChanged;
  }

  /** The names whose sites the event may change. */
  #namesIn(event: RowEvent, view: StateView): readonly string[] {
    if (this.#items.size === 0) return [];
    switch (event.table) {
      case "services":
        return [event.before, event.after].flatMap(labelledHosts);
      case "maintenance":
        return [event.id];
      case "certificates":
        if (!isWildcard(event.id)) return [event.id];
        return [event.id, ...[...this.#items.keys()].filter(name => wildcardOf(name) === event.id)];
      case "secrets":
        return view.table("services").unordered().filter(hasPassword).flatMap(labelledHosts);
      default:
        return [];
    }
  }

  /** Rebuilds these items and returns whether any changed. Unchanged items keep their identity. */
  #rebuild(view: StateView, ids: readonly string[]): boolean {
    if (ids.length === 0) return false;
    const routes = new HostRoutes(view);
    const changed = [...new Set(ids)]
      .map(id => [id, this.#itemOf(view, routes, id)] as const)
      .filter(([id, item]) => !deepEqual(item, this.#items.get(id)));
    if (changed.length === 0) return false;
    // Copy the map, because sessions compare with the one that they have sent.
    const items = new Map(this.#items);
    for (const [id, item] of changed) {
      if (item === undefined) items.delete(id);
      else items.set(id, item);
    }
    this.#items = items;
    this.#variants = {};
    return true;
  }

  /** The settings and sites for a node. Empty if the node is not on the edge. */
  itemsFor(node: Node | undefined): Items {
    if (node?.description?.edge === undefined || !this.#isOnEdge(node)) return NONE;
    // The node is too old for redirects and access rules.
    if (ignoresSiteRules(node.description)) {
      this.#variants.old ??= withoutRules(this.#items);
      return this.#variants.old;
    }
    if (node.spec.Availability !== "drain" && !this.#diverted.has(node.id)) return this.#items;
    this.#variants.drained ??= mapItems(this.#items, item =>
      isSettings(item) ? { ...item, isDrained: true } : item,
    );
    return this.#variants.drained;
  }

  #itemOf(view: StateView, all: HostRoutes, id: string): EdgeSettings | Site | undefined {
    const edge = view.table("edge").get(EDGE_ID);
    if (edge === undefined) return undefined;
    if (id === EDGE_ID) {
      const { thumbprint, front } = edge;
      return {
        id,
        thumbprint,
        ...(front && { front: { ...front, trusted: trustedNetworks(front.trusted) } }),
      };
    }
    const routes = [
      ...all.at(id).flatMap(owned => this.#routeOf(view, owned) ?? []),
      ...this.#downRoutes(all, id),
    ];
    if (routes.length === 0) return undefined;
    const { isOn = false, page = "" } = view.table("maintenance").get(id) ?? {};
    return {
      id,
      routes,
      pem: pemOf(servedCertificate(view, id)),
      ...(isOn && { isInMaintenance: true }),
      ...(page !== "" && { page: encodePage(page) }),
    };
  }

  /**
   * Routes that answer 503 for the services that `compose down` has removed. They cover only paths that no
   * other service serves. Those would get 404, which tells crawlers and senders of webhooks to give up.
   */
  #downRoutes(all: HostRoutes, host: string): readonly SiteRoute[] {
    const down = this.#down.get(host);
    if (down === undefined) return [];
    const own = all.at(host);
    const served = (own.length > 0 ? own : all.at(wildcardOf(host))).map(({ route }) => route);
    // Only a wildcard such as `*.example.com` serves this name now. Any route for the name itself would
    // take all of its requests away from the wildcard.
    if (own.length === 0 && served.length > 0) return [];
    const paths = new Set(down.map(({ path }) => path));
    return [...paths]
      .filter(path => mostSpecific(served, path) === undefined)
      .map(path => ({ path, ...DOWN_ROUTE }));
  }

  #routeOf(view: StateView, { route, service }: OwnedRoute): SiteRoute | undefined {
    const { host, path, target, protocol } = route;
    const port = service.endpoint.edge?.find(other => other.target === target)?.published;
    if (port !== undefined) {
      const address = edgeAddress(service.id, target);
      return {
        path,
        owner: service.spec.Name,
        address,
        port,
        protocol,
        ...this.#rules(view, service, route),
      };
    }
    // The proxy reaches a service at a port that the allocator gives out, and this service has none. If the
    // allocator has yet to run, keep the previous route: without one the site would vanish for a moment,
    // and the hosts would drop its certificate.
    return service.allocated
      ? undefined
      : routesOf(this.#items.get(host)).find(other => other.path === path);
  }

  #rules(
    view: StateView,
    { spec }: Service,
    { redirect, allow, users }: EdgeRoute,
  ): Pick<SiteRoute, "redirect" | "allow" | "users"> {
    return {
      ...(redirect !== undefined && { redirect }),
      ...(allow !== undefined && { allow }),
      ...(users !== undefined && { users: this.#loginsOf(findUsersSecret(view, spec, users)) }),
    };
  }

  /**
   * Hashes a secret's logins. The salt comes from its random id, so that every leader sends the same
   * hashes.
   */
  #loginsOf(secret: Secret | undefined): SiteLogins {
    if (secret === undefined) return NO_LOGINS;
    return this.#logins.getOrInsertComputed(secret, () => {
      const salt = this.#digest(secret.id).slice(0, SALT_CHARS);
      const hashes = readUsers(secret).logins.map(login => this.#digest(`${salt}:${login}`));
      return { salt, hashes };
    });
  }
}

/**
 * Whether a sick host has at least half of the cluster's kept volumes, on a working disk. Visitors are not
 * diverted from such a host: the others need it for that data, so they would serve no better.
 */
function isCutOffWithData(view: StateView, nodeId: string): boolean {
  if (hasCondition(view.table("nodes").get(nodeId), "disk")) return false;
  const homes = view.table("volumes").unordered().filter(isHome);
  const own = homes.filter(home => home.nodeId === nodeId);
  return own.length > 0 && 2 * own.length >= homes.length;
}

function isSettings(item: EdgeSettings | Site): item is EdgeSettings {
  return "thumbprint" in item;
}

function mapItems(
  items: Items,
  change: (item: EdgeSettings | Site) => EdgeSettings | Site | null,
): Items {
  const changed = [...items.values()].flatMap(item => change(item) ?? []);
  return new Map(changed.map(item => [item.id, item]));
}

/** A node that would ignore the rules gets no route that has some. */
function withoutRules(items: Items): Items {
  const settings = items.get(EDGE_ID);
  const isTrustedOnly = settings && isSettings(settings) && settings.front?.trustedOnly;
  return mapItems(items, item => {
    if (isSettings(item)) return item;
    if (isWildcard(item.id)) return null;
    const isClosed = isTrustedOnly || item.isInMaintenance;
    const routes = item.routes.filter(
      route => !(isClosed || route.redirect || route.allow || route.users),
    );
    return routes.length === item.routes.length ? item : { ...item, routes };
  });
}

function nodeTest({ constraints }: Edge): NodeTest {
  const known = readConstraints(constraints);
  return known === null ? () => false : compileConstraints(known);
}

function concernsAllSites(event: RowEvent): boolean {
  if (event.table === "cluster")
    return !deepEqual(event.before?.foreignLabels, event.after?.foreignLabels);
  return event.table === "services"
    ? concernsTraefik(event.before, event.after)
    : event.table === "edge";
}

/** Whether a node may get other sites than before. */
function concernsHosts(event: RowEvent): boolean {
  if (event.table !== "nodes") return false;
  const { before, after } = event;
  const [was, is] = [before?.description, after?.description];
  return before?.spec !== after?.spec || was?.edge !== is?.edge || was?.version !== is?.version;
}

function hasPassword({ spec }: Service): boolean {
  const { hostGuard, traefikRoutes } = readService(spec);
  return [hostGuard, ...traefikRoutes].some(isGuarded);
}

function routesOf(item: EdgeSettings | Site | undefined): readonly SiteRoute[] {
  return item !== undefined && !isSettings(item) ? item.routes : [];
}

function pemOf(certificate: SiteCertificate | undefined): string {
  const { certificatePem = "", keyPem = "" } = certificate ?? {};
  return certificatePem === "" ? "" : `${certificatePem.trim()}\n${keyPem.trim()}\n`;
}

/** Remembers what one node was sent for the edge, and computes the next changes. */
export class NodeSites {
  #sent: Items = NONE;

  /** Everything, for a new session. */
  complete(items: Items): readonly EdgeChange[] {
    this.#sent = NONE;
    return this.incremental(items);
  }

  incremental(items: Items): readonly EdgeChange[] {
    if (items === this.#sent) return [];
    const changes: EdgeChange[] = [];
    for (const id of this.#sent.keys()) {
      if (!items.has(id)) changes.push({ action: "remove", kind: kindOf(id), id });
    }
    for (const [id, item] of items) {
      if (this.#sent.get(id) === item) continue;
      changes.push(
        isSettings(item)
          ? { action: "update", kind: "edge", item }
          : { action: "update", kind: "site", item },
      );
    }
    this.#sent = items;
    return changes;
  }
}

function kindOf(id: string): "edge" | "site" {
  return id === EDGE_ID ? "edge" : "site";
}
