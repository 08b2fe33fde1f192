import { isSwarmError, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { familyOf } from "../../model/text/ip.ts";
import type { AuditFindings } from "../audit-findings.ts";
import { NO_WAITS, waitScript } from "../core/client-waits.ts";
import { type IsStranded, strandedIn } from "../core/flows.ts";
import { compareRules, type RuleBase } from "../core/listing.ts";
import { namespaceOf } from "../core/names.ts";
import { type NetworkPlan, type PlanFacts, planNetwork, type TunnelConfig } from "../core/plan.ts";
import { diffNetwork, isEmpty, nothingYet, type Programmed } from "../core/program.ts";
import type { OverlayTable } from "../core/table.ts";
import type { OverlayCounters } from "../counters.ts";
import type { LocalEndpoint } from "../local-state.ts";
import { RetryingWorker, type RetryingWorkerDeps } from "../retrying-worker.ts";
import { emptyIfAbsent } from "./absent.ts";
import type { ConnectionResets } from "./connection-resets.ts";
import type { Flows } from "./flows.ts";
import { inodeOf } from "./host-facts.ts";
import type { HostRulesKeeper } from "./host-rules.ts";
import type { NamespaceRepairs } from "./namespace-repairs.ts";
import type { Namespaces } from "./namespaces.ts";
import type { TunnelGuard } from "./tunnel-guard.ts";

/** The name server of a network. */
interface DnsServer {
  close(): void;
  drain(): Promise<void>;
}

export interface NetworkProgramsDeps extends RetryingWorkerDeps {
  readonly namespaces: Namespaces;
  readonly flows: Flows;
  readonly resets: Pick<ConnectionResets, "request">;
  readonly table: OverlayTable;
  readonly facts: () => PlanFacts;
  /** Whether a container of this node uses the network. */
  readonly inUse: (networkId: string) => boolean;
  readonly openDns: (networkId: string, gateway: string) => Promise<DnsServer>;
  readonly repairs: Pick<NamespaceRepairs, "removeNamespaces" | "reconnectContainers">;
  /** The host's rules depend on the programmed plans. */
  readonly host: Pick<HostRulesKeeper, "sync">;
  readonly guard: Pick<TunnelGuard, "update">;
  readonly audits: AuditFindings;
  readonly counters: OverlayCounters;
  readonly logger: Logger;
}

/** What this host has put into the kernel for one network. */
interface Program {
  readonly plan: NetworkPlan;
  readonly programmed: Programmed;
  /** The tables without their elements, as listed after they were loaded. */
  readonly base: RuleBase;
}

/**
 * Keeps the namespace of each network as planned. Here, to *program* a network means to put its tunnel,
 * routes and rules into the kernel. Each network has a `RetryingWorker` that computes its plan
 * (core/plan.ts), compares it with what is programmed (core/program.ts), and runs the resulting commands.
 */
export class NetworkPrograms {
  readonly #deps: NetworkProgramsDeps;
  readonly #workers = new Map<string, RetryingWorker>();
  readonly #programs = new Map<string, Program>();
  /** Networks whose content is unknown, because a change is running or has failed. */
  readonly #contentUnknown = new Set<string>();
  readonly #dns = new Map<string, DnsServer>();

  constructor(deps: NetworkProgramsDeps) {
    this.#deps = deps;
  }

  /** Networks with a namespace on this host. */
  ids(): string[] {
    return [...this.#programs.keys()];
  }

  plans(): readonly NetworkPlan[] {
    return [...this.#programs.values()].map(({ plan }) => plan);
  }

  get programmedCount(): number {
    return this.#programs.size;
  }

  planOf(networkId: string): NetworkPlan | null {
    return this.#programs.get(networkId)?.plan ?? null;
  }

  /** The known content. Null without a namespace, or if its content is unknown. */
  programmedOf(
    networkId: string,
  ): { readonly plan: NetworkPlan; readonly programmed: Programmed } | null {
    return this.#contentUnknown.has(networkId) ? null : (this.#programs.get(networkId) ?? null);
  }

  /** Resolves when the namespace matches the tables at the time of the call. */
  sync(networkId: string): Promise<void> {
    return this.#workerOf(networkId).request();
  }

  /** Like `sync`, but resolves after one attempt. A failed attempt is retried in the background. */
  attempt(networkId: string): Promise<void> {
    return this.#workerOf(networkId).attempt();
  }

  #workerOf(networkId: string): RetryingWorker {
    let worker = this.#workers.get(networkId);
    if (worker === undefined) {
      this.#forgetRemoved();
      worker = new RetryingWorker(
        networkId,
        () => this.#syncAndCountFailures(networkId),
        this.#deps,
      );
      this.#workers.set(networkId, worker);
    }
    return worker;
  }

  /** Drops the workers of removed networks, because each message of the leader waits for all workers. */
  #forgetRemoved(): void {
    for (const [id, { isIdle }] of this.#workers) {
      const isRemoved = this.#deps.table.network(id) === undefined && !this.#programs.has(id);
      if (isIdle && isRemoved) this.#workers.delete(id);
    }
  }

  /** Connects a container to its network. Throws unavailable if the network is not here. */
  async plug(endpoint: LocalEndpoint): Promise<void> {
    const { networkId } = endpoint;
    const plan = this.planOf(networkId);
    if (plan === null) {
      throw new SwarmError("unavailable", `network ${networkId} is not ready on this node`);
    }
    await this.#deps.namespaces.plug(plan, endpoint);
  }

  /**
   * Resolves when everything requested so far is programmed. A network that keeps failing is waited for only
   * if it may carry connections. For any other network, one attempt is enough.
   */
  async settled(): Promise<void> {
    const all = [...this.#workers].map(([networkId, worker]) =>
      this.carries(networkId) ? worker.settled() : worker.tried(),
    );
    await Promise.all(all);
    await this.#deps.flows.settled();
  }

  /** Whether connections of this host may go through the network. */
  carries(networkId: string): boolean {
    const isIngress = this.#deps.table.network(networkId)?.network.ingress === true;
    return isIngress || this.#programs.has(networkId) || this.#deps.inUse(networkId);
  }

  /** Present faults by network. */
  problems(): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    for (const [id, { problem }] of this.#workers) if (problem !== null) problems.set(id, problem);
    return problems;
  }

  async close(): Promise<void> {
    const servers = [...this.#dns.values()];
    this.#dns.clear();
    await Promise.all(servers.map(server => server.drain()));
  }

  /**
   * Compares kernel and plan, and repairs differences. What cannot be read is created again. A repair
   * that fails is repeated later. Returns true if something was wrong.
   */
  async audit(networkId: string): Promise<boolean> {
    const program = this.#programs.get(networkId);
    if (program === undefined || this.#contentUnknown.has(networkId)) return false;
    const wrong = await this.#findDifference(networkId, program);
    // If the network was changed meanwhile, the comparison means nothing.
    const untouched =
      this.#programs.get(networkId) === program && !this.#contentUnknown.has(networkId);
    if (!untouched) return false;
    this.#deps.audits.record(networkId, wrong);
    if (wrong === null) return false;
    this.#deps.logger.warn("the data path was changed by another program: repairing it", {
      network: networkId,
      what: wrong,
    });
    this.#contentUnknown.add(networkId);
    await this.#workerOf(networkId).attempt();
    return true;
  }

  async #findDifference(networkId: string, program: Program): Promise<string | null> {
    const { namespaces } = this.#deps;
    const found = await namespaces.read(program.plan);
    if (found === null) {
      if (!(await namespaces.exists(networkId))) return "its namespace is gone";
      return program.plan.ingress
        ? "its tunnel or its uplink is gone or down"
        : "its tunnel is gone or down";
    }
    if (!sameTunnel(found.tunnel, program.programmed.tunnel)) return "its tunnel was replaced";
    // `found` has no rules: they are compared below.
    const present = { ...withoutGateways(found, program.plan), rules: program.programmed.rules };
    const reloadsRules = false;
    const { ipAdd, bridgeAdd, ipDelete } = diffNetwork(present, program.plan, reloadsRules).batch;
    if (ipAdd.length + bridgeAdd.length + ipDelete.length > 0) return "routes or neighbours";
    const text = await namespaces.rules(program.plan).catch(emptyIfAbsent);
    if (text === "") return "its rules are gone";
    const { plan, programmed, base } = program;
    return compareRules(text, programmed.rules, plan.families, base).wrong;
  }

  async #syncAndCountFailures(networkId: string): Promise<void> {
    try {
      await this.#sync(networkId);
    } catch (error) {
      this.#deps.counters.failures += 1;
      throw error;
    }
  }

  /** Makes the namespace match its plan. If its content is unknown, reads it and loads all rules again. */
  async #sync(networkId: string): Promise<void> {
    const { table, facts, clock } = this.#deps;
    const plan = planNetwork(table, networkId, facts());
    if (plan === null) return this.#remove(networkId);
    let known = this.#contentUnknown.has(networkId) ? undefined : this.#programs.get(networkId);
    // If the IP families have changed, the namespace must be set up again.
    if (known?.plan.families.length !== plan.families.length) known = undefined;
    const isFromScratch = known === undefined;
    let programmed = known?.programmed ?? (await this.#readOrCreate(plan));
    this.#contentUnknown.add(networkId);
    if (!sameTunnel(programmed.tunnel, plan.tunnel)) {
      await this.#makeTunnel(plan);
      programmed = { ...nothingYet(plan.tunnel), vips: programmed.vips, rules: programmed.rules };
    }
    const {
      batch: routing,
      next,
      strandsFlows,
      gone,
    } = diffNetwork(programmed, plan, isFromScratch);
    // `waits` holds back new connections to a service while its task is being replaced. It changes in one
    // transaction with the backends, so that no connection is refused in between.
    const waits = waitScript(known?.plan.waits ?? NO_WAITS, plan, clock.nowMs());
    const batch = { ...routing, nft: routing.nft + waits };
    if (!isEmpty(batch)) {
      await this.#deps.namespaces.apply(networkId, batch);
      this.#deps.counters.changes += 1;
    }
    // The containers of a namespace that was found or created may have lost their devices. They get new ones
    // only now, because without the rules an internal task would have a way out.
    if (isFromScratch) await this.#deps.repairs.reconnectContainers(plan);
    const base = known?.base ?? (await this.#baseOf(plan, next));
    this.#programs.set(networkId, { plan, programmed: next, base });
    this.#contentUnknown.delete(networkId);
    // Clear up after removed tasks: delete UDP flows that still lead to them, and reset TCP connections.
    if (strandsFlows) this.#releaseFlows(plan);
    if (gone.length > 0) this.#deps.resets.request(networkId, gone);
    // The guard accepts tunnel packets only from known hosts. It must cover the new tunnel before any
    // container can join it.
    if (isFromScratch) await this.#deps.guard.update();
    await this.#serveNames(plan);
    this.#syncHost();
  }

  #syncHost(): void {
    void this.#deps.host.sync(this.plans());
  }

  #releaseFlows(plan: NetworkPlan): void {
    const { networkId, families } = plan;
    const judge = (): IsStranded => strandedIn(this.planOf(networkId) ?? plan);
    this.#deps.flows.release({ name: networkId, networkId, families, judge });
  }

  /** Lists freshly loaded tables, as the reference for later audits. */
  async #baseOf(plan: NetworkPlan, { rules }: Programmed): Promise<RuleBase> {
    const text = await this.#deps.namespaces.rules(plan);
    return compareRules(text, rules, plan.families, null).base;
  }

  /** Reads the namespace, or creates it. */
  async #readOrCreate(plan: NetworkPlan): Promise<Programmed> {
    const { namespaces } = this.#deps;
    const { networkId } = plan;
    if (!(await namespaces.exists(networkId))) {
      this.#closeDns(networkId);
      await namespaces.create(plan);
      await this.#makeTunnel(plan);
      if (plan.ingress) await namespaces.makeUplink(plan);
      return nothingYet(plan.tunnel);
    }
    await namespaces.prepare(plan);
    if (plan.ingress && !(await namespaces.hasUplink(plan))) {
      await namespaces.makeUplink(plan);
    }
    const found = await namespaces.read(plan);
    if (found !== null) return withoutGateways(found, plan);
    await this.#makeTunnel(plan);
    return nothingYet(plan.tunnel);
  }

  /**
   * Creates the tunnel. On a conflict, removes unused namespaces, which may hold the VXLAN id, and
   * retries.
   */
  async #makeTunnel(plan: NetworkPlan): Promise<void> {
    const { namespaces, repairs } = this.#deps;
    try {
      await namespaces.makeTunnel(plan);
    } catch (error) {
      if (!isSwarmError(error, "failed_precondition")) throw error;
      await repairs.removeNamespaces();
      await namespaces.makeTunnel(plan);
    }
  }

  async #remove(networkId: string): Promise<void> {
    if (this.#deps.inUse(networkId)) return;
    this.#closeDns(networkId);
    const wasHere = this.#programs.delete(networkId);
    this.#deps.audits.forget(networkId);
    // Skip the commands if there is no namespace. While no port is published, the ingress network has no
    // plan, so each change of hosts ends up here.
    if (wasHere || inodeOf(namespaceOf(networkId)) !== null) {
      await this.#deps.namespaces.remove(networkId);
      await this.#deps.guard.update();
    }
    this.#syncHost();
  }

  async #serveNames({ networkId, ingress, gateways }: NetworkPlan): Promise<void> {
    const gateway = gateways.find(other => familyOf(other) === "ipv4");
    if (ingress || gateway === undefined || this.#dns.has(networkId)) return;
    this.#dns.set(networkId, await this.#deps.openDns(networkId, gateway));
    this.#deps.logger.info("network is ready on this node", { network: namespaceOf(networkId) });
  }

  #closeDns(networkId: string): void {
    this.#dns.get(networkId)?.close();
    this.#dns.delete(networkId);
  }
}

function sameTunnel(a: TunnelConfig, b: TunnelConfig): boolean {
  return (
    a.vni === b.vni &&
    a.index === b.index &&
    a.localAddr === b.localAddr &&
    a.port === b.port &&
    a.mtu === b.mtu
  );
}

/** The gateways are on the same device as the virtual addresses, so reading a namespace finds both. */
function withoutGateways(found: Programmed, { gateways }: NetworkPlan): Programmed {
  return { ...found, vips: new Set([...found.vips].filter(vip => !gateways.includes(vip))) };
}
