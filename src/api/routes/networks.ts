import { isSwarmError, orNull, SwarmError } from "../../base/errors.ts";
import { newOrderedId } from "../../base/ids.ts";
import { MS_PER_S, NS_PER_MS } from "../../base/units.ts";
import { hasLabels, type LabelMap, valuesOf } from "../../control/core/filters.ts";
import type { ControlClient } from "../../control/operations.ts";
import type { Filters, NetworkView } from "../../control/views.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { badRequestAs500, refusal as modelRefusal } from "../../model/api/validate-errors.ts";
import { predefinedName, shownTarget } from "../../model/state/predefined-networks.ts";
import { isDuration, parseDuration } from "../../model/text/quantities.ts";
import { ipv4Field, networkDto } from "../dto/network.ts";
import {
  asClusterNetwork,
  clusterNetworkIdOf,
  isShown,
  withFilter,
} from "../engine/shared-networks.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson, readBody } from "../http/json-body.ts";
import { filtersParam, strictBoolParam } from "../http/query.ts";
import { NODE_STATE_TEXT, noManager } from "../node-state.ts";
import type { ApiRoute } from "../route.ts";

/**
 * The routes of `docker network`. They combine two kinds of networks: the cluster's overlay networks
 * ("shared"), which the managers store, and the local Engine's own networks, such as bridges. The Engine
 * also has a copy of each shared network that this node uses (`engine/shared-networks.ts`).
 *
 * `control` is null unless this node is a working manager. A "limited" user is a remote user who is not an
 * admin of the whole cluster, and never sees the Engine's own networks.
 */

/**
 * Lists the cluster's networks, and then the Engine's own. On a worker or without a leader, only the Engine
 * is asked, and its copies stand in for the cluster's networks.
 */
async function list(exchange: Exchange): Promise<void> {
  if (exchange.limited !== null) return listForLimitedUser(exchange);
  const clusterViews = await clusterNetworks(exchange);
  const { status, local } = await localNetworks(exchange, clusterViews === null).catch(
    (error: unknown) => {
      // `docker stack deploy` and other commands of the cluster only need the cluster's networks.
      if (clusterViews !== null && isSwarmError(error, "unavailable"))
        return { status: 200, local: [] };
      throw error;
    },
  );
  if (status !== 200 || !Array.isArray(local)) {
    exchange.reply(status, local);
    return;
  }
  const present = (local as Fields[]).filter(isShown);
  if (clusterViews === null) {
    const wanted = exchange.query.has("filters") ? filtersParam(exchange.query) : {};
    exchange.reply(
      200,
      present.map(asClusterNetwork).filter(network => isWanted(network, wanted)),
    );
    return;
  }
  const filters = filtersParam(exchange.query);
  const shared = clusterViews.filter(view => matches(view, filters));
  // The Engine also lists networks of the cluster that its containers use, and removed ones for a
  // moment.
  const own = present.filter(network => clusterNetworkIdOf(network) === null);
  exchange.reply(200, [...shared.map(view => networkDto(view, exchange.version)), ...own]);
}

/** The list for limited users, which omits the Engine's own networks. */
async function listForLimitedUser(exchange: Exchange): Promise<void> {
  const clusterViews = await exchange.run("network.list", {});
  const filters = filtersParam(exchange.query);
  const shown = clusterViews.filter(view => matches(view, filters));
  exchange.reply(
    200,
    shown.map(view => networkDto(view, exchange.version)),
  );
}

/**
 * The networks of the cluster. Null on a worker, and while there is no leader: the Engine's own
 * networks can be used all the same.
 */
async function clusterNetworks(exchange: Exchange): Promise<readonly NetworkView[] | null> {
  const control = exchange.controlOrNull();
  if (control === null) return null;
  return orNull(control.call("network.list", {}, exchange.signal), "unavailable");
}

/** Filters that the Engine would apply to its local copy of a cluster network, which has other values. */
const ENGINE_SPECIFIC_FILTERS = ["driver", "scope", "id"];

