import { SwarmError } from "../../base/errors.ts";
import {
  type LinkProbe,
  type LinkReport,
  type NetworkReport,
  type ProgramSummary,
  summarize,
} from "../../model/node/data-path.ts";
import { type AuditFindings, HOST_SCOPE } from "../audit-findings.ts";
import { type NetworkPlan, type PlanFacts, planNetwork } from "../core/plan.ts";
import type { Programmed } from "../core/program.ts";
import type { RefusedNames } from "../core/refused-names.ts";
import type { OverlayTable } from "../core/table.ts";
import type { DataPathAnswers } from "../data-path.ts";
import type { LocalHost } from "../kernel/host-facts.ts";
import type { HostRulesKeeper } from "../kernel/host-rules.ts";
import type { NetworkPrograms } from "../kernel/network-programs.ts";
import type { Mesh } from "../mesh/mesh.ts";
import type { Prober } from "./prober.ts";

export interface ReportsDeps {
  readonly table: OverlayTable;
  readonly programs: NetworkPrograms;
  readonly mesh: Mesh;
  readonly prober: Prober;
  readonly audits: AuditFindings;
  readonly refused: Pick<RefusedNames, "of">;
  readonly facts: () => PlanFacts;
  readonly local: Readonly<LocalHost>;
  readonly host: Pick<HostRulesKeeper, "problem">;
}

/** Answers managers' questions about this node's networks. */
export class Reports {
  readonly #deps: ReportsDeps;

  constructor(deps: ReportsDeps) {
    this.#deps = deps;
  }

  readonly answers: DataPathAnswers = {
    network: ({ networkId }) => this.#withNetworks(() => this.#network(networkId)),
    "refused-lookups": async ({ networkIds }) => ({ names: this.#deps.refused.of(networkIds) }),
    "probe-open": ({ plan }) => this.#withNetworks(() => this.#deps.prober.open(plan)),
    "probe-run": (_, signal) => this.#withNetworks(() => this.#deps.prober.run(signal)),
    "probe-close": () => this.#withNetworks(() => this.#deps.prober.close()),
    "probe-links": (round, signal) => this.#withNetworks(() => this.#probeLinks(round, signal)),
  };

  /** Runs a regular probe. The hosts come from the local table, so the request need not list them. */
  #probeLinks(round: LinkProbe, signal: AbortSignal): Promise<LinkReport> {
    const { table, facts, prober } = this.#deps;
    const ownId = facts().nodeId;
    const hosts = [...table.hosts.values()].map(({ id, index, addr }) => ({
      nodeId: id,
      index,
      addr,
    }));
    const self = hosts.find(({ nodeId }) => nodeId === ownId);
    if (self === undefined) throw new SwarmError("unavailable", "this node has no tunnels yet");
    const others = hosts.filter(host => host !== self).sort((a, b) => a.index - b.index);
    const { dataPathPort, encrypted } = round;
    return prober.probeLinks(
      { self, others, managers: [], dataPathPort, encrypted },
      round,
      signal,
    );
  }

  /** Throws failed_precondition if the node has no overlay networks. */
  async #withNetworks<T>(answer: () => Promise<T>): Promise<T> {
    const { problem } = this.#deps.local.facts;
    if (problem !== null) throw new SwarmError("failed_precondition", problem);
    return answer();
  }

  /**
   * Examines the network now, instead of using the last audit. The report has three views to compare: what
   * the managers have sent (`told`), what this node's plan needs (`wanted`), and what it has put into the
   * kernel (`programmed`).
   */
  async #network(networkId: string): Promise<NetworkReport> {
    const { table, programs, audits, facts } = this.#deps;
    await programs.audit(networkId);
    const rows = table.network(networkId);
    const wanted = planNetwork(table, networkId, facts());
    const now = programs.programmedOf(networkId);
    const own = audits.of(networkId);
    // The host's own rules serve published ports, so their repairs count for the ingress network.
    const host = wanted?.ingress === true ? audits.of(HOST_SCOPE) : { repairs: 0, findings: [] };
    return {
      problem: this.#problemOf(networkId) ?? "",
      told: rows === undefined ? null : summarize(rows.services.values(), rows.endpoints.values()),
      wanted: wanted === null ? null : ofPlan(wanted),
      programmed: now === null ? null : ofProgrammed(now.plan, now.programmed),
      auditedAtMs: own.auditedAtMs,
      repairs: own.repairs + host.repairs,
      findings: [...own.findings, ...host.findings].sort((a, b) => a.atMs - b.atMs),
    };
  }

  #problemOf(networkId: string): string | null {
    const { table, programs, mesh, host } = this.#deps;
    const network = table.network(networkId)?.network;
    if (network?.encrypted === true && mesh.problem !== null) {
      return `this node cannot encrypt: ${mesh.problem}`;
    }
    const own = programs.problems().get(networkId) ?? null;
    return own === null && network?.ingress === true ? host.problem : own;
  }
}

function ofPlan(plan: NetworkPlan): ProgramSummary {
  const ports = [...plan.ports.values()].map(({ backends }) => backends);
  const served = [...plan.vips.values(), ...ports];
  return {
    hosts: plan.peers.size,
    routes: plan.routes.size,
    locals: plan.locals.size,
    vips: plan.vips.size,
    ports: plan.ports.size,
    backends: served.reduce((sum, backends) => sum + backends.length, 0),
  };
}

function ofProgrammed(plan: NetworkPlan, now: Programmed): ProgramSummary {
  const { ipv4, ipv6 } = now.rules;
  const slots = [...ipv4.slots.values(), ...ipv6.slots.values()];
  return {
    hosts: now.peers.size,
    routes: now.routes.size,
    // `self` has the addresses of local containers, but the ingress network has no such set.
    locals: plan.ingress ? plan.locals.size : ipv4.self.size + ipv6.self.size,
    vips: now.vips.size,
    ports: plan.ingress ? ipv4.slots.size : 0,
    backends: slots.reduce((sum, list) => sum + list.length, 0),
  };
}
