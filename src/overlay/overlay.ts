import { aborted, TaskGroup } from "../base/async.ts";
import { type Clock, sleep, type Timer } from "../base/clock.ts";
import type { Commands, LinePrograms } from "../base/commands.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage, isDiskFull, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import type { Rng } from "../base/rng.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import type { AttachedNetwork } from "../model/node/name-resolution.ts";
import type { OverlayNetwork } from "../model/state/overlay.ts";
import { withoutPrefix } from "../model/state/overlay.ts";
import type { AskedAddress, OverlayCapability } from "../model/state/rows.ts";
import { canonicalIp, familyOf } from "../model/text/ip.ts";
import { sendPackets } from "../system/sockets/network-namespace.ts";
import type { NetworkUpdate, PreparedNetworks } from "../worker/networks.ts";
import { AuditFindings } from "./audit-findings.ts";
import { namespaceOf } from "./core/names.ts";
import type { HostRules } from "./core/nft.ts";
import {
  ipv6Problem,
  type NetworkPlan,
  type PlanFacts,
  planHostRules,
  planNetwork,
} from "./core/plan.ts";
import { withAnswer } from "./core/seal.ts";
import { OverlayTable } from "./core/table.ts";
import { type GuardRules, planGuard } from "./core/tunnel-guard.ts";
import { OverlayCounters } from "./counters.ts";
import type { DataPath, DataPathAnswers, DataPathCounts, ManagerLink } from "./data-path.ts";
import type { HostProbe } from "./host-probe.ts";
import { ChangeMonitors, type ChangeMonitorsDeps } from "./kernel/change-monitors.ts";
import { NamespaceCommandPool } from "./kernel/command-pool.ts";
import { ConnectionResets } from "./kernel/connection-resets.ts";
import { Flows } from "./kernel/flows.ts";
import {
  type HostFacts,
  type LocalHost,
  NETNS_DIR,
  type Underlay,
  underlayOf,
} from "./kernel/host-facts.ts";
import { HostRulesKeeper } from "./kernel/host-rules.ts";
import { NamespaceRepairs } from "./kernel/namespace-repairs.ts";
import { Namespaces } from "./kernel/namespaces.ts";
import { NetworkPrograms } from "./kernel/network-programs.ts";
import { Sandboxes } from "./kernel/sandboxes.ts";
import { TunnelGuard } from "./kernel/tunnel-guard.ts";
import { LocalLeases, leaseRowsOf } from "./leases.ts";
import { type LocalEndpoint, LocalState } from "./local-state.ts";
import { Mesh } from "./mesh/mesh.ts";
import { setMeshFirewall } from "./mesh/mesh-firewall.ts";
import { MeshKeeper } from "./mesh/mesh-keeper.ts";
import type { DnsServer } from "./names/dns-server.ts";
import { Naming } from "./names/naming.ts";
import type { EngineSide } from "./plugin/engine-side.ts";
import { pluginMethods } from "./plugin/network-driver.ts";
import { PluginServer, type PluginServerDeps } from "./plugin/plugin-server.ts";
import { Prober } from "./reports/prober.ts";
import { Reports } from "./reports/reports.ts";
import type { StandInLink } from "./stand-in/link.ts";
import { TaskNetworkAttachments } from "./task-attachments.ts";
import { DataPathAuditor } from "./upkeep/data-path-auditor.ts";

/**
 * The leader's tables are saved this long after a change. Changes of hosts and keys are saved at once. A
 * crash in between does no harm, because managers send the tables again.
 */
const SAVE_TABLES_DELAY_MS = 2_000;
/** Time to repair existing networks before the Engine gets answers. */
const START_TIMEOUT_MS = 10_000;

/** The facts that are assumed until the host has been examined. */
const UNKNOWN_HOST: HostFacts = {
  problem: null,
  ipv6: false,
  publishingProblem: null,
  wireguardProblem: null,
  sctpProblem: null,
  warnings: [],
};

export interface OverlayOptions {
  readonly nodeId: string;
  /** Folder for data that must survive a restart. */
  readonly dir: string;
  /** Folder for secret data on a tmpfs; null if there is none. */
  readonly memoryDir: string | null;
  /** Where the Engine finds the plugin. */
  readonly pluginSocket: string;
  /** This host's address for overlay networks. */
  readonly addr: string;
  /** Addresses and networks besides those of the nodes from which tunnels are accepted. */
  readonly allowedSources: readonly string[];
}