/**
 * Returns the Engine's list. `isOnlySource` says that the cluster's networks are known only from this list.
 * Then the Engine is asked again without the filters in `ENGINE_SPECIFIC_FILTERS`, and the caller applies
 * them.
 */
async function localNetworks(
  exchange: Exchange,
  isOnlySource: boolean,
): Promise<{ readonly status: number; readonly local: unknown }> {
  const { engine } = exchange.deps;
  const url = exchange.request.url ?? "/networks";
  const ask = async (path: string): Promise<{ status: number; local: unknown }> => {
    const { status, body } = await engine.request("GET", path, { signal: exchange.signal });
    return { status, local: parseJson(body.toString("utf8")) };
  };
  const first = await ask(url);
  const raw = exchange.query.get("filters") ?? "";
  const hasSpecificFilter = ENGINE_SPECIFIC_FILTERS.some(name => raw.includes(`"${name}"`));
  // The first request had all filters, so that the Engine reports invalid ones.
  const mustAskAgain = isOnlySource && first.status === 200 && hasSpecificFilter;
  if (!mustAskAgain) return first;
  return ask(ENGINE_SPECIFIC_FILTERS.reduce((path, name) => withFilter(path, name, null), url));
}

/** Applies `ENGINE_SPECIFIC_FILTERS` to a network from the Engine's list. */
function isWanted(network: Fields, filters: Filters): boolean {
  const is = (name: string, value: unknown): boolean => {
    const values = valuesOf(filters, name);
    return values.length === 0 || values.includes(String(value));
  };
  return (
    is("driver", network["Driver"]) &&
    is("scope", network["Scope"]) &&
    contains(String(network["Id"]), valuesOf(filters, "id"))
  );
}

/** Docker's network filters (moby daemon/network/filter.go), for networks of the cluster. */
function matches(view: NetworkView, filters: Filters): boolean {
  const { network } = view;
  const labels = network.spec.Labels;
  const oneOf = (name: string, value: string): boolean => {
    const values = valuesOf(filters, name);
    return values.length === 0 || values.includes(value);
  };
  return (
    contains(network.spec.Name, valuesOf(filters, "name")) &&
    contains(network.id, valuesOf(filters, "id")) &&
    hasLabels(labels, valuesOf(filters, "label")) &&
    oneOf("driver", "overlay") &&
    oneOf("scope", "swarm") &&
    oneOf("type", "custom") &&
    // In Docker, a network of the cluster always counts as dangling, because it lists no containers.
    !valuesOf(filters, "dangling").some(value => value === "false" || value === "0")
  );
}

/** Whether the text contains one of the parts. As in the Engine, `^` and `$` are anchors. */
function contains(text: string, parts: readonly string[]): boolean {
  return parts.length === 0 || parts.some(part => `^${text}$`.includes(part));
}

/** Finds a network of the cluster by name or by the beginning of its id. Null if there is none. */
async function find(
  control: ControlClient,
  exchange: Exchange,
  ref = exchange.param("ref"),
): Promise<NetworkView | null> {
  try {
    return await control.call("network.get", { ref }, exchange.signal);
  } catch (error) {
    if (isSwarmError(error, "not_found")) return null;
    // Without a leader, the Engine's own networks can still be used.
    const isLeaderless = isSwarmError(error, "unavailable");
    if (isLeaderless && (await exchange.deps.networks.isOwn(ref, exchange.signal))) return null;
    throw error;
  }
}

/** Whether `ref` is the full id or the name. As on the Engine, these win over a prefix of an id. */
function isExact(view: NetworkView, ref: string): boolean {
  return view.network.id === ref || view.network.spec.Name === ref;
}

/**
 * Finds a network in this order: a shared network by its exact name or id, a predefined network such as
 * `host`, a network of the Engine, and a shared network by a prefix of its id.
 */
