import type { EngineClient } from "../../engine/engine-client.ts";
import type { Fields } from "../../model/api/untrusted.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import {
  NETWORK_ATTACHABLE_LABEL,
  NETWORK_ID_LABEL,
  qualifiedName,
} from "../../model/state/overlay.ts";
import { parseJson } from "../http/json-body.ts";

/**
 * A "shared" network is an overlay network of the cluster. While something on this node uses it, it also
 * exists on the local Engine, as a network of swarmd's plugin with another id. API clients must see only
 * the cluster's network, so this file translates between the two.
 */

const OWN_LABELS = /^swarmd\./;
const ENGINE_ID = /"NetworkID":"([0-9a-f]{64})"/g;
/** Far more than the number of networks on one Engine. */
const MAX_KNOWN_IDS = 10_000;

/** The cluster's id of a network in the Engine's description. Null if the network belongs to the Engine. */
export function clusterNetworkIdOf(local: Fields): string | null {
  const id = fieldsOf(local["Labels"])[NETWORK_ID_LABEL];
  return typeof id === "string" && id !== "" ? id : null;
}

/**
 * Whether clients see this network of the Engine. Networks of the Engine's own swarm are hidden, because
 * the cluster may have taken them over.
 */
export function isShown(local: Fields): boolean {
  return local["Scope"] !== "swarm";
}

/**
 * Makes the Engine's description of a cluster network look like an overlay network with the cluster's id.
 * Networks of the Engine itself stay unchanged.
 */
export function asClusterNetwork(local: Fields): Fields {
  const id = clusterNetworkIdOf(local);
  if (id === null) return local;
  const labels = fieldsOf(local["Labels"]);
  const name = String(local["Name"]);
  // The Engine's copy may have the suffix that `qualifiedName` makes from the id. Clients do not see it.
  const suffix = qualifiedName("", id);
  return {
    ...local,
    Name: name.endsWith(suffix) ? name.slice(0, -suffix.length) : name,
    Id: id,
    Scope: "swarm",
    Driver: "overlay",
    Attachable: labels[NETWORK_ATTACHABLE_LABEL] === "true",
    IPAM: { Driver: "default", Options: null, Config: fieldsOf(local["IPAM"])["Config"] ?? [] },
    Options: {},
    Labels: Object.fromEntries(Object.entries(labels).filter(([key]) => !OWN_LABELS.test(key))),
  };
}

/** Translates between the cluster's networks and the Engine's, and their ids. */
export class SharedNetworks {
  readonly #engine: EngineClient;
  /**
   * Maps the Engine's id of a network to the cluster's id, or to null for a network of the Engine itself.
   * Removed networks stay in it.
   */
  readonly #clusterIds = new Map<string, string | null>();

  constructor(engine: EngineClient) {
    this.#engine = engine;
  }

  /**
   * The Engine's description of a network of the cluster. Null if nothing on this node uses the
   * network.
   */
  async describe(id: string, signal: AbortSignal): Promise<Fields | null> {
    const engineId = await this.engineId(id, signal);
    if (engineId === null) return null;
    const path = await this.#engine.versioned(`/networks/${engineId}`);
    const answer = await this.#engine.request("GET", path, { signal });
    if (answer.status !== 200) return null;
    return parseJson(answer.body.toString("utf8")) as Fields;
  }

  /** The Engine's id for a network of the cluster. Null if the Engine does not have it. */
  async engineId(id: string, signal: AbortSignal): Promise<string | null> {
    const local = await this.#find(id, signal);
    return local === null ? null : String(local["Id"]);
  }

  /**
   * The Engine's name for a network of the cluster. Containers refer to the name, because the
   * Engine's id changes each time the network returns to this host.
   */
  async engineName(id: string, signal: AbortSignal): Promise<string | null> {
    const local = await this.#find(id, signal);
    return local === null ? null : String(local["Name"]);
  }

