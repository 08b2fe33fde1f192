import type { EdgeNodeView, SiteView } from "../../../model/answers/edge-view.ts";
import { LISTENING_MAX } from "../../../model/node/node-report.ts";
import { ignoresSiteRules } from "../../../model/previous-release/abilities.ts";
import { readConstraints, testOf } from "../../../model/service/constraint.ts";
import { type EdgeRoute, HostRoutes, publishedBypass } from "../../../model/service/host-routes.ts";
import { isGuarded } from "../../../model/service/options/host-guard.ts";
import { type HostRoute, routeKey } from "../../../model/service/options/host-names.ts";
import { usersProblem } from "../../../model/service/site-users.ts";
import { EDGE_ID, frontOf, isWildcard, servedCertificate } from "../../../model/state/edge.ts";
import {
  hostnameOf,
  type Node,
  type Service,
  type SiteFault,
  type Task,
  taskError,
} from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { taskProblemText } from "../../../orchestrator/core/task-words.ts";
import { visibleServices } from "../lookup.ts";
import { serviceStatus } from "./status.ts";

/**
 * Lists the sites (host names and paths) of services, and says why a site does not work. A "route" is a site
 * as a label declares it, and the "edge" is the reverse proxy that serves it. "Site rules" are passwords,
 * allow-lists, redirects, wildcards and maintenance. A "front" is another proxy before the edge.
 */

/** A node notices within this time that a program has begun to listen. */
const PORT_CHECK_MS = 15_000;
/** Users are warned this long before a certificate expires that swarmd does not renew. */
const WARNING_MS = 14 * 24 * 60 * 60_000;

export function nodesOnEdge(view: StateView): readonly Node[] {
  const edge = view.table("edge").get(EDGE_ID);
  if (edge === undefined) return [];
  return [...view.table("nodes").all()].filter(testOf(readConstraints(edge.constraints)));
}

export function edgeNodes(view: StateView): readonly EdgeNodeView[] {
  return nodesOnEdge(view).map(node => {
    const { edge: ownProblem } = node.description ?? {};
    const isDown = node.status.state !== "ready";
    const problem = isDown ? "the node is down" : (ownProblem ?? "its swarmd is too old");
    return { hostname: hostnameOf(node), problem };
  });
}

export class Sites {
  readonly #view: StateView;
  readonly #nowMs: number;
  /** Why no host name is served at all. Null if the edge works. */
  readonly #edgeProblem: string | null;
  readonly #routes: HostRoutes;
  /** The edge hosts that are too old for site rules. Null until a site with rules needs the list. */
  #oldHosts: string | null = null;
  readonly #faults: ReadonlyMap<string, SiteFault>;

  constructor(view: StateView, nowMs: number) {
    this.#view = view;
    this.#nowMs = nowMs;
    this.#routes = new HostRoutes(view);
    this.#edgeProblem = edgeProblem(view);
    this.#faults = faultsIn(view);
  }