async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const scope = exchange.query.get("scope") ?? "";
  const verbose = strictBoolParam(exchange.query, "verbose");
  const control = exchange.controlOrNull();
  const mayBeShared = scope === "" || scope === "swarm";
  const shared = control === null || !mayBeShared ? null : await find(control, exchange);
  if (shared !== null && (scope === "swarm" || isExact(shared, ref))) {
    exchange.reply(200, await describe(exchange, shared, verbose));
    return;
  }
  const name = predefinedName(ref);
  const isPredefinedId = name !== null && name !== ref;
  // The Engine cannot answer for these scopes, nor for the id that the cluster gives a predefined network.
  if (scope === "swarm" || scope === "global" || isPredefinedId) {
    if (control === null || name === null) {
      throw new SwarmError("not_found", `network ${ref} not found`);
    }
    exchange.reply(200, { ...predefined(name), ...ipv4Field(exchange.version) });
    return;
  }
  if (exchange.limited !== null) {
    if (shared === null) throw new SwarmError("not_found", `network ${ref} not found`);
    return exchange.reply(200, await describe(exchange, shared, verbose));
  }
  const { engine, networks } = exchange.deps;
  const answer = await engine.request("GET", exchange.request.url ?? "", {
    signal: exchange.signal,
  });
  const local = parseJson(answer.body.toString("utf8"));
  if (answer.status === 200) {
    const id = clusterNetworkIdOf(local as Fields);
    // A removed network is still on the Engine for a moment.
    if (control !== null && id !== null && (await find(control, exchange, id)) === null) {
      throw new SwarmError("not_found", `network ${ref} not found`);
    }
    return exchange.reply(200, asClusterNetwork(local as Fields));
  }
  if (answer.status !== 404) return exchange.reply(answer.status, local);
  if (shared !== null) return exchange.reply(200, await describe(exchange, shared, verbose));
  // On a worker, the client may have the cluster's id.
  const found = scope === "local" ? null : await networks.describe(ref, exchange.signal);
  if (found === null) exchange.reply(404, local);
  else exchange.reply(200, asClusterNetwork(found));
}

/** Describes a network, with the containers of this node that the Engine reports. */
async function describe(exchange: Exchange, view: NetworkView, verbose: boolean): Promise<object> {
  // Limited users do not see this node's containers, which may belong to other projects.
  if (exchange.limited !== null) return networkDto(view, exchange.version, { verbose });
  const local = await exchange.deps.networks
    .describe(view.network.id, exchange.signal)
    .catch((error: unknown) => {
      // The cluster's part of the answer does not need the Engine.
      if (isSwarmError(error, "unavailable")) return null;
      throw error;
    });
  return networkDto(view, exchange.version, { local, verbose });
}

/**
 * Describes a network that every Engine has, such as `host`, as a network of the cluster that services can
 * use.
 */
function predefined(name: string): object {
  return {
    Name: name,
    Id: shownTarget(name),
    Scope: "swarm",
    Driver: name === "none" ? "null" : name,
    EnableIPv6: false,
    IPAM: { Driver: "default", Options: null, Config: [] },
    Internal: false,
    Attachable: false,
    Ingress: false,
    ConfigFrom: { Network: "" },
    ConfigOnly: false,
    Containers: null,
    Options: null,
    Labels: null,
  };
}

/** Whether the body of `POST /networks/create` asks for a network of the cluster. */
function isShared(body: Fields): boolean {
  return body["Driver"] === "overlay" || body["Scope"] === "swarm" || body["Ingress"] === true;
}

async function create(exchange: Exchange): Promise<void> {
  const { clock, ids } = exchange.deps;
  const raw = await readBody(exchange.request, clock);
  const parsed = parseJson(raw.toString("utf8"));
  exchange.note?.read(parsed);
  const body = typeof parsed === "object" && parsed !== null ? (parsed as Fields) : {};
  const control = exchange.controlOrNull();
  if (isShared(body) && body["ConfigOnly"] !== true) {
    if (control === null) throw refusal(exchange);
    if ((body["Driver"] ?? "") === "") {
      throw modelRefusal("driver name: if driver is specified name is required");
    }
    if (body["Driver"] === "overlay" && body["Scope"] === "local") {
      const text = "cannot downgrade network scope for overlay networks";
      throw new SwarmError("permission_denied", text);
    }
    // The docker command line sorts a service's networks by id, so the ids are in order of
    // creation.
    const args = { id: newOrderedId(ids, clock.nowMs()), spec: body };
    const { id } = await exchange.run("network.create", args);
    exchange.reply(201, { Id: id, Warning: "" });
    return;
  }
  if (exchange.limited === null) await refuseTakenName(exchange, String(body["Name"] ?? ""));
  await exchange.passToEngine(raw);
}

