import { withSignal } from "../../base/async.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import type { DockerEngine, EngineCall } from "../../engine/docker-engine.ts";
import {
  byFamily,
  type EngineEndpoint,
  type EngineRecord,
  NETWORK_ATTACHABLE_LABEL,
  NETWORK_DRIVER,
  NETWORK_ID_LABEL,
  NETWORK_OPTION,
  type OverlayNetwork,
} from "../../model/state/overlay.ts";
import { familyOf } from "../../model/text/ip.ts";
import { CLUSTER_LABEL, TASK_LABEL } from "../core/container-config.ts";

const ID_CHARS = 12;
/** An Engine looks for plugins in its own /run/docker/plugins. */
const NO_PLUGIN = `plugin "${NETWORK_DRIVER}" not found`;
const BLIND_ENGINE =
  "the Docker Engine of this node does not find swarmd's network plugin, because it runs rootless, " +
  "as a snap or in a container: overlay networks and published ports need an Engine that runs as " +
  "root on the host itself";

export interface EngineNetworksOptions {
  readonly clusterId: string;
}

interface NetworkAnswer {
  readonly Id: string;
  readonly Name: string;
  readonly Driver?: string;
  readonly Internal?: boolean;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

interface ConnectedAnswer {
  /** By id. */
  readonly Containers?: Readonly<Record<string, unknown>> | null;
}

interface NetworkDetails {
  /** By the container's id. Only running containers have an entry. */
  readonly Containers?: Readonly<
    Record<
      string,
      {
        readonly EndpointID: string;
        readonly MacAddress: string;
        readonly IPv4Address: string;
        readonly IPv6Address: string;
      }
    >
  > | null;
}

interface SandboxAnswer {
  readonly NetworkSettings: { readonly SandboxKey: string };
}

interface ContainerAnswer {
  readonly Labels?: Readonly<Record<string, string>> | null;
}

/**
 * Creates the cluster's networks on the local Engine, which needs them before it can connect a
 * container.
 */
export class EngineNetworks {
  readonly #options: EngineNetworksOptions;
  readonly #engine: DockerEngine;
  readonly #making = new Map<string, Promise<string>>();

  constructor(options: EngineNetworksOptions, deps: { readonly engine: DockerEngine }) {
    this.#options = options;
    this.#engine = deps.engine;
  }

  /** Returns the Engine's id of the network. Creates the network if it is missing. */
  ensure(network: OverlayNetwork, signal: AbortSignal): Promise<string> {
    let making = this.#making.get(network.id);
    if (making === undefined) {
      // Other callers may wait for the network, so no caller may abort it.
      const own = new AbortController().signal;
      making = this.#ensure(network, own).finally(() => this.#making.delete(network.id));
      this.#making.set(network.id, making);
    }
    return withSignal(making, signal);
  }

  /**
   * Disconnects all containers from a network and removes it, as an Engine does that leaves a swarm.
   * Plain containers keep running.
   */
  async clear(engineId: string, signal: AbortSignal): Promise<void> {
    const path = `/networks/${engineId}`;
    const network = await this.#attempt<ConnectedAnswer>({ method: "GET", path }, signal);
    for (const Container of Object.keys(network?.Containers ?? {})) {
      const body = { Container, Force: true };
      await this.#attempt({ method: "POST", path: `${path}/disconnect`, body }, signal);
    }
    await this.#remove(engineId, signal);
  }