  all(): readonly SiteView[] {
    const sites = [...visibleServices(this.#view)].flatMap(service => this.ofService(service));
    return sites.sort((a, b) => (a.host + a.path < b.host + b.path ? -1 : 1));
  }

  ofService(service: Service): readonly SiteView[] {
    const routes = this.#routes.all(service.spec);
    if (routes.length === 0) return [];
    const { running, desired: wanted } = serviceStatus(this.#view, service);
    const listening = listeningPorts(this.#view, service);
    const tasks = this.#view.tasksOfService(service.id).filter(task => isWanted(task.desiredState));
    const ready = tasks.filter(task => isServing(this.#view, task));
    return routes.map(route => {
      const { host, path, target } = route;
      const certificate = servedCertificate(this.#view, host);
      const isInMaintenance = this.#view.table("maintenance").get(host)?.isOn === true;
      const warning = this.#bypassWarning(service, route);
      const hasCertificate = (certificate?.certificatePem ?? "") !== "";
      const refusal = this.#refusal(service, route);
      const isProxied = !refusal && route.redirect === undefined;
      const listensOnOtherPort = isProxied && listening.length > 0 && !listening.includes(target);
      const texts = refusal
        ? [`not served: ${refusal}`]
        : [
            this.#edgeProblem ?? this.#certificateProblem(host),
            this.#usersProblem(service, route),
            this.#oldHostsProblem(route, isInMaintenance),
            wanted === 0
              ? "the service has no replicas"
              : this.#taskProblem(service, route, tasks, ready),
          ];
      return {
        host,
        path,
        service: service.spec.Name,
        serviceId: service.id,
        target,
        ...(listensOnOtherPort && { otherPorts: listening }),
        running,
        wanted,
        expiresAtMs: certificate?.expiresAtMs ?? 0,
        nextTryMs: hasCertificate ? 0 : (certificate?.orderAtMs ?? 0),
        problem: texts.filter(text => text !== null).join("; "),
        ...(route.redirect !== undefined && { redirect: route.redirect }),
        ...(isInMaintenance && { isInMaintenance }),
        ...(warning !== "" && { warning }),
      };
    });
  }

  #refusal(service: Service, route: EdgeRoute): string | null {
    if (route.refusal !== "") return route.refusal;
    // Only a name that several services use can belong to another one.
    if (this.#view.servicesNaming(route.host).length < 2) return null;
    const owner = this.#routes.ownerOf(routeKey(route));
    return owner === undefined || owner.id === service.id
      ? null
      : `the name belongs to service ${owner.spec.Name}`;
  }

  #usersProblem({ spec }: Service, { users, redirect }: EdgeRoute): string | null {
    if (users === undefined || redirect !== undefined) return null;
    const problem = usersProblem(this.#view, spec, users);
    return problem === null ? null : `closed, because ${problem}`;
  }

  /** Names the hosts that do not get the route, because they would ignore its rules. */
  #oldHostsProblem(route: EdgeRoute, isInMaintenance: boolean): string | null {
    const { host, redirect } = route;
    const hasRules = isGuarded(route) || isInMaintenance || isWildcard(host);
    if (!hasRules && redirect === undefined) return null;
    this.#oldHosts ??= nodesOnEdge(this.#view)
      .filter(({ description }) => description?.edge !== undefined && ignoresSiteRules(description))
      .map(hostnameOf)
      .join(", ");
    return this.#oldHosts === "" ? null : `closed on ${this.#oldHosts}: upgrade swarmd there`;
  }

  /** Says how visitors can avoid the site's password or allow-list: by a published port, or a subpath. */
  #bypassWarning(service: Service, route: EdgeRoute): string {
    if (!isGuarded(route) || route.redirect !== undefined) return "";
    const open = this.#routes
      .at(route.host)
      .filter(other => other.route.path.startsWith(`${route.path}/`))
      .filter(other => !this.#routes.served(other.service.spec).some(isGuarded))
      .map(other => `${routeKey(other.route)} belongs to another service, and is not protected`);
    return [publishedBypass(service.spec), ...open].filter(text => text !== null).join("; ");
  }

  #certificateProblem(host: string): string | null {
    const row = servedCertificate(this.#view, host);
    if (row === undefined && frontOf(this.#view).noCertificates) return null;
    if (row === undefined && isWildcard(host)) {
      return `swarmd orders no wildcard certificates: swarmd edge import '${host}' stores your own`;
    }
    if (row === undefined) return "the certificate is being ordered";
    const { certificatePem, expiresAtMs, imported, problem } = row;
    if (certificatePem === "") return problem || "the certificate is being ordered";
    if (this.#faults.get(host) === "certificate") {
      return `HAProxy refuses the certificate: swarmd edge import ${row.id} replaces it`;
    }
    if (imported === true && expiresAtMs <= this.#nowMs + WARNING_MS) {
      const ends = expiresAtMs <= this.#nowMs ? "has expired" : "expires soon";
      return `the certificate ${ends}: swarmd edge import ${row.id} stores a new one`;
    }
    return problem === "" ? null : `the certificate is not renewed: ${problem}`;
  }

  #taskProblem(
    service: Service,
    route: HostRoute,
    tasks: readonly Task[],
    ready: readonly Task[],
  ): string | null {
    if (ready.length === 0) {
      const task = tasks.find(other => taskError(other) !== "") ?? tasks[0];
      return `no task is ready${task === undefined ? "" : `: ${taskProblemText(this.#view, task)}`}`;
    }
    const { host, path, target } = route;
    if (service.allocated && !service.endpoint.edge?.some(port => port.target === target)) {
      const { Name } = service.spec;
      return `its tasks are older than the name: swarmd service update --force ${Name} replaces them`;
    }
    const isSettled = ready.some(({ status }) => status.timestampMs + PORT_CHECK_MS < this.#nowMs);
    if (this.#faults.get(routeKey(route)) !== "port" || !isSettled) return null;
    return (
      `nothing listens on port ${target} of the containers: unless the program is still ` +
      `starting, name its port, as in swarmd.host=${host}:PORT${path}`
    );
  }
}

/** The ports on which the serving tasks listen. Empty if unknown, or if a list may be truncated. */
function listeningPorts(view: StateView, { id }: Service): readonly number[] {
  const serving = view.tasksOfService(id).filter(task => isServing(view, task));
  const ports = new Set(serving.flatMap(({ status }) => status.listening ?? []));
  return ports.size < LISTENING_MAX ? [...ports] : [];
}

/** Why the cluster serves no name at all; null if it can. */
function edgeProblem(view: StateView): string | null {
  if (view.table("edge").get(EDGE_ID) === undefined) return "the edge is off: swarmd edge on";
  const nodes = edgeNodes(view);
  if (nodes.length === 0) return "no node satisfies the constraints of the edge";
  if (nodes.some(({ problem }) => problem === "")) return null;
  const reasons = nodes.map(({ hostname, problem }) => `${hostname}: ${problem}`);
  return `no host can serve names: ${reasons.join(", ")}`;
}

/** Problems that ready nodes have found, by host name or by host name and path. */
function faultsIn(view: StateView): ReadonlyMap<string, SiteFault> {
  const nodes = [...view.table("nodes").all()].filter(({ status }) => status.state === "ready");
  return new Map(nodes.flatMap(({ description }) => Object.entries(description?.siteFaults ?? {})));
}
