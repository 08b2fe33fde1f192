import type { Commands } from "../../base/commands.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { ENCRYPTED_PORT } from "../../model/state/overlay.ts";
import type { IpFamily } from "../../model/text/ip.ts";
import { type AuditFindings, HOST_SCOPE } from "../audit-findings.ts";
import { FIREWALLD_TABLE, firewalldChanges } from "../core/firewalls.ts";
import { type IsStranded, strandedOnHost } from "../core/flows.ts";
import {
  ACCEPT_RULES,
  dropsBridges,
  FORWARD_CHAIN,
  forwardChanges,
  hasEngineRules,
  lacksEngineRules,
} from "../core/forwarding.ts";
import { UPLINK } from "../core/names.ts";
import { guardScript, HOST_TABLE, type HostRules, hostTableScript } from "../core/nft.ts";
import type { NetworkPlan } from "../core/plan.ts";
import { RetryingWorker, type RetryingWorkerDeps } from "../retrying-worker.ts";
import { emptyIfAbsent } from "./absent.ts";
import type { Flows } from "./flows.ts";
import { sortedListing } from "./namespaces.ts";

const NO_ENGINE_RULES =
  "containers on this node may not reach other networks: the Engine's firewall rules were removed " +
  "(iptables -F or nft flush ruleset). Restart the Engine to recreate them";

const BRIDGES_DROPPED =
  "containers on this node may not reach other networks: the Engine uses nftables, and the FORWARD " +
  "policy of iptables drops their packets. To end that: iptables -P FORWARD ACCEPT";

/** Only an Engine with the nftables back end has this table. */
const LIST_ENGINE_TABLE = ["nft", "list", "table", "ip", "docker-bridges"];
const DELETE_TABLE6 = ["nft", "delete", "table", "ip6", HOST_TABLE];

/** A restarting Engine has no rules for a moment, so only this many audits in a row count. */
const AUDITS_BEFORE_WARNING = 2;

/** No published ports. After the removal of all rules, it makes every UDP flow to a task count as stale. */
const NOTHING_PUBLISHED: HostRules = {
  addr: null,
  subnets: [],
  ipv6: true,
  ports: [],
  guardedPort: 0,
};

export interface HostRulesKeeperDeps extends RetryingWorkerDeps {
  readonly commands: Commands;
  readonly flows: Pick<Flows, "release" | "localAddresses">;
  /**
   * The rules for the programmed networks. Null while the published ports are unknown: then the rules of
   * an earlier daemon stay.
   */
  readonly rules: (plans: readonly NetworkPlan[]) => HostRules | null;
  readonly audits: AuditFindings;
  readonly logger: Logger;
}

/**
 * Maintains the rules in the host's own namespace. They send connections to published ports into the ingress
 * namespace, and keep the packets of encrypted networks inside WireGuard. `audit` is called regularly, and
 * repairs the rules if another program has changed them.
 */
export class HostRulesKeeper {
  readonly #deps: HostRulesKeeperDeps;
  readonly #worker: RetryingWorker;
  #plans: readonly NetworkPlan[] = [];
  /** The script that was loaded last. Null if it must be loaded again. */
  #script: string | null = null;
  /** The rules as nft lists them. Null while they change, or if there are none. */
  #listed: string | null = null;
  #isRemoved = false;
  #isForwardingOpen = false;
  /** How many audits in a row have missed the Engine's own iptables rules. */
  #auditsWithoutEngineRules = 0;
  #hasSeenEngineRules = false;
  /** Whether the FORWARD policy of iptables drops the packets of the Engine's bridges (`BRIDGES_DROPPED`). */
  #dropsBridges = false;
  /** Whether the loaded rules include IPv6. Null while the rules of an earlier daemon are unknown. */
  #hadIpv6: boolean | null = null;

  constructor(deps: HostRulesKeeperDeps) {
    this.#deps = deps;
    this.#worker = new RetryingWorker("host rules", () => this.#sync(), deps);
  }

  /** Updates the rules. `plans` are the programmed networks, if they have changed. */
  sync(plans = this.#plans): Promise<void> {
    this.#plans = plans;
    return this.#worker.request();
  }

  /** Why the rules are not as they should be; null if they are. */
  get problem(): string | null {
    return this.#worker.problem;
  }