/** Docker's error for creating a shared network on a node that is not a working manager. */
function refusal(exchange: Exchange): SwarmError {
  const state = exchange.deps.lifecycle.state();
  if (state.localNodeState === "inactive") return badRequestAs500(NODE_STATE_TEXT.inactive);
  if (state.localNodeState !== "active" || state.isManager) return noManager(state);
  return new SwarmError("permission_denied", NODE_STATE_TEXT.networkFromWorker);
}

async function refuseTakenName(exchange: Exchange, name: string): Promise<void> {
  const networks = await clusterNetworks(exchange);
  if (networks?.some(({ network }) => network.spec.Name === name)) {
    throw new SwarmError("already_exists", `network with name ${name} already exists`);
  }
}

async function remove(exchange: Exchange): Promise<void> {
  const { engine } = exchange.deps;
  const control = exchange.controlOrNull();
  if (control !== null && exchange.limited !== null) {
    await control.call("network.remove", { ref: exchange.param("ref") }, exchange.signal);
    return exchange.replyEmpty(204);
  }
  const shared = control === null ? null : await find(control, exchange);
  if (control === null || shared === null) return exchange.passToEngine();
  // Only a prefix of the id has matched, so a network of the Engine comes first.
  if (!isExact(shared, exchange.param("ref"))) {
    const answer = await engine.request("DELETE", exchange.request.url ?? "", {
      signal: exchange.signal,
    });
    if (answer.status === 204) return exchange.replyEmpty(204);
    if (answer.status !== 404) {
      return exchange.reply(answer.status, parseJson(answer.body.toString("utf8")));
    }
  }
  await removeShared(exchange, control, shared.network.id);
  exchange.replyEmpty(204);
}

/**
 * Removes a network of the cluster. As in swarm mode, containers that were created and never
 * started do not prevent this.
 */
async function removeShared(exchange: Exchange, control: ControlClient, id: string): Promise<void> {
  await exchange.deps.worker()?.releaseNetwork(id);
  await control.call("network.remove", { ref: id }, exchange.signal);
}

/**
 * The bridge that connects containers on overlay networks with the outside. In swarm mode it always
 * counts as used.
 */
const GATEWAY_BRIDGE = "docker_gwbridge";
/** The filters that `pruneOneByOne` supports. */
const PRUNE_FILTERS: ReadonlySet<string> = new Set(["label", "label!", "dangling", "until"]);

/**
 * The time of a prune's filter `until`, or infinity without one. NaN if this code cannot read the value,
 * which leaves the prune to the Engine.
 */
function untilMsOf(filters: Filters, nowMs: number): number {
  const [text, ...others] = valuesOf(filters, "until");
  if (text === undefined) return Number.POSITIVE_INFINITY;
  if (others.length > 0) return Number.NaN;
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * MS_PER_S;
  if (isDuration(text)) return nowMs - parseDuration(text) / NS_PER_MS;
  // The Engine reads a date in local time. `Date.parse` does that only if a time follows.
  if (/^\d{4}-\d\d-\d\d$/.test(text)) return Date.parse(`${text}T00:00`);
  return /^\d{4}-\d\d-\d\dT/.test(text) ? Date.parse(text) : Number.NaN;
}

/** Whether the filter `label!` protects a network with these labels from a prune. */
function isExcluded(labels: LabelMap, filters: Filters): boolean {
  const excluded = valuesOf(filters, "label!");
  return excluded.length > 0 && hasLabels(labels, excluded);
}

