import { SwarmError } from "../../base/errors.ts";
import { MS_PER_S } from "../../base/units.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { hostnameOf, type Node } from "../../model/state/rows.ts";
import { containersOfHosts, type HostContainers } from "../engine/host-containers.ts";
import type { Exchange } from "../exchange.ts";
import { boolParam, countParam, filtersParam } from "../http/query.ts";
import type { ApiRoute } from "../route.ts";
import { passWithClusterIds } from "./containers.ts";
import { infoOf } from "./system.ts";

/**
 * The routes of the cluster socket, a second unix socket on which `docker ps` and `docker info` show the
 * tasks of all hosts. It refuses changes of containers, and answers other requests like the main socket.
 * Only local users can reach it, so these routes need no access rules. A host is "silent" if it does not
 * answer.
 */

/**
 * The label that names a container's host. It is not part of the name, because current Docker clients do
 * not show names such as `host/container`.
 */
const HOST_LABEL = "swarmd.node";
/** Added to the node id in a silent host's row, so that `docker inspect NODE_ID` still finds the node. */
const SILENT_SUFFIX = "-unknown";
/** Clients expect these objects in every container. */
const NO_SETTINGS = { HostConfig: {}, NetworkSettings: { Networks: {} }, Mounts: [] } as const;
const NANO = 1e9;

async function allNodes(exchange: Exchange): Promise<readonly Node[]> {
  const views = await exchange.run("node.list", { filters: {} });
  return views.map(({ node }) => node).sort((a, b) => hostnameOf(a).localeCompare(hostnameOf(b)));
}

function createdOf(container: Fields): number {
  return Number(container["Created"]);
}

function withHost({ node, containers }: HostContainers): readonly Fields[] {
  return containers.map(container => ({
    ...container,
    Labels: { ...fieldsOf(container["Labels"]), [HOST_LABEL]: hostnameOf(node) },
  }));
}

/** A placeholder row for a host that does not answer. Docker's client shows no warnings with a list. */
function silentRow({ node, problem }: HostContainers): Fields {
  return {
    Id: `${node.id}${SILENT_SUFFIX}`,
    Names: [`/${hostnameOf(node)}`],
    Image: "unknown",
    Command: "",
    Created: Math.floor(node.createdAtMs / MS_PER_S),
    State: "unknown",
    Status: `No answer from this node: ${problem}`,
    Ports: [],
    Labels: { [HOST_LABEL]: hostnameOf(node) },
    ...NO_SETTINGS,
  };
}

/** Inspects a container or a placeholder row, because many clients inspect all that they list. */
async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const nodes = ref.endsWith(SILENT_SUFFIX) ? await allNodes(exchange) : [];
  const node = nodes.find(({ id }) => ref === `${id}${SILENT_SUFFIX}`);
  if (node === undefined) return passWithClusterIds(exchange);
  exchange.reply(200, {
    Id: ref,
    Name: `/${hostnameOf(node)}`,
    Image: null,
    Created: new Date(node.createdAtMs).toISOString(),
    State: { Status: "unknown", Running: false, Error: "No answer from this node" },
    Config: { Image: "unknown", Tty: false, Labels: { [HOST_LABEL]: hostnameOf(node) } },
    ...NO_SETTINGS,
  });
}

/**
 * The creation times of the containers that the filter `before` or `since` names. The Engines cannot apply
 * these filters, because only one of them knows each container.
 */
async function creationTimesOf(
  exchange: Exchange,
  nodes: readonly Node[],
  refs: readonly string[] = [],
): Promise<readonly number[]> {
  if (refs.length === 0) return [];
  const hosts = await containersOfHosts(exchange, nodes, { all: "1" });
  const all = hosts.flatMap(({ containers }) => containers);
  return refs.map(ref => {
    const found = all.find(({ Id, Names }) => {
      return String(Id).startsWith(ref) || (Array.isArray(Names) && Names.includes(`/${ref}`));
    });
    if (found === undefined) throw new SwarmError("not_found", `No such container: ${ref}`);
    return createdOf(found);
  });
}