export interface OverlayDeps extends Pick<ChangeMonitorsDeps, "subscribe">, PluginServerDeps {
  readonly engine: EngineSide;
  readonly commands: Commands & LinePrograms;
  readonly probe: Pick<HostProbe, "facts">;
  readonly standIn?: StandInLink;
  /** For tests. Absent: the real one. */
  readonly underlayOf?: (addr: string) => Promise<Underlay>;
  readonly clock: Clock;
  readonly rng: Rng;
}

/**
 * The overlay networks of this node (docs/design/overlay.md). This class builds the parts and connects
 * them:
 * - `apply` puts the leader's changes into `OverlayTable`, and `NetworkPrograms` puts them into the
 *   kernel.
 * - The Engine calls `PluginServer` to connect containers; the worker calls `TaskNetworkAttachments`.
 * - `Naming` answers DNS queries, and `Mesh` encrypts.
 * - `DataPathAuditor` repairs what other programs have changed.
 * - `TunnelGuard` accepts tunnel packets only from known hosts.
 * - The *stand-in* is a separate process that answers DNS queries while the daemon is stopped.
 *
 * To *program* a network is to put its tunnel, routes and rules into the kernel.
 */
export class Overlay implements DataPath {
  readonly #options: OverlayOptions;
  readonly #deps: OverlayDeps;
  readonly #stop = new AbortController();
  readonly #counters = new OverlayCounters();
  readonly #table = new OverlayTable();
  readonly #local: LocalHost = { facts: UNKNOWN_HOST, underlay: { mtu: 0, hasAddr: true } };
  readonly #state: LocalState;
  readonly #commandPool: NamespaceCommandPool;
  readonly #monitors: ChangeMonitors;
  readonly #namespaces: Namespaces;
  readonly #programs: NetworkPrograms;
  readonly #host: HostRulesKeeper;
  readonly #guard: TunnelGuard;
  readonly #naming: Naming;
  readonly #leases: LocalLeases;
  readonly #mesh: Mesh;
  readonly #meshKeeper: MeshKeeper;
  readonly #attachments: TaskNetworkAttachments;
  readonly #auditor: DataPathAuditor;
  readonly #reports: Reports;
  readonly #prober: Prober;
  readonly #server: PluginServer;
  #pendingMesh: Promise<void> = Promise.resolve();
  #hostExamined: Promise<void> = Promise.resolve();
  #started: Promise<void> = Promise.resolve();
  /** Saved tables were found, so mesh devices of an earlier daemon may still be up. */
  #hasSavedTables = false;
  #onCapability: () => void = () => undefined;
  /**
   * Whether managers have sent the complete list of this node's networks. Only then may others be removed.
   */
  #confirmed = false;
  /** `starting`: the networks of an earlier daemon are still being taken over. */
  #phase: "starting" | "running" | "left" = "starting";
  #saveTimer: Timer | null = null;

