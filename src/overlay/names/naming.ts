import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { bindUdp, listenTcp } from "../../system/sockets/network-namespace.ts";
import { addressesIn, type Query } from "../core/dns-message.ts";
import { namespaceOf } from "../core/names.ts";
import { NetworkNames, resolve } from "../core/names-index.ts";
import { RefusedNames } from "../core/refused-names.ts";
import type { NetworkTable, OverlayTable } from "../core/table.ts";
import { NETNS_DIR } from "../kernel/host-facts.ts";
import type { LocalState } from "../local-state.ts";
import { type Asker, type AskOutside, DnsServer, type DnsSockets } from "./dns-server.ts";
import { HOST_SERVERS, Upstream } from "./dns-upstream.ts";
import { EngineNames } from "./engine-names.ts";
import { HostResolver } from "./host-resolver.ts";

const DNS_PORT = 53;

export interface NamingDeps {
  readonly nodeId: string;
  readonly table: OverlayTable;
  readonly state: LocalState;
  /** Lets forks connect to these addresses of an allowed name. The stand-in cannot, and has none. */
  readonly openWay?: (name: string, addrs: readonly string[]) => Promise<void>;
  readonly rng: Rng;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Opens the DNS server of each network, and tells it which names a container can resolve: those of all its
 * networks.
 */
export class Naming {
  readonly refused = new RefusedNames();
  readonly #deps: NamingDeps;
  readonly #upstream: Upstream;
  readonly #engine: EngineNames;
  /** The name index of each network, created at the first query. */
  readonly #names = new WeakMap<NetworkTable, NetworkNames>();
  /** The tables that have changed since the last query. */
  readonly #outdated = new WeakSet<NetworkTable>();

  constructor(deps: NamingDeps) {
    this.#deps = deps;
    this.#upstream = new Upstream({}, { ...deps, host: new HostResolver(deps) });
    // Never abort: queries are still answered while the process stops, and each has a time-out.
    this.#engine = new EngineNames({ ...deps, signal: new AbortController().signal });
  }

  changed(networkIds: Iterable<string>): void {
    for (const id of networkIds) {
      const table = this.#deps.table.network(id);
      if (table !== undefined) this.#outdated.add(table);
    }
  }

  /** Starts the DNS server of a network in its namespace. */
  async open(networkId: string, gateway: string): Promise<DnsServer> {
    const sockets = await openDnsSockets(`${NETNS_DIR}/${namespaceOf(networkId)}`, gateway);
    const { clock, logger } = this.#deps;
    const askerOf = (addr: string): Asker => this.#askerOf(networkId, addr);
    return new DnsServer(sockets, {
      upstream: this.#upstream,
      engine: this.#engine,
      clock,
      logger,
      askerOf,
    });
  }

  /**
   * Identifies the container that asks from `addr`. It gets answers for all its networks, whichever network's
   * server it asks. Its stack decides between services that have the same short name.
   */
  #askerOf(networkId: string, addr: string): Asker {
    const { state, table } = this.#deps;
    const all = [...state.endpoints.values()];
    const own = all.find(endpoint => endpoint.networkId === networkId && endpoint.addr === addr);
    // The endpoints of one container share its `sandbox`, which is empty while it is not connected.
    const others =
      own === undefined || own.sandbox === ""
        ? []
        : all.filter(endpoint => endpoint.sandbox === own.sandbox && endpoint.id !== own.id);
    const ids = [networkId, ...others.map(endpoint => endpoint.networkId)];
    const networks = ids.flatMap(id => this.#namesOf(id) ?? []);
    const places = [{ networkId, addr }, ...others];
    const stacks = places.map(place => this.#namesOf(place.networkId)?.stackAt(place.addr) ?? null);
    const stack = stacks.find(other => other !== null);
    const side = this.#namesOf(networkId)?.sideAt(addr);
    // The ingress network is not internal, but an internal task is there only for its sites.
    const hasExternalNetwork =
      own?.isInternal !== true && ids.some(id => table.network(id)?.network.internal === false);
    const isSealed = table.network(networkId)?.network.fork !== undefined;
    const key = addressKey(networkId, addr);
    const servers = state.nameservers.get(key) ?? [HOST_SERVERS];
    // Only standalone containers lease their addresses. They ask the Engine's resolver before swarmd, so they
    // get no `sandbox` in which to ask it again.
    const isStandalone = state.leases.has(key);
    return {
      answer: query => resolve(networks, query, stack, side),
      sandbox: isStandalone ? null : own?.sandbox || null,
      nameservers: hasExternalNetwork || isSealed ? servers : [],
      ...(isSealed && { seal: (query, ask) => this.#askIfAllowed(networkId, addr, query, ask) }),
    };
  }

  /** The task of a fork gets the answer only when it can connect to the addresses in it. */
  async #askIfAllowed(
    networkId: string,
    addr: string,
    { name }: Query,
    ask: AskOutside,
  ): Promise<Uint8Array | null> {
    if (this.#namesOf(networkId)?.isAllowedAt(addr, name) !== true) {
      this.refused.add(networkId, name);
      return null;
    }
    const answer = await ask();
    if (answer !== null) await this.#deps.openWay?.(name, addressesIn(answer));
    return answer;
  }

  #namesOf(networkId: string): NetworkNames | null {
    const table = this.#deps.table.network(networkId);
    // The ingress network has no names: it connects clients with tasks, not tasks with each other.
    if (table === undefined || table.network.ingress) return null;
    const isOutdated = this.#outdated.delete(table);
    const known = this.#names.get(table);
    if (known !== undefined) {
      if (isOutdated) known.update();
      return known;
    }
    const names = new NetworkNames(table, this.#deps.nodeId);
    this.#names.set(table, names);
    return names;
  }
}

async function openDnsSockets(namespace: string, host: string): Promise<DnsSockets> {
  const endpoint = { host, port: DNS_PORT };
  const udp = await bindUdp(namespace, endpoint);
  try {
    return { udp, tcp: await listenTcp(namespace, endpoint) };
  } catch (error) {
    udp.close();
    throw error;
  }
}

/** Identifies a container by its network and its address there. */
export function addressKey(networkId: string, addr: string): string {
  return `${networkId}/${addr}`;
}
