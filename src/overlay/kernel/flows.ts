import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { IpFamily } from "../../model/text/ip.ts";
import { countServed } from "../core/actual.ts";
import { GROUP_FLOWS, type IsStranded, parseFlowGroups, selectFlows } from "../core/flows.ts";
import { namespaceOf } from "../core/names.ts";
import { saysAbsent } from "./absent.ts";

/**
 * A shell test that succeeds if the namespace tracks no connections. Then conntrack is not called: each call
 * reads the kernel's whole table, which all namespaces share (14 ms with 262,144 buckets).
 */
const UNLESS_NONE = "read -r n </proc/sys/net/netfilter/nf_conntrack_count && [ $n = 0 ]";
/** Errors are ignored: conntrack fails if a flow has expired meanwhile. */
const DELETE_EACH = "while read -r flows; do conntrack -D $flows >/dev/null 2>&1 || :; done";
/** Groups that one command deletes, so that it ends within its time limit. */
const DELETED_AT_ONCE = 200;

/**
 * A search for *stranded* UDP flows, which still lead to a server that is gone (core/flows.ts). It
 * replaces a pending search of the same name.
 */
export interface FlowSearch {
  readonly name: string;
  /** The network whose namespace is searched; null for the host's own. */
  readonly networkId: string | null;
  readonly families: readonly IpFamily[];
  /**
   * Returns the test for stranded flows. It is called after the flows were read, so the newest rules
   * count.
   */
  readonly judge: () => IsStranded | Promise<IsStranded>;
}

/** Connections in the namespaces of networks and of the host, as the kernel tracks them. */
export class Flows {
  readonly #commands: Commands;
  readonly #logger: Logger;
  readonly #pending = new Map<string, FlowSearch>();
  /** Searches that failed, for `retry`. */
  readonly #failed = new Map<string, FlowSearch>();
  #running: Promise<void> | null = null;
  /** Error of the last search; null if it succeeded. */
  #problem: string | null = null;

  constructor(deps: { readonly commands: Commands; readonly logger: Logger }) {
    this.#commands = deps.commands;
    this.#logger = deps.logger;
  }

  /**
   * Counts the TCP connections that a container serves and that its clients have not closed. `sandbox` is the
   * path of the container's network namespace.
   */
  async connections(sandbox: string): Promise<number> {
    const read = ["cat", "/proc/net/tcp", "/proc/net/tcp6"];
    // The second file is missing without IPv6.
    const command = ["nsenter", `--net=${sandbox}`, "sh", "-c", `${read.join(" ")} 2>/dev/null; :`];
    return countServed(await this.#commands.run(command));
  }

  /**
   * The addresses of this host. `readInterfaces` would leave out a device that has lost its link for a
   * moment, and a flow to it would stay stranded.
   */
  async localAddresses(): Promise<ReadonlySet<string>> {
    const listing = await this.#commands.run(["ip", "-o", "addr", "show"]);
    return new Set(listing.match(/(?<= inet6? )[^\s/]+/g));
  }

  /**
   * Deletes stranded UDP flows, so that their next packets choose a server by the current rules. It
   * runs in the background, because it is slow and must not delay the next change of rules.
   */
  release(search: FlowSearch): void {
    this.#pending.set(search.name, search);
    this.#running ??= this.#releaseAll();
  }

  /** Repeats failed searches. Otherwise a client that never pauses could send to a dead task for ever. */
  retry(): void {
    for (const search of this.#failed.values()) this.release(search);
  }

  /** Resolves when all searches requested so far have ended. */
  settled(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  async #releaseAll(): Promise<void> {
    // The loop also visits the searches that are added while it runs.
    for (const [name, search] of this.#pending) {
      this.#pending.delete(name);
      this.#failed.delete(name);
      try {
        await this.#release(search);
        this.#problem = null;
      } catch (error) {
        // A namespace that has gone has no flows.
        if (saysAbsent(error)) continue;
        this.#failed.set(name, search);
        this.#report(name, error);
      }
    }
    // Reset in the same tick as the loop's end, so that no search is added in between and missed.
    this.#running = null;
  }

  #report(name: string, error: unknown): void {
    const problem = errorMessage(error);
    if (problem === this.#problem) return;
    this.#problem = problem;
    const text = "UDP clients that keep their socket may still send to tasks that have gone";
    this.#logger.warn(text, { where: name, error: problem });
  }

  async #release({ networkId, families, judge }: FlowSearch): Promise<void> {
    const groups = parseFlowGroups(
      await this.#inside(networkId, listFlows(families, "udp", GROUP_FLOWS)),
    );
    const stranded = groups.filter(await judge()).map(selectFlows);
    for (let at = 0; at < stranded.length; at += DELETED_AT_ONCE) {
      const lines = stranded.slice(at, at + DELETED_AT_ONCE);
      await this.#inside(networkId, DELETE_EACH, `${lines.join("\n")}\n`);
    }
  }

  #inside(networkId: string | null, script: string, input?: string): Promise<string> {
    const enter =
      networkId === null ? [] : ["nsenter", `--net=/run/netns/${namespaceOf(networkId)}`];
    return this.#commands.run([...enter, "sh", "-c", script], input);
  }
}

/** A script that gives the flows of a protocol to an awk program, and the line `failed` after an error. */
export function listFlows(families: readonly IpFamily[], protocol: string, awk: string): string {
  const lists = families.map(family => `conntrack -L -f ${family} -p ${protocol} || echo failed`);
  return `${UNLESS_NONE} || { ${lists.join("; ")}; } | awk '${awk}'`;
}
