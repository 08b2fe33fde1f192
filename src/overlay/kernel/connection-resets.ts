import { type Clock, sleep } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { familyOf } from "../../model/text/ip.ts";
import type { sendPackets } from "../../system/sockets/network-namespace.ts";
import { connectionsOf, repeatedHandshakes } from "../core/handshakes.ts";
import { namespaceOf } from "../core/names.ts";
import { saysAbsent } from "./absent.ts";
import { listFlows } from "./flows.ts";
import { NETNS_DIR } from "./host-facts.ts";

/** Resets are repeated: a packet can be lost, and the host that takes over an address may not be ready. */
const ATTEMPTS = 10;
const PAUSE_MS = 1_000;

export interface ConnectionResetsDeps {
  readonly commands: Commands;
  readonly send: typeof sendPackets;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Resets TCP connections to remote containers that have gone without closing them. */
export class ConnectionResets {
  readonly #deps: ConnectionResetsDeps;
  /** For each network, the attempts that are left for each address. */
  readonly #pending = new Map<string, Map<string, number>>();

  constructor(deps: ConnectionResetsDeps) {
    this.#deps = deps;
  }

  /** Call this when the routes to these addresses were removed, or lead to another host. */
  request(networkId: string, addrs: readonly string[]): void {
    const running = this.#pending.get(networkId);
    const left = running ?? new Map<string, number>();
    for (const addr of addrs) left.set(addr, ATTEMPTS);
    if (running !== undefined) return;
    this.#pending.set(networkId, left);
    void this.#run(networkId, left);
  }

  async #run(networkId: string, left: Map<string, number>): Promise<void> {
    const { clock, signal } = this.#deps;
    while (left.size > 0 && !signal.aborted) {
      const now = new Map(left);
      left.clear();
      const isDone = await this.#attempt(networkId, new Set(now.keys()));
      for (const [addr, attempts] of now) {
        // An address that was requested again meanwhile keeps its new number of attempts.
        if (left.has(addr)) continue;
        if (!isDone && attempts > 1) left.set(addr, attempts - 1);
      }
      // The delay batches tasks that end meanwhile. `sleep` rejects only when the daemon stops.
      await sleep(clock, PAUSE_MS, signal).catch(() => undefined);
    }
    this.#pending.delete(networkId);
  }

  /** Sends one round of resets. Returns true if these addresses have no connections left. */
  async #attempt(networkId: string, gone: ReadonlySet<string>): Promise<boolean> {
    const { commands, send, logger } = this.#deps;
    const namespace = `${NETNS_DIR}/${namespaceOf(networkId)}`;
    const families = [...new Set([...gone].map(familyOf))];
    const script = listFlows(families, "tcp --state ESTABLISHED", connectionsOf(gone));
    try {
      const listing = await commands.run(["nsenter", `--net=${namespace}`, "sh"], script);
      const packets = repeatedHandshakes(listing, gone);
      await send(namespace, packets);
      return packets.length === 0;
    } catch (error) {
      if (saysAbsent(error)) return true;
      const text = "connections to tasks that have gone may stay open";
      logger.warn(text, { network: networkId, error: errorMessage(error) });
      return false;
    }
  }
}
