import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { addressesOf, type EngineRecord, type OverlayMesh } from "../model/state/overlay.ts";
import { endpointDevice } from "./core/names.ts";
import type { ResolvedNames } from "./core/seal.ts";
import type { OverlayTable, TableSnapshot } from "./core/table.ts";
import { StateFile } from "./state-file.ts";

/** A network as the Engine described it when it created it. The Engine does so only once. */
export interface EngineNetwork {
  /** The Engine's own id. */
  readonly id: string;
  /** The cluster's id of the network. */
  readonly networkId: string;
  readonly internal: boolean;
  readonly ingress: boolean;
}

/** A container on a network of this node. */
export interface LocalEndpoint {
  /** The Engine's id of the endpoint. */
  readonly id: string;
  readonly networkId: string;
  readonly addr: string;
  readonly addr6?: string;
  readonly mac: string;
  readonly device: string;
  /** Path of the container's network namespace; empty if it is not connected. */
  readonly sandbox: string;
  /** It has no way out. This is kept here, because a container may still run when it has left the tables. */
  readonly isInternal?: true;
}

interface Stored {
  readonly version: 1;
  readonly networks: readonly EngineNetwork[];
  readonly endpoints: readonly LocalEndpoint[];
  /** DNS servers for names outside the cluster, by network/address. */
  readonly nameservers: readonly (readonly [string, readonly string[]])[];
  /** The ids of the rows that reserve addresses of standalone containers, by network/address. */
  readonly leases?: readonly (readonly [string, string])[];
  /**
   * Containers on the ingress network that also have host ports, and therefore use the Engine's bridge. Each
   * is listed by network/address, with the UDP ports that it serves through the ingress network.
   */
  readonly bridged?: readonly (readonly [string, readonly number[]])[];
  readonly resolved?: readonly (readonly [string, readonly string[]])[];
}

export interface LocalStateOptions {
  readonly dir: string;
  /**
   * A folder on a tmpfs, for the key of encrypted networks. Null if there is none: then the key is not saved,
   * and managers send it again after a restart.
   */
  readonly memoryDir: string | null;
}

/**
 * What this node stores about its overlay networks: what the Engine has told the plugin, which it says
 * only once, and the last tables from the leader. `nameservers`, `leases` and `bridged` are keyed by
 * `addressKey`.
 */
export class LocalState {
  readonly #file: StateFile<Stored>;
  readonly #tables: StateFile<TableSnapshot>;
  /** The shared key of the encrypted mesh must never be on a disk. */
  readonly #mesh: StateFile<OverlayMesh | null> | null;
  readonly networks = new Map<string, EngineNetwork>();
  readonly endpoints = new Map<string, LocalEndpoint>();
  readonly nameservers = new Map<string, readonly string[]>();
  readonly leases = new Map<string, string>();
  readonly bridged = new Map<string, readonly number[]>();
  /** Saved, because programs remember the addresses of a name for longer than a restart of the daemon. */
  resolved: ResolvedNames = new Map();
  /** Whether local.json was missing, because it was lost or this node is new. `recover` resets this. */
  isLost = false;

  private constructor({ dir, memoryDir }: LocalStateOptions) {
    this.#file = new StateFile(join(dir, "local.json"));
    this.#tables = new StateFile(join(dir, "tables.json"));
    this.#mesh = memoryDir === null ? null : new StateFile(join(memoryDir, "mesh.json"));
  }

  /** Throws data_loss if the files cannot be read. */
  static async open(options: LocalStateOptions): Promise<LocalState> {
    await mkdir(options.dir, { recursive: true, mode: 0o700 });
    const state = new LocalState(options);
    const stored = await state.#file.load();
    state.isLost = stored === null;
    for (const network of stored?.networks ?? []) state.networks.set(network.id, network);
    for (const endpoint of stored?.endpoints ?? []) state.endpoints.set(endpoint.id, endpoint);
    for (const [key, list] of stored?.nameservers ?? []) state.nameservers.set(key, list);
    for (const [key, ports] of stored?.bridged ?? []) state.bridged.set(key, ports);
    for (const [key, taskId] of stored?.leases ?? []) state.leases.set(key, taskId);
    state.resolved = new Map(stored?.resolved);
    return state;
  }

  /** The last tables from the managers; null if there are none. */
  async loadTables(): Promise<TableSnapshot | null> {
    // Ignore damaged files, because the managers send the tables again.
    const tables = await this.#tables.load().catch(() => null);
    const mesh = await this.#mesh?.load().catch(() => null);
    return tables !== null && mesh ? { ...tables, mesh } : tables;
  }

  async saveTables(snapshot: () => TableSnapshot): Promise<void> {
    await this.#mesh?.save(() => snapshot().mesh ?? null);
    await this.#tables.save(() => {
      const { mesh: _, ...tables } = snapshot();
      return tables;
    });
  }

  save(): Promise<void> {
    return this.#file.save(() => ({
      version: 1,
      networks: [...this.networks.values()],
      endpoints: [...this.endpoints.values()],
      nameservers: [...this.nameservers],
      leases: [...this.leases],
      bridged: [...this.bridged],
      ...(this.resolved.size > 0 && { resolved: [...this.resolved] }),
    }));
  }

  /** Replaces a lost file by what the Engine knows. Newer entries stay. */
  async recover(records: readonly EngineRecord[], table: OverlayTable): Promise<void> {
    for (const { id, networkId, internal, endpoints } of records) {
      const ingress = table.network(networkId)?.network.ingress === true;
      if (!this.networks.has(id)) this.networks.set(id, { id, networkId, internal, ingress });
      for (const endpoint of endpoints) {
        if (this.endpoints.has(endpoint.id)) continue;
        const device = endpointDevice(endpoint.id);
        const isInternal = table
          .network(networkId)
          ?.endpoints.values()
          .some(row => row.addr === endpoint.addr && row.isInternal);
        const flags = isInternal === true && { isInternal };
        this.endpoints.set(endpoint.id, { ...endpoint, networkId, device, ...flags });
      }
    }
    await this.save();
    this.isLost = false;
  }

  /**
   * Records a network, and drops other entries for the same cluster network. Those remain if the Engine has
   * lost its data, because it then never reports their removal.
   */
  async keepNetwork(network: EngineNetwork): Promise<void> {
    for (const { id, networkId } of this.networks.values()) {
      if (networkId === network.networkId) this.networks.delete(id);
    }
    this.networks.set(network.id, network);
    await this.save();
  }

  /** Forgets a network that the Engine has removed, and the settings of its addresses. */
  async dropNetwork({ id, networkId }: EngineNetwork): Promise<void> {
    this.networks.delete(id);
    for (const settings of [this.nameservers, this.bridged]) {
      for (const key of settings.keys()) if (key.startsWith(`${networkId}/`)) settings.delete(key);
    }
    await this.save();
  }

  /** Addresses of connected containers, by network. */
  joined(): ReadonlyMap<string, ReadonlySet<string>> {
    const joined = new Map<string, Set<string>>();
    for (const endpoint of this.endpoints.values()) {
      if (endpoint.sandbox === "") continue;
      const { networkId } = endpoint;
      const addrs = joined.getOrInsertComputed(networkId, () => new Set());
      for (const addr of addressesOf(endpoint)) addrs.add(addr);
    }
    return joined;
  }

  /** Networks that a container uses or will use soon. */
  used(): ReadonlySet<string> {
    return new Set([...this.endpoints.values()].map(({ networkId }) => networkId));
  }

  usesNetwork(networkId: string): boolean {
    return this.used().has(networkId);
  }
}