/** Removes unused networks of the cluster, then those of the Engine. */
async function prune(exchange: Exchange): Promise<void> {
  if (exchange.deps.lifecycle.state().localNodeState === "inactive") return exchange.passToEngine();
  const filters = filtersParam(exchange.query);
  const control = exchange.controlOrNull();
  const untilMs = untilMsOf(filters, exchange.deps.clock.nowMs());
  const isSupported =
    !Number.isNaN(untilMs) && Object.keys(filters).every(name => PRUNE_FILTERS.has(name));
  const local = isSupported
    ? await pruneOneByOne(exchange, filters, untilMs)
    : await pruneByEngine(exchange);
  if (local === null) return;
  const shared = control === null ? [] : await pruneShared(exchange, control);
  const deleted = [...new Set([...shared, ...local])];
  exchange.reply(200, { NetworksDeleted: deleted.length > 0 ? deleted : null });
}

/**
 * Lets the Engine prune, for filters that only the Engine supports. If the Engine refuses, this sends its
 * error to the client and returns null.
 */
async function pruneByEngine(exchange: Exchange): Promise<readonly string[] | null> {
  const { engine } = exchange.deps;
  const answer = await engine.request("POST", exchange.request.url ?? "", {
    signal: exchange.signal,
    headers: { "Content-Length": 0 },
  });
  const body = parseJson(answer.body.toString("utf8")) as Fields;
  if (answer.status !== 200) {
    exchange.reply(answer.status, body);
    return null;
  }
  return Array.isArray(body["NetworksDeleted"]) ? body["NetworksDeleted"] : [];
}

/**
 * Removes unused networks of the Engine one by one. The Engine's own command would also remove the
 * gateway bridge and the cluster's networks.
 */
async function pruneOneByOne(
  exchange: Exchange,
  filters: Filters,
  untilMs: number,
): Promise<readonly string[]> {
  const { engine } = exchange.deps;
  const { signal } = exchange;
  const unused = { dangling: ["true"], type: ["custom"], label: valuesOf(filters, "label") };
  const query = `filters=${encodeURIComponent(JSON.stringify(unused))}`;
  const answer = await engine.request("GET", await engine.versioned(`/networks?${query}`), {
    signal,
  });
  const list = parseJson(answer.body.toString("utf8"));
  const deleted: string[] = [];
  for (const local of Array.isArray(list) ? (list as Fields[]) : []) {
    const name = String(local["Name"]);
    if (name === GATEWAY_BRIDGE || clusterNetworkIdOf(local) !== null) continue;
    // A network that only holds a configuration is never in use, and the Engine keeps it.
    if (local["ConfigOnly"] === true) continue;
    if (Date.parse(String(local["Created"])) > untilMs) continue;
    if (isExcluded((local["Labels"] ?? undefined) as LabelMap, filters)) continue;
    const path = await engine.versioned(`/networks/${String(local["Id"])}`);
    // Networks that are used or already removed are left out.
    if ((await engine.request("DELETE", path, { signal })).status === 204) deleted.push(name);
  }
  return deleted;
}

async function pruneShared(exchange: Exchange, control: ControlClient): Promise<string[]> {
  const filters = filtersParam(exchange.query);
  const deleted: string[] = [];
  // A prune with `until` removes no network of the cluster.
  if (valuesOf(filters, "until").length > 0) return deleted;
  const wanted = { label: valuesOf(filters, "label") };
  for (const view of (await clusterNetworks(exchange)) ?? []) {
    const { network } = view;
    if (network.spec.Ingress === true || !matches(view, wanted)) continue;
    if (isExcluded(network.spec.Labels, filters)) continue;
    try {
      await removeShared(exchange, control, network.id);
      deleted.push(network.spec.Name);
    } catch (error) {
      // Networks that are used or already removed are left out.
      if (isSwarmError(error, "failed_precondition") || isSwarmError(error, "not_found")) continue;
      throw error;
    }
  }
  return deleted;
}

export const NETWORK_ROUTES = [
  { method: "GET", pattern: "/networks", access: "operations", handler: list },
  { method: "POST", pattern: "/networks/create", access: "operations", handler: create },
  { method: "POST", pattern: "/networks/prune", access: "admin", handler: prune },
  { method: "GET", pattern: "/networks/{ref}", access: "operations", handler: inspect },
  { method: "DELETE", pattern: "/networks/{ref}", access: "operations", handler: remove },
] as const satisfies readonly ApiRoute[];