  private constructor(options: OverlayOptions, deps: OverlayDeps, state: LocalState) {
    this.#options = options;
    this.#deps = deps;
    this.#state = state;
    const counters = this.#counters;
    const table = this.#table;
    const local = this.#local;
    const audits = new AuditFindings({ ...deps, counters });
    const retrying = { ...deps, audits, counters, signal: this.#stop.signal };
    this.#leases = new LocalLeases({
      ...deps,
      state,
      rows: () => (this.#confirmed ? leaseRowsOf(this.#table, options.nodeId) : null),
      onFound: (networkId, what) => {
        audits.record(networkId, what);
        deps.logger.warn("an address did not match its lease", { network: networkId, what });
      },
    });
    this.#naming = new Naming({
      ...deps,
      nodeId: options.nodeId,
      table,
      state,
      openWay: (name, addrs) => this.#openWay(name, addrs),
    });
    this.#mesh = new Mesh(options, {
      ...deps,
      hosts: () => table.hosts,
      wanted: () => table.mesh,
      isNeeded: () => table.hasEncrypted,
      onChanged: () => this.#onCapability(),
      underlayMtu: () => local.underlay.mtu,
    });
    this.#meshKeeper = new MeshKeeper({ ...retrying, mesh: this.#mesh });
    this.#commandPool = new NamespaceCommandPool({ ...deps, programs: deps.commands });
    this.#monitors = new ChangeMonitors(deps);
    const kept = { commandPool: this.#commandPool, monitors: this.#monitors };
    const namespaces = new Namespaces({ ...deps, ...kept });
    this.#namespaces = namespaces;
    const sandboxes = new Sandboxes({ ...deps, namespaces });
    const repairs = new NamespaceRepairs({ ...deps, table, state, namespaces, sandboxes });
    const flows = new Flows(deps);
    this.#host = new HostRulesKeeper({
      ...retrying,
      flows,
      rules: plans => this.#hostRules(plans),
    });
    this.#guard = new TunnelGuard(familyOf(options.addr), {
      ...retrying,
      rules: () => this.#guardRules(),
    });
    const facts = (): PlanFacts => this.#facts();
    this.#programs = new NetworkPrograms({
      ...retrying,
      flows,
      resets: new ConnectionResets({ ...retrying, send: sendPackets }),
      namespaces,
      table,
      facts,
      repairs,
      host: this.#host,
      guard: this.#guard,
      inUse: networkId => state.usesNetwork(networkId),
      openDns: (networkId, gateway) => {
        const open = (): Promise<DnsServer> => this.#naming.open(networkId, gateway);
        return deps.standIn?.takeOver(open) ?? open();
      },
    });
    const parts = {
      ...deps,
      state,
      table,
      namespaces,
      sandboxes,
      repairs,
      local,
      flows,
      host: this.#host,
      guard: this.#guard,
      programs: this.#programs,
      mesh: this.#mesh,
      meshKeeper: this.#meshKeeper,
      leases: this.#leases,
      monitors: this.#monitors,
    };
    this.#attachments = new TaskNetworkAttachments(options, parts);
    this.#server = this.#newServer();
    this.#auditor = new DataPathAuditor({
      ...parts,
      plugin: this.#server,
      confirmed: () => this.#confirmed,
      followHost: () => this.#followUnderlay(),
    });
    this.#prober = new Prober({
      ...deps,
      // Probe the mesh only if an encrypted network exists: otherwise the node gets no new keys.
      mesh: async () => (table.hasEncrypted ? this.#meshKeeper.facts() : null),
      meshProblem: () => this.#mesh.problem ?? this.#meshKeeper.problem,
      troubles: () => this.troubles(),
    });
    const { refused } = this.#naming;
    this.#reports = new Reports({ ...parts, audits, prober: this.#prober, facts, refused });
  }

  /** Lets the forks that may reach a name connect to these addresses of it. */
  async #openWay(name: string, addrs: readonly string[]): Promise<void> {
    const id = this.networks().find(({ ingress }) => ingress)?.id ?? "";
    const ingress = this.#table.network(id);
    if (ingress === undefined) return;
    const before = this.#state.resolved;
    this.#state.resolved = withAnswer(before, ingress, name, addrs);
    const isNew = !deepEqual([...before], [...this.#state.resolved]);
    await Promise.all([this.#programs.attempt(id), isNew && this.#state.save()]);
  }

  counts(): DataPathCounts {
    const { endpoints } = this.#state;
    const sizes = { networks: this.#programs.programmedCount, endpoints: endpoints.size };
    return { ...sizes, ...this.#counters.read() };
  }

  isDiverted(): boolean {
    return this.#table.hosts.get(this.#options.nodeId)?.isSick === true;
  }

  networks(): readonly OverlayNetwork[] {
    return this.#table.networkIds().flatMap(id => this.#table.network(id)?.network ?? []);
  }

  hasTasksAt(port: number): boolean {
    const ingress = this.#programs.plans().find(plan => plan.ingress);
    return (ingress?.ports.get(`tcp . ${port}`)?.backends.length ?? 0) > 0;
  }

  get problem(): string | null {
    return this.#local.facts.problem;
  }

  troubles(): readonly string[] {
    const networks = [...this.#programs.problems()].map(([id, why]) => {
      const name = this.#table.network(id)?.network.name ?? id;
      return `the network ${name} does not work on this node: ${why}`;
    });
    const problem = this.#local.facts.publishingProblem ?? this.#host.problem;
    const { problem: mesh } = this.#meshKeeper;
    const { problem: guard } = this.#guard;
    return [
      ...networks,
      ...(mesh === null ? [] : [`encrypted networks do not work on this node: ${mesh}`]),
      ...(problem === null ? [] : [`published ports do not answer on this node: ${problem}`]),
      ...(guard === null
        ? []
        : [`this node accepts packets of overlay networks from any address: ${guard}`]),
      ...this.#host.warnings,
    ];
  }

  warnings(): readonly string[] {
    const { problem, ipv6 } = this.#local.facts;
    const without6 = problem === null && ipv6 ? this.#ipv6Problem() : null;
    return without6 === null ? [] : [`containers on this node have no IPv6: ${without6}`];
  }

  /** Why networks have no IPv6 on this host; null if they can have it. They are like the ingress network. */
  #ipv6Problem(): string | null {
    const encrypted = this.networks().some(network => network.ingress && network.encrypted);
    return ipv6Problem({ encrypted }, this.#facts());
  }

  static async open(options: OverlayOptions, deps: OverlayDeps): Promise<Overlay> {
    // Normalize the address, because the audit compares it with the kernel's listing.
    const addr = canonicalIp(options.addr) ?? options.addr;
    return new Overlay({ ...options, addr }, deps, await LocalState.open(options));
  }

  /** Connects the Engine's requests with their handlers. */
  #newServer(): PluginServer {
    const programmed = (networkId: string): Promise<void> =>
      this.#attachments.programmed(networkId, this.#stop.signal);
    const ports = {
      state: this.#state,
      network: (networkId: string) => this.#table.network(networkId)?.network ?? null,
      plug: async (endpoint: LocalEndpoint) => {
        const { networkId } = endpoint;
        if (this.#programs.planOf(networkId) === null) await programmed(networkId);
        await this.#programs.plug(endpoint);
      },
      unplug: ({ networkId, device }: LocalEndpoint) => this.#namespaces.unplug(networkId, device),
      sync: (networkId: string) => void this.#programs.sync(networkId),
      tried: (networkId: string) => this.#programs.attempt(networkId),
      programmed,
      belongsToTask: (networkId: string, addr: string) =>
        this.#attachments.belongsToTask(networkId, addr),
      macOf: (networkId: string, addr: string) => this.#attachments.macOf(networkId, addr),
      isInternal: (networkId: string, addr: string) =>
        this.#attachments.isInternalAt(networkId, addr),
      lease: (networkId: string, asked: AskedAddress) =>
        this.#attachments.lease(networkId, asked, this.#stop.signal),
      release: (networkId: string, addr: string) => this.#leases.release(networkId, addr),
    };
    const methods = pluginMethods(ports, async () => {
      await this.#started;
      if (this.problem === null) return;
      throw new SwarmError(
        "failed_precondition",
        `no overlay networks on this node: ${this.problem}`,
      );
    });
    return new PluginServer({ socketPath: this.#options.pluginSocket, methods }, this.#deps);
  }

  start({ leases, onCapability }: ManagerLink): Promise<void> {
    this.#leases.source = leases;
    this.#onCapability = onCapability;
    this.#hostExamined = this.#examineHost();
    this.#started = this.#hostExamined.then(() => this.#open());
    return this.#started.catch(async (error: unknown) => {
      await this.#server.close();
      throw error;
    });
  }

  /**
   * Finds out what this host supports. The plugin's socket opens first: a starting Engine that misses it
   * looks again only after 1, 3, 7 and 15 s, and serves nobody meanwhile.
   */
  async #examineHost(): Promise<void> {
    const { probe, standIn, logger } = this.#deps;
    await standIn?.keep();
    const socketProblem = await this.#listen();
    const facts = await probe.facts();
    for (const warning of facts.warnings) logger.warn("overlay networks are limited", { warning });
    this.#local.facts = { ...facts, problem: facts.problem ?? socketProblem };
    this.#local.underlay = await this.#askUnderlay();
    if (this.problem !== null) return;
    await this.#mesh.open(facts.wireguardProblem);
    if (this.#mesh.problem !== null) {
      logger.warn("encrypted networks are off on this node", { reason: this.#mesh.problem });
    }
    const tables = await this.#state.loadTables();
    this.#hasSavedTables = tables !== null;
    if (tables !== null) this.#table.restore(tables);
  }

  #askUnderlay(): Promise<Underlay> {
    return (this.#deps.underlayOf ?? underlayOf)(this.#options.addr);
  }

  /**
   * Follows changes of the device that leads to other hosts (the *underlay*), such as a new MTU. If the
   * device has lost the advertised address, nothing changes, because the address may be back in a moment.
   */
  async #followUnderlay(): Promise<void> {
    const before = this.#local.underlay;
    const now = await this.#askUnderlay();
    if (!now.hasAddr && before.hasAddr) return;
    if (deepEqual(now, before)) return;
    this.#local.underlay = now;
    this.#deps.logger.info("overlay networks follow a change of the host's network", { ...now });
    this.#onCapability();
    this.#program(this.#table.networkIds());
  }

  async #open(): Promise<void> {
    const { logger, clock } = this.#deps;
    if (this.problem !== null) {
      logger.error("overlay networks are off on this node", { reason: this.problem });
      return;
    }
    await this.#auditor.auditEndpoints().catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
      logger.warn("cannot record containers that have ended", { error: errorMessage(error) });
    });
    // Load the host's rules first: they keep the packets of encrypted networks from leaving unencrypted.
    const ready = this.#host.sync().then(() => {
      this.#program(this.#table.networkIds());
      return this.programmed();
    });
    await firstOf([ready, sleep(clock, START_TIMEOUT_MS, this.#stop.signal)]);
    this.#phase = "running";
    await this.#guard.update();
  }

  /** Opens the plugin's socket. Returns the reason if that fails, else null. */
  async #listen(): Promise<string | null> {
    try {
      await this.#server.listen();
      return null;
    } catch (error) {
      return `cannot serve the Engine's plugin socket: ${errorMessage(error)}`;
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    if (this.problem === null) group.start("overlay audit", inner => this.#auditor.run(inner));
    await aborted(group.signal);
    this.#stop.abort(new SwarmError("canceled", "shutting down"));
    this.#saveTimer?.cancel();
    this.#meshKeeper.close();
    this.#monitors.close();
    await Promise.all([this.#commandPool.close(), this.#prober.stop()]);
    await this.#server.close();
    if (this.problem === null) await this.#saveTables();
    await this.#deps.standIn?.handOver();
    await this.#programs.close();
    await group.close();
  }

  async clear(signal: AbortSignal): Promise<void> {
    if (this.problem !== null) return;
    this.#phase = "left";
    const isComplete = true;
    this.#table.apply([], isComplete);
    for (const { id } of [...this.#state.networks.values()]) {
      await this.#deps.engine.clear(id, signal);
    }
    this.#state.endpoints.clear();
    this.#state.networks.clear();
    this.#state.nameservers.clear();
    await Promise.all(this.#programs.ids().map(id => this.#programs.sync(id)));
    await this.#prober.stop();
    await this.#host.remove();
    await this.#guard.update();
    await this.#mesh.remove();
    await setMeshFirewall(this.#deps, false);
    await this.#state.save();
    await this.#state.saveTables(() => this.#table.snapshot());
  }

  async capability(): Promise<OverlayCapability> {
    await this.#hostExamined;
    // Mesh devices of an earlier daemon may be up. Wait until they are taken over, so as to report their
    // keys.
    if (this.#hasSavedTables) await this.#started;
    const { addr } = this.#options;
    if (this.problem !== null) return { addr, publicKey: "", problem: this.problem };
    const { publicKey, publicKeys, lagging } = this.#mesh;
    const meshProblem = this.#local.facts.wireguardProblem;
    const { hasAddr, ownAddrs = [] } = this.#local.underlay;
    return {
      addr,
      publicKey,
      problem: "",
      ...(meshProblem !== null && { meshProblem }),
      ...(!hasAddr && { translated: true, ownAddrs }),
      ...(this.#ipv6Problem() === null && { ipv6: true }),
      ...(publicKey !== "" && { changesKeys: true }),
      ...(publicKeys.length > 0 && { meshKeys: publicKeys }),
      ...(lagging.length > 0 && { lagging }),
    };
  }

  apply({ changes, isComplete }: NetworkUpdate): void {
    if (changes.length === 0 && !isComplete) return;
    const touched = this.#table.apply(changes, isComplete);
    this.#naming.changed(touched);
    if (this.problem !== null) return;
    this.#program(touched);
    if (isComplete || changes.some(({ kind }) => kind === "host" || kind === "network")) {
      void this.#guard.update();
    }
    if (changes.some(({ action, kind }) => action === "remove" && kind === "network")) {
      void this.#auditor.networkRemoved(this.#stop.signal);
    }
    // Save keys at once: a daemon that restarts with old keys loses packets until a manager sends new ones.
    const hasKeys = changes.some(({ kind }) => kind === "mesh" || kind === "host");
    if (hasKeys) void this.#saveTables();
    else this.#saveTablesLater();
    if (!isComplete) return;
    this.#confirmed = true;
    void this.#host.sync();
  }

  /** Programs these networks in the background, the encrypted ones after the mesh. */
  #program(networkIds: Iterable<string>): void {
    const encrypted: string[] = [];
    for (const id of networkIds) {
      if (this.#table.network(id)?.network.encrypted === true) encrypted.push(id);
      else void this.#programs.sync(id);
    }
    if (encrypted.length > 0) this.#pendingMesh = this.#programEncrypted(encrypted);
  }

  async #programEncrypted(networkIds: readonly string[]): Promise<void> {
    if (this.#mesh.problem !== null) return;
    try {
      await this.#meshKeeper.request();
      for (const id of networkIds) void this.#programs.sync(id);
    } catch (error) {
      // The daemon is stopping. The next start completes the mesh.
      this.#deps.logger.debug("the mesh was not finished", { error: errorMessage(error) });
    }
  }

  /** Resolves when the kernel has all changes that were applied so far. A stand-in can then end. */
  async programmed(): Promise<void> {
    if (this.problem !== null) return;
    const settled = this.#meshSettled().then(() => this.#programs.settled());
    if (this.#confirmed) this.#deps.standIn?.releaseAfter(settled);
    await settled;
    await this.#host.tried();
  }

  /** Waits for the mesh. A failing mesh is waited for only if it may carry connections. */
  async #meshSettled(): Promise<void> {
    const isUsed = this.#table.networkIds().some(id => {
      return this.#table.network(id)?.network.encrypted === true && this.#programs.carries(id);
    });
    const isUnusedAndFailing = !isUsed && !(await this.#meshKeeper.tried());
    if (!isUnusedAndFailing) await this.#pendingMesh;
  }

  attach(networkRef: string, signal: AbortSignal): Promise<AttachedNetwork> {
    return this.#attachments.attach(networkRef, signal);
  }

  releaseNetwork(networkId: string): Promise<void> {
    return this.#leases.releaseSpare(networkId);
  }

  prepare(assigned: AssignedTask, signal: AbortSignal): Promise<PreparedNetworks> {
    return this.#attachments.prepare(assigned, signal);
  }

  started(assigned: AssignedTask): Promise<void> {
    return this.#attachments.started(assigned);
  }

  namespacePath(networkId: string): string {
    return `${NETNS_DIR}/${namespaceOf(networkId)}`;
  }

  knowsAddresses({ task }: AssignedTask): boolean {
    return task.networks.every(({ networkId, addresses }) =>
      addresses.every(address =>
        this.#attachments.belongsToTask(networkId, withoutPrefix(address)),
      ),
    );
  }

  quiesce(assigned: AssignedTask, signal: AbortSignal): Promise<void> {
    return this.#attachments.quiesce(assigned, signal);
  }

  get answers(): DataPathAnswers {
    return this.#reports.answers;
  }

  #facts(): PlanFacts {
    return {
      nodeId: this.#options.nodeId,
      joined: this.#state.joined(),
      used: this.#state.used(),
      resolved: this.#state.resolved,
      ipv6: this.#local.facts.ipv6,
      publishes: this.#local.facts.publishingProblem === null,
      underlay: this.#local.underlay,
      mesh: this.#mesh.facts,
    };
  }

  /** The host's rules. Null until the ingress network is ready, because published ports depend on it. */
  #hostRules(plans: readonly NetworkPlan[]): HostRules | null {
    if (!plans.some(({ ingress }) => ingress) && this.#awaitsIngress()) return null;
    return planHostRules(plans, this.#options.addr);
  }

  /** The rules for `TunnelGuard`. Null removes them, and "unknown" keeps those of an earlier daemon. */
  #guardRules(): GuardRules | null | "unknown" {
    const { nodeId, allowedSources } = this.#options;
    if (this.#phase === "left") return null;
    if (this.#phase === "starting" || !this.#table.hosts.has(nodeId)) return "unknown";
    return planGuard(this.#table, this.#programs.plans(), allowedSources);
  }

  /** Whether this host needs the ingress network, or cannot tell yet. */
  #awaitsIngress(): boolean {
    const isWanted = (id: string): boolean =>
      this.#table.network(id)?.network.ingress === true &&
      planNetwork(this.#table, id, this.#facts()) !== null;
    return !this.#confirmed || this.#table.networkIds().some(isWanted);
  }

  #saveTablesLater(): void {
    this.#saveTimer ??= this.#deps.clock.setTimer("overlay-tables", SAVE_TABLES_DELAY_MS, () => {
      this.#saveTimer = null;
      void this.#saveTables();
    });
  }

  async #saveTables(): Promise<void> {
    try {
      await this.#state.saveTables(() => this.#table.snapshot());
    } catch (error) {
      this.#deps.logger.warn("cannot save the overlay tables", { error: errorMessage(error) });
    }
  }
}