  /** Removes a network by the Engine's id. Returns false if it has containers. */
  async #remove(engineId: string, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#engine.call({ method: "DELETE", path: `/networks/${engineId}` }, signal);
      return true;
    } catch (error) {
      if (isSwarmError(error, "unavailable")) throw error;
      if (isSwarmError(error, "deadline_exceeded")) throw error;
      return isSwarmError(error, "not_found");
    }
  }

  /** Undefined if the Engine refuses. Throws if it does not answer. */
  async #attempt<T>(call: EngineCall, signal: AbortSignal): Promise<T | undefined> {
    try {
      return await this.#engine.call<T>(call, signal);
    } catch (error) {
      if (isSwarmError(error, "unavailable")) throw error;
      if (isSwarmError(error, "deadline_exceeded")) throw error;
      return undefined;
    }
  }

  /**
   * Removes a network that no plain container is on. One that has stopped counts: it remembers the
   * Engine's id of the network, and the Engine may start it again by itself. Returns whether the
   * network is gone.
   */
  async removeUnused(engineId: string, signal: AbortSignal): Promise<boolean> {
    const query = { all: "true", filters: JSON.stringify({ network: [engineId] }) };
    const call: EngineCall = { method: "GET", path: "/containers/json", query };
    const containers = await this.#engine.call<readonly ContainerAnswer[]>(call, signal);
    const isTask = ({ Labels }: ContainerAnswer): boolean => Labels?.[TASK_LABEL] !== undefined;
    return containers.every(isTask) && (await this.#remove(engineId, signal));
  }

  async records(signal: AbortSignal): Promise<readonly EngineRecord[]> {
    const records: EngineRecord[] = [];
    for (const { Id: id, Internal, Labels } of await this.#list(signal)) {
      const path = `/networks/${id}`;
      const details = await this.#engine.call<NetworkDetails>({ method: "GET", path }, signal);
      const endpoints: EngineEndpoint[] = [];
      for (const [container, end] of Object.entries(details.Containers ?? {})) {
        const path = `/containers/${container}/json`;
        // A container that has ended meanwhile has no endpoint any more.
        const found = await this.#attempt<SandboxAnswer>({ method: "GET", path }, signal);
        const sandbox = found?.NetworkSettings.SandboxKey ?? "";
        if (sandbox === "") continue;
        const { addr, addr6 } = byFamily([end.IPv4Address, end.IPv6Address]);
        const own6 = addr6 === undefined ? {} : { addr6 };
        endpoints.push({ id: end.EndpointID, addr, ...own6, mac: end.MacAddress, sandbox });
      }
      const networkId = Labels?.[NETWORK_ID_LABEL] ?? "";
      records.push({ id, networkId, internal: Internal === true, endpoints });
    }
    return records;
  }

  /** The cluster's networks on the Engine. */
  async #list(signal: AbortSignal): Promise<readonly NetworkAnswer[]> {
    const filters = JSON.stringify({
      label: [`${CLUSTER_LABEL}=${this.#options.clusterId}`],
      driver: [NETWORK_DRIVER],
    });
    const call: EngineCall = { method: "GET", path: "/networks", query: { filters } };
    return this.#engine.call<readonly NetworkAnswer[]>(call, signal);
  }

  async #ensure(network: OverlayNetwork, signal: AbortSignal): Promise<string> {
    const all = await this.#list(signal);
    const same = all.find(({ Labels }) => Labels?.[NETWORK_ID_LABEL] === network.id);
    if (same !== undefined) return same.Id;
    // A name is one network's in the cluster, so this one has been removed there.
    const removed = all.find(({ Name }) => Name === network.name);
    if (removed !== undefined) await this.#remove(removed.Id, signal);
    try {
      return await this.#create(network, network.name, signal);
    } catch (error) {
      if (!isSwarmError(error, "already_exists")) throw error;
    }
    // The user has a network of this name on the host, so ours gets another one.
    const name = `${network.name}-${network.id.slice(0, ID_CHARS)}`;
    return this.#create(network, name, signal);
  }

  async #create(network: OverlayNetwork, name: string, signal: AbortSignal): Promise<string> {
    const body = {
      Name: name,
      CheckDuplicate: true,
      Driver: NETWORK_DRIVER,
      EnableIPv6: network.subnets.some(({ subnet }) => familyOf(subnet) === "ipv6"),
      Internal: network.internal,
      // An Engine that leaves swarm mode disconnects all containers from attachable networks. Local
      // networks accept plain containers without this flag.
      Attachable: false,
      Options: { [NETWORK_OPTION]: network.id },
      Labels: {
        [CLUSTER_LABEL]: this.#options.clusterId,
        [NETWORK_ID_LABEL]: network.id,
        [NETWORK_ATTACHABLE_LABEL]: String(network.attachable),
      },
      IPAM: {
        Driver: NETWORK_DRIVER,
        Options: { [NETWORK_OPTION]: network.id },
        Config: network.subnets.map(({ subnet, gateway }) => ({
          Subnet: subnet,
          Gateway: gateway,
        })),
      },
    };
    const call: EngineCall = { method: "POST", path: "/networks/create", body };
    try {
      const { Id } = await this.#engine.call<{ readonly Id: string }>(call, signal);
      return Id;
    } catch (error) {
      if (!errorMessage(error).includes(NO_PLUGIN)) throw error;
      throw new SwarmError("failed_precondition", BLIND_ENGINE, {}, error);
    }
  }
}