/** `docker ps` for all hosts. Their Engines apply the filters, except those that need the whole cluster. */
async function list(exchange: Exchange): Promise<void> {
  const { query } = exchange;
  const { node: named, before, since, "is-task": isTask, ...filters } = filtersParam(query);
  // This socket lists only the containers of tasks, so `is-task=false` matches nothing.
  if (isTask !== undefined && !isTask.includes("true")) return exchange.reply(200, []);
  // 0 stands for no limit. As in Docker, a limit also lists stopped containers.
  const limit = query.get("limit") === "-1" ? 0 : countParam(0)(query, "limit");
  const nodes = await allNodes(exchange);
  // Without these filters, the bounds are infinite.
  const beforeS = Math.min(...(await creationTimesOf(exchange, nodes, before)));
  const sinceS = Math.max(...(await creationTimesOf(exchange, nodes, since)));
  const isAsked = (node: Node): boolean =>
    named?.some(name => name === node.id || name === hostnameOf(node)) ?? true;
  const hosts = await containersOfHosts(exchange, nodes.filter(isAsked), {
    all: String(limit > 0 || boolParam(query, "all")),
    size: String(boolParam(query, "size")),
    filters: JSON.stringify(filters),
  });
  const newestFirst = hosts
    .flatMap(withHost)
    .filter(container => createdOf(container) < beforeS && createdOf(container) > sinceS)
    .sort((a, b) => createdOf(b) - createdOf(a));
  const silent = hosts.filter(({ problem }) => problem !== null).map(silentRow);
  exchange.reply(200, [...newestFirst.slice(0, limit || undefined), ...silent]);
}

async function info(exchange: Exchange): Promise<void> {
  const nodes = await allNodes(exchange);
  const localInfo = await infoOf(exchange);
  // The client has already got the Engine's error.
  if (localInfo === null) return;
  const hosts = await containersOfHosts(exchange, nodes, { all: "1" });
  const answering = hosts.filter(({ problem }) => problem === null);
  const all = answering.flatMap(({ containers }) => containers);
  const count = (state: string): number => all.filter(({ State }) => State === state).length;
  const total = (field: "nanoCpus" | "memoryBytes"): number =>
    answering.reduce((sum, { node }) => sum + (node.description?.resources[field] ?? 0), 0);
  const silent = hosts
    .filter(({ problem }) => problem !== null)
    .map(({ node, problem }) => `WARNING: no answer from node ${hostnameOf(node)}: ${problem}`);
  exchange.reply(200, {
    ...localInfo,
    Containers: all.length,
    ContainersRunning: count("running"),
    ContainersPaused: count("paused"),
    ContainersStopped: all.length - count("running") - count("paused"),
    NCPU: Math.round(total("nanoCpus") / NANO),
    MemTotal: total("memoryBytes"),
    Warnings: [...(Array.isArray(localInfo["Warnings"]) ? localInfo["Warnings"] : []), ...silent],
  });
}

function refusing(advice: string): () => Promise<never> {
  return async () => {
    throw new SwarmError(
      "permission_denied",
      `this socket shows the tasks of all hosts: ${advice}`,
    );
  };
}

const refuseChange = refusing(
  "change them with `docker service`, and standalone containers through their host's own socket",
);

export const ALL_HOSTS_ROUTES: readonly ApiRoute[] = [
  { method: "GET", pattern: "/containers/json", access: "admin", handler: list },
  { method: "GET", pattern: "/containers/{ref}/json", access: "admin", handler: inspect },
  { method: "GET", pattern: "/info", access: "admin", handler: info },
  {
    method: "POST",
    pattern: "/containers/create",
    access: "admin",
    handler: refusing("use `swarmd run` to run a container on any of them"),
  },
  { method: "DELETE", pattern: "/containers/{ref}", access: "admin", handler: refuseChange },
  ...["start", "stop", "restart", "kill", "pause", "unpause", "rename", "update"].map(
    (action): ApiRoute => {
      const pattern = `/containers/{ref}/${action}`;
      return { method: "POST", pattern, access: "admin", handler: refuseChange };
    },
  ),
];
