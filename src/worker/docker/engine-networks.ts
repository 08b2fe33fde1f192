import { withSignal } from "../../base/async.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import {
  byFamily,
  type EngineEndpoint,
  type EngineRecord,
  NETWORK_ATTACHABLE_LABEL,
  NETWORK_DRIVER,
  NETWORK_ID_LABEL,
  NETWORK_OPTION,
  type OverlayNetwork,
  qualifiedName,
} from "../../model/state/overlay.ts";
import { familyOf } from "../../model/text/ip.ts";
import { CLUSTER_LABEL, TASK_LABEL } from "../core/container-config.ts";

const RESTARTING_POLICIES = ["always", "unless-stopped"];
/** An Engine looks for plugins in its own /run/docker/plugins. */
const NO_PLUGIN = `plugin "${NETWORK_DRIVER}" not found`;
const NO_PLUGIN_ADVICE =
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
  readonly Scope?: string;
  readonly Internal?: boolean;
  readonly Labels?: Readonly<Record<string, string>> | null | undefined;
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
  readonly #creating = new Map<string, Promise<string>>();

  constructor(options: EngineNetworksOptions, deps: { readonly engine: DockerEngine }) {
    this.#options = options;
    this.#engine = deps.engine;
  }

  /** Returns the Engine's id of the network. Creates the network if it is missing. */
  ensure(network: OverlayNetwork, signal: AbortSignal): Promise<string> {
    const creating = this.#creating.getOrInsertComputed(network.id, () => {
      // The creation is shared between callers, so no single caller may abort it.
      const own = new AbortController().signal;
      return this.#ensure(network, own).finally(() => this.#creating.delete(network.id));
    });
    return withSignal(creating, signal);
  }

  /**
   * Disconnects all containers from a network and removes it, as an Engine does when it leaves a swarm.
   * Standalone containers keep running.
   */
  async clear(engineId: string, signal: AbortSignal): Promise<void> {
    const network = this.#engine.docker(signal).getNetwork(engineId);
    const details = await unlessRefused(network.inspect());
    for (const Container of Object.keys(details?.Containers ?? {})) {
      await unlessRefused(network.disconnect({ Container, Force: true }));
    }
    await this.#remove(engineId, signal);
  }

  /**
   * Removes a network by the Engine's id. Returns false if the Engine refuses, as it does with containers.
   */
  async #remove(engineId: string, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#engine.docker(signal).getNetwork(engineId).remove();
      return true;
    } catch (error) {
      if (isSwarmError(error, "unavailable")) throw error;
      if (isSwarmError(error, "deadline_exceeded")) throw error;
      return isSwarmError(error, "not_found");
    }
  }

  /**
   * Removes a network unless a standalone container uses it. Stopped containers count too: they store
   * the network's id, and the Engine may restart them. Returns whether the network is gone.
   */
  async removeUnused(engineId: string, signal: AbortSignal): Promise<boolean> {
    const filters = { network: [engineId] };
    const containers = await this.#engine.docker(signal).listContainers({ all: true, filters });
    const isTask = ({ Labels }: ContainerAnswer): boolean => Labels?.[TASK_LABEL] !== undefined;
    return containers.every(isTask) && (await this.#remove(engineId, signal));
  }

  /**
   * Starts standalone containers whose automatic restart has failed, and returns their names. At boot,
   * the Engine restarts them before a manager can give them addresses, and does not retry. Containers
   * that a user has stopped have no error, and are skipped.
   */
  async startStranded(signal: AbortSignal): Promise<readonly string[]> {
    const docker = this.#engine.docker(signal);
    const network = (await this.#list(signal)).map(({ Id }) => Id);
    const filters = { network, status: ["exited"] };
    const started: string[] = [];
    const exited = network.length === 0 ? [] : await docker.listContainers({ all: true, filters });
    for (const { Id } of exited) {
      const container = docker.getContainer(Id);
      const found = await unlessRefused(container.inspect());
      if (!found?.State.Error) continue;
      if (!RESTARTING_POLICIES.includes(found.HostConfig.RestartPolicy?.Name ?? "")) continue;
      // A new failure replaces the error that `docker inspect` shows.
      const hasStarted = await unlessRefused(container.start().then(() => true));
      if (hasStarted) started.push(found.Name.slice(1));
    }
    return started;
  }

  /** Lists the cluster's networks on the Engine, each with the endpoints of its running containers. */
  async records(signal: AbortSignal): Promise<readonly EngineRecord[]> {
    const docker = this.#engine.docker(signal);
    const records: EngineRecord[] = [];
    for (const { Id: id, Internal, Labels } of await this.#list(signal)) {
      const details = await docker.getNetwork(id).inspect();
      const endpoints: EngineEndpoint[] = [];
      for (const [container, end] of Object.entries(details.Containers ?? {})) {
        // A container that has ended meanwhile has no endpoint any more.
        const found = await unlessRefused(docker.getContainer(container).inspect());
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
    return this.#engine.docker(signal).listNetworks({ filters });
  }

  async #ensure(network: OverlayNetwork, signal: AbortSignal): Promise<string> {
    const all = await this.#list(signal);
    const same = all.find(({ Labels }) => Labels?.[NETWORK_ID_LABEL] === network.id);
    if (same !== undefined) return same.Id;
    // Names are unique in the cluster, so a local network with this name but another id is a leftover.
    const leftover = all.find(({ Name }) => Name === network.name);
    if (leftover !== undefined) await this.#remove(leftover.Id, signal);
    try {
      if (!(await this.#isInSwarm(signal)))
        return await this.#create(network, network.name, signal);
    } catch (error) {
      if (!isSwarmError(error, "already_exists")) throw error;
    }
    // Add the id to the name. Either a user's own network has the plain name, or the Engine is still in
    // swarm mode, which may create a network with that name later.
    return this.#create(network, qualifiedName(network.name, network.id), signal);
  }

  /**
   * Whether the Engine is in swarm mode. Looking for its ingress network is much faster than `docker
   * info`.
   */
  async #isInSwarm(signal: AbortSignal): Promise<boolean> {
    const filters = JSON.stringify({ scope: ["swarm"] });
    const found: readonly NetworkAnswer[] = await this.#engine
      .docker(signal)
      .listNetworks({ filters });
    return found.some(({ Scope }) => Scope === "swarm");
  }

  async #create(network: OverlayNetwork, name: string, signal: AbortSignal): Promise<string> {
    const body = {
      Name: name,
      CheckDuplicate: true,
      Driver: NETWORK_DRIVER,
      EnableIPv6: network.subnets.some(({ subnet }) => familyOf(subnet) === "ipv6"),
      Internal: network.internal,
      // An Engine that leaves swarm mode disconnects all containers from attachable networks. To the Engine
      // this is a local network, which accepts standalone containers without the flag. So the user's
      // setting is kept in a label instead.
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
    try {
      return (await this.#engine.docker(signal).createNetwork(body)).id;
    } catch (error) {
      if (!errorMessage(error).includes(NO_PLUGIN)) throw error;
      throw new SwarmError("failed_precondition", NO_PLUGIN_ADVICE, {}, error);
    }
  }
}

/** Undefined if the Engine refuses. Throws if it does not answer. */
async function unlessRefused<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isSwarmError(error, "unavailable") || isSwarmError(error, "deadline_exceeded")) throw error;
    return undefined;
  }
}
