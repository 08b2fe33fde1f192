import type { Commands } from "../../base/commands.ts";
import { SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { IpFamily } from "../../model/text/ip.ts";
import { type AuditFindings, HOST_SCOPE } from "../audit-findings.ts";
import { tableFamily } from "../core/nft.ts";
import {
  GUARD_TABLE,
  type GuardRules,
  guardTableScript,
  noGuardScript,
} from "../core/tunnel-guard.ts";
import { RetryingWorker, type RetryingWorkerDeps } from "../retrying-worker.ts";
import { emptyIfAbsent } from "./absent.ts";
import { sortedListing } from "./namespaces.ts";

export interface TunnelGuardDeps extends RetryingWorkerDeps {
  readonly commands: Commands;
  /** Null for no rules. "unknown" keeps the rules of an earlier daemon. */
  readonly rules: () => GuardRules | null | "unknown";
  readonly audits: AuditFindings;
  readonly logger: Logger;
}

/**
 * Maintains the table that drops tunnel packets from outside the cluster. It is separate from the
 * host's other rules, so that a failure of one does not affect the other.
 */
export class TunnelGuard {
  readonly #family: IpFamily;
  readonly #deps: TunnelGuardDeps;
  readonly #worker: RetryingWorker;
  /** The last script, and how nft listed its result. Null while the table changes or is unknown. */
  #loaded: { readonly script: string; readonly listed: string } | null = null;

  constructor(family: IpFamily, deps: TunnelGuardDeps) {
    this.#family = family;
    this.#deps = deps;
    this.#worker = new RetryingWorker("tunnel guard", () => this.#sync(), deps);
  }

  /** Updates the table. Resolves after one attempt; if it fails, it is repeated later. */
  update(): Promise<void> {
    return this.#worker.attempt();
  }

  /** Why the table is not as it should be; null if it is. */
  get problem(): string | null {
    return this.#worker.problem;
  }

  /** Repairs the table if somebody changed it. */
  async audit(): Promise<void> {
    const loaded = this.#loaded;
    if (loaded === null) return;
    const listed = await this.#list();
    if (this.#loaded !== loaded || listed === loaded.listed) return;
    this.#deps.audits.record(HOST_SCOPE, "the rules that protect the tunnels");
    this.#deps.logger.warn("the rules that protect the tunnels were changed: repairing them");
    this.#loaded = null;
    await this.update();
  }

  async #sync(): Promise<void> {
    const rules = this.#deps.rules();
    if (rules === "unknown") return;
    const script =
      rules === null ? noGuardScript(this.#family) : guardTableScript(this.#family, rules);
    if (script === this.#loaded?.script) return;
    this.#loaded = null;
    await this.#deps.commands.run(["nft", "-f", "-"], script);
    const listed = await this.#list();
    if (rules !== null && listed === "")
      throw new SwarmError("unavailable", "the rules are gone as soon as loaded");
    this.#loaded = { script, listed };
  }

  async #list(): Promise<string> {
    const list = ["nft", "-s", "list", "table", tableFamily(this.#family), GUARD_TABLE];
    return sortedListing(await this.#deps.commands.run(list).catch(emptyIfAbsent));
  }
}
