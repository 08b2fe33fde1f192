import { deepEqual } from "../../base/deep-equal.ts";
import { addTo } from "../../base/group-by.ts";
import {
  compileConstraints,
  type NodeTest,
  readConstraints,
} from "../../model/service/constraint.ts";
import { concernsTool } from "../../model/service/foreign-labels.ts";
import { HostRoutes } from "../../model/service/host-routes.ts";
import { routeKey } from "../../model/service/options/host-names.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Commit, RowEvent } from "../../model/state/change.ts";
import {
  certificateFor,
  EDGE_ID,
  type EdgeChange,
  type EdgeSettings,
  edgeAddress,
  type Site,
  type SiteRoute,
} from "../../model/state/edge.ts";
import type { Edge, Node, Service, SiteCertificate } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";

type Items = ReadonlyMap<string, EdgeSettings | Site>;

const NONE: Items = new Map();

/** The host names and certificates for the nodes of the edge. The leader derives them from the state. */
export class EdgeSites {
  #items: Items = NONE;
  #isOnEdge: NodeTest = () => false;

  /** Rebuilds everything from the state. */
  reset(view: StateView): void {
    const edge = view.table("edge").get(EDGE_ID);
    this.#isOnEdge = edge === undefined ? () => false : nodeTest(edge);
    this.#items =
      edge === undefined ? NONE : withKnown(itemsOf(view, edge, this.#items), this.#items);
  }

  /** Applies a commit. Returns whether it may change what a node serves. */
  observe(commit: Commit, view: StateView): boolean {
    if (!commit.events.some(event => concernsEdge(event))) return false;
    this.reset(view);
    return true;
  }

  /** Empty for a node that is not on the edge. */
  itemsFor(node: Node | undefined): Items {
    const canServe = node?.description?.edge !== undefined;
    return node !== undefined && canServe && this.#isOnEdge(node) ? this.#items : NONE;
  }
}

function nodeTest({ constraints }: Edge): NodeTest {
  const known = readConstraints(constraints);
  return known === null ? () => false : compileConstraints(known);
}

function concernsEdge(event: RowEvent): boolean {
  if (event.table === "cluster") {
    return !deepEqual(event.before?.foreignLabels, event.after?.foreignLabels);
  }
  if (event.table === "edge") return true;
  if (event.table === "certificates") {
    // The other fields change with each try of an order.
    const { before, after } = event;
    return before?.certificatePem !== after?.certificatePem || before?.imported !== after?.imported;
  }
  if (event.table === "nodes") {
    const { before, after } = event;
    return before?.spec !== after?.spec || before?.description?.edge !== after?.description?.edge;
  }
  if (event.table !== "services") return false;
  return [event.before, event.after].some(row => row !== null && mayConcern(row));
}

/** Whether the service has a name, or runs the tool that has priority for some names. */
function mayConcern(service: Service): boolean {
  const { hostRoutes, traefikRoutes } = readService(service.spec);
  return hostRoutes.length + traefikRoutes.length > 0 || concernsTool(service, "traefik");
}

function itemsOf(view: StateView, edge: Edge, known: Items): Map<string, EdgeSettings | Site> {
  const items = new Map<string, EdgeSettings | Site>();
  items.set(EDGE_ID, { id: EDGE_ID, thumbprint: edge.thumbprint });
  const routes = new Map<string, SiteRoute[]>();
  const hostRoutes = new HostRoutes(view);
  const owners = hostRoutes.owners();
  for (const service of view.table("services").all()) {
    for (const route of hostRoutes.served(service.spec)) {
      const { host, path, target, protocol } = route;
      const port = service.endpoint.edge?.find(one => one.target === target)?.published;
      if (owners.get(routeKey(route)) !== service) continue;
      if (port !== undefined) {
        addTo(routes, host, { path, address: edgeAddress(service.id, target), port, protocol });
      } else if (!service.allocated) {
        // The allocator answers in a later commit. Without a route, hosts would drop the certificate.
        const before = routesOf(known.get(host)).find(one => one.path === path);
        if (before !== undefined) addTo(routes, host, before);
      }
    }
  }
  const certificates = view.table("certificates");
  for (const [id, of] of routes) {
    const certificate = certificateFor(certificates, id);
    items.set(id, { id, routes: of, pem: certificate === undefined ? "" : pemOf(certificate) });
  }
  return items;
}

function routesOf(item: EdgeSettings | Site | undefined): readonly SiteRoute[] {
  return item !== undefined && "routes" in item ? item.routes : [];
}

function pemOf({ certificatePem, keyPem }: SiteCertificate): string {
  return certificatePem === "" ? "" : `${certificatePem.trim()}\n${keyPem.trim()}\n`;
}

/** Keeps the objects of unchanged items, so that nodes are only sent what has changed. */
function withKnown(items: Map<string, EdgeSettings | Site>, known: Items): Items {
  for (const [id, item] of items) {
    const before = known.get(id);
    if (before !== undefined && deepEqual(before, item)) items.set(id, before);
  }
  return items;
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
    const changes: EdgeChange[] = [];
    for (const id of this.#sent.keys()) {
      if (!items.has(id)) changes.push({ action: "remove", kind: kindOf(id), id });
    }
    for (const [id, item] of items) {
      if (this.#sent.get(id) === item) continue;
      changes.push(
        "thumbprint" in item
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
