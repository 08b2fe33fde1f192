import { type Clock, sleep } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { namespaceOf } from "../core/names.ts";
import type { OverlayTable } from "../core/table.ts";
import { type ChangeMonitors, HOST_NAMESPACE } from "../kernel/change-monitors.ts";
import type { Flows } from "../kernel/flows.ts";
import { hasOldIptables } from "../kernel/host-facts.ts";
import type { HostRulesKeeper } from "../kernel/host-rules.ts";
import { type NamespaceRepairs, sandboxExists } from "../kernel/namespace-repairs.ts";
import type { Namespaces } from "../kernel/namespaces.ts";
import type { NetworkPrograms } from "../kernel/network-programs.ts";
import type { TunnelGuard } from "../kernel/tunnel-guard.ts";
import type { LocalLeases } from "../leases.ts";
import type { LocalEndpoint, LocalState } from "../local-state.ts";
import { setMeshFirewall } from "../mesh/mesh-firewall.ts";
import type { MeshKeeper } from "../mesh/mesh-keeper.ts";
import type { EngineSide } from "../plugin/engine-side.ts";
import type { PluginServer } from "../plugin/plugin-server.ts";
import { PersistenceTracker } from "./persistence-tracker.ts";

/** Time between two audits, which compare the kernel with the plan. */
export const AUDIT_INTERVAL_MS = 3_000;
/** Every 5 minutes an audit reads the host and some networks, in case the kernel did not report a change. */
const [AUDITS_PER_RECHECK, NETWORKS_PER_RECHECK] = [100, 5];
const AUDITS_AT_ONCE = 4;
/** An endpoint that is not connected by then is abandoned: the Engine normally connects it at once. */
const CONNECT_LIMIT_MS = 60_000;

export interface DataPathAuditorDeps {
  readonly table: OverlayTable;
  readonly state: LocalState;
  readonly namespaces: Namespaces;
  readonly repairs: NamespaceRepairs;
  readonly programs: NetworkPrograms;
  readonly host: HostRulesKeeper;
  readonly guard: TunnelGuard;
  readonly monitors: ChangeMonitors;
  readonly flows: Pick<Flows, "retry">;
  readonly plugin: PluginServer;
  readonly meshKeeper: MeshKeeper;
  readonly leases: LocalLeases;
  readonly engine: EngineSide;
  /**
   * Whether managers have sent the complete list of this node's networks. Only then may others be removed.
   */
  readonly confirmed: () => boolean;
  /** Changes the plan if the host's own devices or addresses have changed. */
  readonly followHost: () => Promise<void>;
  readonly commands: Commands;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Every few seconds, compares the kernel and the Engine with what this node's overlay networks need. It
 * repairs what somebody else has changed or removed, and deletes what is no longer needed. A namespace is
 * read only if it was *touched*, that is, if the kernel has reported a change in it.
 */
export class DataPathAuditor {
  readonly #deps: DataPathAuditorDeps;
  readonly #unconnected = new PersistenceTracker({ leastMs: CONNECT_LIMIT_MS });
  #hasStartedStranded = false;

  constructor(deps: DataPathAuditorDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let count = 1; !signal.aborted; count += 1) {
      await sleep(this.#deps.clock, AUDIT_INTERVAL_MS, signal, "routine");
      if (count % AUDITS_PER_RECHECK === 0) {
        this.#deps.monitors.recheck(NETWORKS_PER_RECHECK);
        this.#deps.flows.retry();
      }
      await this.#check(signal, () => this.#audit(signal));
    }
  }