  /** Faults of the host that swarmd does not repair. */
  get warnings(): readonly string[] {
    if (this.#dropsBridges) return [BRIDGES_DROPPED];
    return this.#auditsWithoutEngineRules < AUDITS_BEFORE_WARNING ? [] : [NO_ENGINE_RULES];
  }

  /** Resolves when everything requested so far is done or has failed. */
  async tried(): Promise<void> {
    await this.#worker.tried();
  }

  /** Repairs rules that somebody changed. Returns true if something was wrong. */
  async audit(): Promise<boolean> {
    const listed = this.#listed;
    if (listed === null) return false;
    const text = await this.#list();
    // This daemon may have changed them meanwhile.
    if (this.#listed !== listed) return false;
    const wrong = text !== listed;
    this.#deps.audits.record(HOST_SCOPE, wrong ? "the host's rules" : null);
    if (wrong) {
      this.#deps.logger.warn("the host's rules were changed by another program: repairing them");
      this.#script = null;
      this.#listed = null;
      await this.#worker.attempt();
    }
    await this.#openForwarding();
    return wrong;
  }

  #rules(): HostRules | null {
    return this.#deps.rules(this.#plans);
  }

  async #sync(): Promise<void> {
    if (this.#isRemoved) return;
    const rules = this.#rules();
    // While the published ports are unknown, only the rules that protect encryption are replaced.
    const script = rules === null ? guardScript(ENCRYPTED_PORT) : hostTableScript(rules);
    if (script === this.#script) return;
    this.#script = null;
    this.#listed = null;
    await this.#deps.commands.run(["nft", "-f", "-"], script);
    if (rules !== null) {
      const mayHaveTable6 = this.#hadIpv6 !== false;
      if (mayHaveTable6 && !rules.ipv6) await this.#quietly(DELETE_TABLE6);
      this.#hadIpv6 = rules.ipv6;
    }
    // List the rules right after loading them. Audits compare with this text, so it must not already contain
    // a change by another program.
    const listed = await this.#list();
    if (listed === "") throw new SwarmError("unavailable", "the rules are gone as soon as loaded");
    this.#listed = listed;
    this.#script = script;
    if (rules !== null) this.#releaseFlows(rules);
    if (!this.#isForwardingOpen) await this.#openForwarding();
  }

  /** Deletes UDP flows that began before their port was published or unpublished. */
  #releaseFlows(rules: HostRules): void {
    const families: readonly IpFamily[] = rules.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"];
    const judge = async (): Promise<IsStranded> => {
      const addresses = await this.#deps.flows.localAddresses();
      return strandedOnHost(this.#rules() ?? rules, addresses);
    };
    this.#deps.flows.release({ name: "host", networkId: null, families, judge });
  }

  /** Removes all rules of swarmd from the host's namespace. */
  async remove(): Promise<void> {
    this.#isRemoved = true;
    await this.#worker.settled();
    this.#script = null;
    this.#listed = null;
    await this.#quietly(["nft", "delete", "table", "ip", HOST_TABLE]);
    await this.#quietly(DELETE_TABLE6);
    this.#releaseFlows(NOTHING_PUBLISHED);
    await this.#setFirewalld(false);
    await this.#quietly(["ip", "link", "del", UPLINK.hostDevice]);
    // Clean up both families: the ingress network is already gone, so it is unknown whether IPv6 was used.
    for (const program of ["iptables", "ip6tables"]) {
      for (const rule of ACCEPT_RULES) {
        await this.#quietly([program, "-w", "-D", FORWARD_CHAIN, ...rule]);
      }
    }
  }

  /** Lets packets of published ports pass iptables and firewalld, and checks the Engine's own rules. */
  async #openForwarding(): Promise<void> {
    const rules = this.#rules();
    // `addr` is null without an ingress network, and then no port is published.
    if (rules === null || rules.addr === null) return;
    this.#isForwardingOpen = true;
    for (const program of this.#iptablesPrograms()) {
      const listing = await this.#outputOf([program, "-w", "-S"]);
      if (listing === null) continue;
      if (program === "iptables") {
        this.#watchEngineRules(listing);
        this.#dropsBridges =
          dropsBridges(listing) && Boolean(await this.#outputOf(LIST_ENGINE_TABLE));
      }
      for (const change of forwardChanges(listing)) {
        await this.#quietly([program, "-w", ...change]);
      }
    }
    await this.#setFirewalld(true);
  }

  /** Counts the audits in a row that miss the Engine's rules, and warns once. */
  #watchEngineRules(listing: string): void {
    this.#hasSeenEngineRules ||= hasEngineRules(listing);
    this.#auditsWithoutEngineRules = lacksEngineRules(listing, this.#hasSeenEngineRules)
      ? this.#auditsWithoutEngineRules + 1
      : 0;
    if (this.#auditsWithoutEngineRules !== AUDITS_BEFORE_WARNING) return;
    this.#deps.logger.warn("the Engine's firewall rules are gone", { what: NO_ENGINE_RULES });
  }

  /**
   * Opens or closes firewalld for the link between the host and its ingress namespace. firewalld rejects
   * packets between its zones even if other tables accept them.
   */
  async #setFirewalld(isOpen: boolean): Promise<void> {
    const table = (await this.#outputOf(FIREWALLD_TABLE)) ?? "";
    for (const change of firewalldChanges(table, [UPLINK.hostDevice], isOpen)) {
      await this.#quietly(change);
    }
  }

  #iptablesPrograms(): readonly string[] {
    return this.#hadIpv6 === true ? ["iptables", "ip6tables"] : ["iptables"];
  }

  async #list(): Promise<string> {
    let text = "";
    for (const family of this.#hadIpv6 === true ? ["ip", "ip6"] : ["ip"]) {
      const list = ["nft", "-s", "list", "table", family, HOST_TABLE];
      text += await this.#deps.commands.run(list).catch(emptyIfAbsent);
    }
    return sortedListing(text);
  }

  async #quietly(command: readonly string[]): Promise<boolean> {
    return (await this.#outputOf(command)) !== null;
  }

  /** The output of the command; null if it fails. */
  async #outputOf(command: readonly string[]): Promise<string | null> {
    try {
      return await this.#deps.commands.run(command);
    } catch (error) {
      this.#deps.logger.debug("command failed", { error: errorMessage(error) });
      return null;
    }
  }
}
