import { SwarmError } from "../../base/errors.ts";
import { readService } from "../../model/service/read-service.ts";
import { taskName } from "../../model/service/task-context.ts";
import type {
  Cluster,
  Config,
  Network,
  Node,
  Secret,
  Service,
  Task,
} from "../../model/state/rows.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import type { StateView, TableView } from "../../model/state/view.ts";

interface Kind<Row> {
  readonly noun: string;
  readonly table: (view: StateView) => TableView<Row>;
  readonly name: (row: Row) => string;
  /** Whether the API hides the row. */
  readonly hidden?: (row: Row) => boolean;
}

const SERVICES: Kind<Service> = {
  noun: "service",
  table: view => view.table("services"),
  name: service => service.spec.Name,
  hidden: service => service.pendingDelete,
};

const NODES: Kind<Node> = {
  noun: "node",
  table: view => view.table("nodes"),
  name: hostnameOf,
};

const TASKS: Kind<Task> = {
  noun: "task",
  table: view => view.table("tasks"),
  name: taskName,
};

const SECRETS: Kind<Secret> = {
  noun: "secret",
  table: view => view.table("secrets"),
  name: secret => secret.spec.Name,
};

const CONFIGS: Kind<Config> = {
  noun: "config",
  table: view => view.table("configs"),
  name: config => config.spec.Name,
};

const NETWORKS: Kind<Network> = {
  noun: "network",
  table: view => view.table("networks"),
  name: network => network.spec.Name,
};

/** The error for an ambiguous name lists at most this many ids. */
const NAMED_MATCHES = 3;

interface Matches<Row extends { readonly id: string }> {
  readonly named: Row[];
  readonly prefixed: Row[];
}

function scan<Row extends { readonly id: string }>(
  view: StateView,
  kind: Kind<Row>,
  ref: string,
): Matches<Row> {
  const found: Matches<Row> = { named: [], prefixed: [] };
  for (const row of kind.table(view).all()) {
    if (kind.hidden?.(row) === true) continue;
    if (kind.name(row) === ref) found.named.push(row);
    else if (row.id.startsWith(ref)) found.prefixed.push(row);
  }
  return found;
}

/** Full id, then exact name, then unique prefix of an id (moby daemon/cluster/helpers.go). */
function find<Row extends { readonly id: string }>(
  view: StateView,
  kind: Kind<Row>,
  ref: string,
): Row {
  const exact = kind.table(view).get(ref);
  if (exact !== undefined && kind.hidden?.(exact) !== true) return exact;
  const { named, prefixed } = ref === "" ? { named: [], prefixed: [] } : scan(view, kind, ref);
  const matches = named.length > 0 ? named : prefixed;
  const [row] = matches;
  if (row === undefined) throw new SwarmError("not_found", `${kind.noun} ${ref} not found`);
  if (matches.length > 1) {
    const text = `${kind.noun} ${ref} is ambiguous (${matches.length} matches found)`;
    const ids = matches.slice(0, NAMED_MATCHES).map(({ id }) => id);
    throw new SwarmError("invalid_argument", `${text}: use an id, such as ${ids.join(" or ")}`);
  }
  return row;
}

export function findService(view: StateView, ref: string): Service {
  const service = view.serviceByName(ref);
  // Use the index of names to avoid a scan. It ignores case, and a service whose id is `ref` still wins.
  if (service?.spec.Name === ref && !service.pendingDelete) {
    const byId = view.table("services").get(ref);
    if (byId === undefined || byId.pendingDelete) return service;
  }
  return find(view, SERVICES, ref);
}

export const findNode = (view: StateView, ref: string): Node => find(view, NODES, ref);
export const findTask = (view: StateView, ref: string): Task => find(view, TASKS, ref);
export const findSecret = (view: StateView, ref: string): Secret => find(view, SECRETS, ref);
export const findConfig = (view: StateView, ref: string): Config => find(view, CONFIGS, ref);
export const findNetwork = (view: StateView, ref: string): Network => find(view, NETWORKS, ref);

/** Services that the API shows. */
export function* visibleServices(view: StateView): Iterable<Service> {
  for (const service of view.table("services").all()) if (!service.pendingDelete) yield service;
}

/** The host name of a node, or its id if that is not known. */
export function nodeHostname(view: StateView, nodeId: string): string {
  const node = view.table("nodes").get(nodeId);
  return (node === undefined ? "" : hostnameOf(node)) || nodeId;
}

export function clusterOf(view: StateView): Cluster {
  for (const cluster of view.table("cluster").all()) return cluster;
  throw new SwarmError("not_found", "This node is not part of a swarm");
}

/** Whether the service belongs to the stack's releases. Jobs of `compose run` do not. */
export function isPartOf({ spec }: Service, stack: string): boolean {
  return stackOf(spec.Labels) === stack && readService(spec).oneOff === null;
}

/** The services of a stack in order of name, without one-off jobs. */
export function servicesOfStack(view: StateView, stack: string): readonly Service[] {
  return [...visibleServices(view)]
    .filter(service => isPartOf(service, stack))
    .sort((a, b) => (a.spec.Name < b.spec.Name ? -1 : 1));
}