  async #audit(signal: AbortSignal): Promise<void> {
    const { leases, host, plugin, meshKeeper, programs, confirmed, followHost } = this.#deps;
    const isHostTouched = await this.#deps.monitors.mayHaveChanged(HOST_NAMESPACE);
    const touched = await this.#touchedNetworks(isHostTouched);
    if (isHostTouched) await this.#check(signal, followHost);
    await this.#check(signal, () => plugin.audit());
    await this.#check(signal, () => this.#recoverState(signal));
    await this.#check(signal, () => this.auditEndpoints(touched));
    await this.#check(signal, () => leases.audit());
    // iptables-legacy reports no changes, so its rules are read every time.
    if (isHostTouched || hasOldIptables()) {
      await this.#check(signal, () => host.audit());
      if (this.#deps.table.hasEncrypted)
        await this.#check(signal, () => setMeshFirewall(this.#deps, true));
    }
    if (isHostTouched) await this.#check(signal, () => this.#deps.guard.audit());
    await this.#check(signal, () => meshKeeper.audit(isHostTouched));
    const ids = [...touched];
    // `AUDITS_AT_ONCE` of these loops share the list of networks.
    const next = async (): Promise<void> => {
      for (let id = ids.shift(); id !== undefined; id = ids.shift()) {
        const networkId = id;
        await this.#check(signal, () => programs.audit(networkId));
      }
    };
    await Promise.all(Array.from({ length: AUDITS_AT_ONCE }, next));
    if (!confirmed()) return;
    await this.#check(signal, () => this.#removeLeftovers(signal));
    if (!this.#hasStartedStranded) await this.#check(signal, () => this.#startStranded(signal));
  }

  /**
   * Starts the standalone containers that the Engine could not restart at boot, because swarmd could not
   * lease their addresses yet. This is done once after the daemon's start.
   */
  async #startStranded(signal: AbortSignal): Promise<void> {
    for (const container of await this.#deps.engine.startStranded(signal)) {
      this.#deps.logger.info("started a container that the Engine could not restart", {
        container,
      });
    }
    this.#hasStartedStranded = true;
  }

  /**
   * The networks whose namespaces may have changed. A change on the host also counts for the ingress network,
   * because one end of its link is in the host's namespace.
   */
  async #touchedNetworks(isHostTouched: boolean): Promise<ReadonlySet<string>> {
    const { programs, state, monitors } = this.#deps;
    const touched = new Set<string>();
    for (const id of new Set([...programs.ids(), ...state.used()])) {
      const isTouched = await monitors.mayHaveChanged(namespaceOf(id));
      const isLinkTouched = isHostTouched && programs.planOf(id)?.ingress === true;
      if (isTouched || isLinkTouched) touched.add(id);
    }
    return touched;
  }

  /** Rebuilds lost endpoint records from the Engine. */
  async #recoverState(signal: AbortSignal): Promise<void> {
    const { state, engine, table, programs, confirmed, logger } = this.#deps;
    if (!state.isLost || !confirmed()) return;
    await state.recover(await engine.records(signal), table);
    if (state.endpoints.size === 0) return;
    logger.warn("the list of containers on overlay networks was lost: the Engine has it", {
      containers: state.endpoints.size,
    });
    for (const networkId of state.used()) void programs.sync(networkId);
  }

  /** Runs a check and only logs a failure, so that the other checks still run. The next audit repeats it. */
  async #check(signal: AbortSignal, check: () => Promise<unknown>): Promise<void> {
    signal.throwIfAborted();
    try {
      await check();
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.logger.info("cannot check the data path", { error: errorMessage(error) });
      this.#deps.monitors.recheckAll();
    }
  }

  /**
   * Checks the recorded *endpoints*, each a container's connection to a network:
   * - If it has no device and its container is gone, it is deleted. The container ended while this daemon was
   *   stopped.
   * - If it has no device but its container runs, the container gets a new device.
   * - If it has long been unconnected, it is deleted. swarmd or the Engine was killed while connecting it.
   *
   * Devices are read only in the given networks.
   */
  async auditEndpoints(networkIds = this.#deps.state.used()): Promise<void> {
    const all = [...this.#deps.state.endpoints.values()];
    // `sandbox` is the path of the container's network namespace, and empty while it is not connected.
    const joined = all.filter(
      endpoint => endpoint.sandbox !== "" && networkIds.has(endpoint.networkId),
    );
    const unconnected = new Set(all.filter(({ sandbox }) => sandbox === "").map(({ id }) => id));
    const abandoned = this.#unconnected.of(unconnected, this.#deps.clock.monoMs());
    const withoutDevice: LocalEndpoint[] = [];
    for (const networkId of new Set(joined.map(endpoint => endpoint.networkId))) {
      const devices = await this.#deps.namespaces.devices(networkId).catch(() => null);
      // The namespace is missing. The audit creates it again.
      if (devices === null) continue;
      withoutDevice.push(
        ...joined.filter(
          endpoint => endpoint.networkId === networkId && !devices.has(endpoint.device),
        ),
      );
    }
    // Ignore endpoints that changed while the devices were listed.
    const known = withoutDevice.filter(endpoint => this.#isKnown(endpoint));
    const hasSandbox = await Promise.all(known.map(({ sandbox }) => sandboxExists(sandbox)));
    const gone = [
      ...known.filter((_, i) => hasSandbox[i] === false),
      ...all.filter(endpoint => abandoned.has(endpoint.id) && this.#isKnown(endpoint)),
    ];
    for (const { id, networkId } of gone) {
      this.#deps.state.endpoints.delete(id);
      void this.#deps.programs.sync(networkId);
    }
    if (gone.length > 0) await this.#deps.state.save();
    const alive = known.filter((_, i) => hasSandbox[i] === true);
    for (const networkId of new Set(alive.map(endpoint => endpoint.networkId))) {
      const program = this.#deps.programs.programmedOf(networkId);
      const isDone =
        program === null || (await this.#deps.repairs.reconnectContainers(program.plan));
      if (!isDone) this.#deps.monitors.recheckAll();
    }
  }

  /** Whether the endpoint's record still exists and has not been replaced since it was read. */
  #isKnown(endpoint: LocalEndpoint): boolean {
    return this.#deps.state.endpoints.get(endpoint.id) === endpoint;
  }

  /**
   * Removes the Engine's copy of a removed network at once, because its name may be reused. If a
   * container is still on it, the next audit removes it.
   */
  async networkRemoved(signal: AbortSignal): Promise<void> {
    if (!this.#deps.confirmed()) return;
    try {
      await this.#removeLeftovers(signal);
    } catch (error) {
      this.#deps.logger.debug("a removed network stays for now", { error: errorMessage(error) });
    }
  }

  /** Removes the Engine's networks and namespaces that this node no longer needs. */
  async #removeLeftovers(signal: AbortSignal): Promise<void> {
    const { state, table, engine } = this.#deps;
    for (const network of [...state.networks.values()]) {
      const { id, networkId } = network;
      if (table.network(networkId) !== undefined || state.usesNetwork(networkId)) continue;
      if (!(await engine.removeUnused(id, signal))) continue;
      // The Engine normally reports the removal to the plugin, but not if it had already lost the network.
      if (state.networks.has(id)) await state.dropNetwork(network);
    }
    await this.#deps.repairs.removeNamespaces();
  }
}
