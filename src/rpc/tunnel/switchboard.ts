import type { Duplex } from "node:stream";
import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { ConnectQuestion, TunnelTarget } from "../../model/node/tunnel.ts";
import { readExactly } from "./stream.ts";

/** Time for a node to connect after the request, and then again to send its ticket. */
const CONNECT_TIMEOUT_MS = 10_000;
const MAX_WAITING = 1_024;
/** The manager's answer to a valid ticket. */
export const WELCOME = Buffer.from("+");

interface Waiting {
  readonly nodeId: string;
  readonly stream: PromiseWithResolvers<Duplex>;
}

export interface SwitchboardDeps {
  /** Sends the request to the node, through the leader. */
  readonly ask: (nodeId: string, question: ConnectQuestion, signal: AbortSignal) => Promise<void>;
  readonly self: { readonly nodeId: string; readonly addr: string };
  readonly ids: IdSource;
  readonly clock: Clock;
}

/**
 * Opens connections to containers on any node, for a manager. Workers accept no connections, so the node
 * calls back:
 * 1. `open` makes a "ticket", a random id for this request, and sends it to the node through the leader.
 * 2. The node connects to this manager, and sends the ticket as its first bytes.
 * 3. `accept` finds the request by the ticket, answers with `WELCOME`, and `open` returns the connection.
 */
export class Switchboard {
  readonly #deps: SwitchboardDeps;
  /** The requests whose node has not connected yet, by ticket. */
  readonly #waiting = new Map<string, Waiting>();
  /** The node of each open connection. */
  readonly #streams = new Map<Duplex, string>();

  constructor(deps: SwitchboardDeps) {
    this.#deps = deps;
  }

  /**
   * Opens a tunnel. Rejects with the node's error if it cannot connect. The signal applies only to
   * opening.
   */
  async open(nodeId: string, target: TunnelTarget, signal: AbortSignal): Promise<Duplex> {
    if (this.#waiting.size >= MAX_WAITING) {
      throw new SwarmError("resource_exhausted", "too many connections to nodes begin at once");
    }
    const { ids, clock, self: manager, ask } = this.#deps;
    const ticket = ids.newId();
    const stream = Promise.withResolvers<Duplex>();
    this.#waiting.set(ticket, { nodeId, stream });
    const timer = clock.setTimer("tunnel", CONNECT_TIMEOUT_MS, () => {
      stream.reject(new SwarmError("deadline_exceeded", "the node did not connect in time"));
    });
    const question: ConnectQuestion = { kind: "connect", ticket, manager, target };
    ask(nodeId, question, signal).catch((error: unknown) => stream.reject(error));
    try {
      return await withSignal(stream.promise, signal);
    } finally {
      timer.cancel();
      this.#waiting.delete(ticket);
      // The caller may have left just before the connection arrived.
      if (signal.aborted) void stream.promise.then(late => late.destroy()).catch(() => undefined);
    }
  }

  /**
   * Accepts a node's connection, whose certificate has been verified, and matches it to a request by
   * ticket.
   */
  async accept(stream: Duplex, nodeId: string): Promise<void> {
    stream.on("error", () => stream.destroy());
    const { clock, ids } = this.#deps;
    const timer = clock.setTimer("ticket", CONNECT_TIMEOUT_MS, () => stream.destroy());
    // A ticket is an id, and all ids have the same length.
    const ticketLength = ids.newId().length;
    const ticket = (await readExactly(stream, ticketLength))?.toString("latin1");
    timer.cancel();
    const waiting = this.#waiting.get(ticket ?? "");
    if (ticket === undefined || waiting?.nodeId !== nodeId) {
      stream.destroy();
      return;
    }
    this.#waiting.delete(ticket);
    this.#streams.set(stream, nodeId);
    stream.on("close", () => this.#streams.delete(stream));
    stream.write(WELCOME);
    waiting.stream.resolve(stream);
  }

  /**
   * Closes the connections of a node that is down. Otherwise they would stay silent for minutes.
   */
  onNodeDown(nodeId: string): void {
    const error = new SwarmError("unavailable", `node ${nodeId} is down`);
    for (const [stream, peerId] of this.#streams) if (peerId === nodeId) stream.destroy(error);
  }

  close(): void {
    for (const stream of this.#streams.keys()) stream.destroy();
  }
}