  /**
   * Translates the id of a cluster network, or an unambiguous beginning of it, to the Engine's id. Names and
   * all other references are returned unchanged.
   */
  async engineRef(ref: string, signal: AbortSignal): Promise<string> {
    const all = await this.#read(signal);
    if (ref === "" || all.some(local => local["Name"] === ref)) return ref;
    const [found, ...others] = all.filter(local => clusterNetworkIdOf(local)?.startsWith(ref));
    return found === undefined || others.length > 0 ? ref : String(found["Id"]);
  }

  /** Whether the name or id belongs to a network of the Engine itself. */
  async isOwn(ref: string, signal: AbortSignal): Promise<boolean> {
    const all = await this.#read(signal);
    return all.some(
      local => clusterNetworkIdOf(local) === null && [local["Name"], local["Id"]].includes(ref),
    );
  }

  async #find(id: string, signal: AbortSignal): Promise<Fields | null> {
    const all = await this.#read(signal);
    return all.find(local => clusterNetworkIdOf(local) === id) ?? null;
  }

  /** Replaces the Engine's ids with the cluster's in an answer about containers. */
  async inClusterIds(json: string, signal: AbortSignal): Promise<string> {
    const ids = new Set([...json.matchAll(ENGINE_ID)].map(([, id = ""]) => id));
    if (ids.size === 0) return json;
    if ([...ids].some(id => !this.#clusterIds.has(id))) await this.#read(signal);
    return json.replace(ENGINE_ID, (text, id: string) => {
      const clusterId = this.#clusterIds.get(id) ?? null;
      return clusterId === null ? text : `"NetworkID":"${clusterId}"`;
    });
  }

  /** Replaces the Engine's network with the cluster's in an event. */
  async eventLine(line: string, signal: AbortSignal): Promise<string> {
    if (!line.includes('"Type":"network"')) return line;
    const event = parseJson(line) as Fields;
    const actor = fieldsOf(event["Actor"]);
    const engineId = String(actor["ID"] ?? "");
    if (!this.#clusterIds.has(engineId)) await this.#read(signal);
    const clusterId = this.#clusterIds.get(engineId) ?? null;
    if (clusterId === null) return line;
    return line
      .replaceAll(`"${engineId}"`, `"${clusterId}"`)
      .replace(/"type":"[^"]*"/, '"type":"overlay"');
  }

  /** Reads the present networks of the Engine. */
  async #read(signal: AbortSignal): Promise<readonly Fields[]> {
    const path = await this.#engine.versioned("/networks");
    const answer = await this.#engine.request("GET", path, { signal });
    const list = answer.status === 200 ? parseJson(answer.body.toString("utf8")) : null;
    if (!Array.isArray(list)) return [];
    // Removed networks are kept, because containers and earlier events still refer to them.
    if (this.#clusterIds.size + list.length > MAX_KNOWN_IDS) this.#clusterIds.clear();
    for (const local of list as Fields[])
      this.#clusterIds.set(String(local["Id"]), clusterNetworkIdOf(local));
    return (list as Fields[]).filter(isShown);
  }
}

/**
 * Returns the URL with other values for one filter, or without the filter for null. The filters
 * keep their form, because the Engine accepts lists or maps, but not both together.
 */
export function withFilter(url: string, name: string, values: readonly string[] | null): string {
  const at = url.indexOf("?");
  const query = new URLSearchParams(at < 0 ? "" : url.slice(at + 1));
  const filters = { ...(JSON.parse(query.get("filters") ?? "{}") as Record<string, unknown>) };
  const isList = Array.isArray(filters[name] ?? Object.values(filters)[0]);
  if (values === null) delete filters[name];
  else if (isList) filters[name] = values;
  else filters[name] = Object.fromEntries(values.map(value => [value, true]));
  query.set("filters", JSON.stringify(filters));
  return `${at < 0 ? url : url.slice(0, at)}?${query.toString()}`;
}
