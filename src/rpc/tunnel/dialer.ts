import type { Duplex } from "node:stream";
import { withSignal } from "../../base/async.ts";
import { SwarmError } from "../../base/errors.ts";
import type { ConnectQuestion, TunnelTarget } from "../../model/node/tunnel.ts";
import { readExactly } from "./stream.ts";
import { WELCOME } from "./switchboard.ts";

/** Limit of open connections on one node. Some clients keep theirs for hours. */
const MAX_TUNNELS = 1_024;

/**
 * A tunnel's destination on this node. Exactly one method is called: `join` with the manager's
 * connection, or `abandon` if there is none.
 */
export interface TunnelEnd {
  join(stream: Duplex): void;
  abandon(): void;
}

export interface TunnelDialerDeps {
  /** Opens a TLS connection to this manager, and rejects if a different node answers. */
  readonly dial: (manager: ConnectQuestion["manager"], signal: AbortSignal) => Promise<Duplex>;
  /** Opens the tunnel's destination. Rejects with an error that can be shown to the user. */
  readonly reach: (target: TunnelTarget, signal: AbortSignal) => Promise<TunnelEnd>;
}

/**
 * The node's end of tunnels. A tunnel is a raw connection from a manager to something on a node, such as
 * its Engine or a container's port. The node dials the manager on request (see `Switchboard`), and joins
 * that connection with the local destination.
 */
export class TunnelDialer {
  readonly #deps: TunnelDialerDeps;
  readonly #open = new Set<Duplex>();

  constructor(deps: TunnelDialerDeps) {
    this.#deps = deps;
  }

  /** Opens the requested tunnel. Resolves when the manager has accepted the connection. */
  async connect(question: ConnectQuestion, signal: AbortSignal): Promise<object> {
    if (this.#open.size >= MAX_TUNNELS) {
      throw new SwarmError("resource_exhausted", `this node carries ${MAX_TUNNELS} connections`);
    }
    const end = await this.#deps.reach(question.target, signal);
    let stream: Duplex;
    try {
      stream = await this.#dial(question, signal);
    } catch (error) {
      end.abandon();
      throw error;
    }
    this.#open.add(stream);
    stream.on("close", () => this.#open.delete(stream));
    end.join(stream);
    return {};
  }

  /** Closes all connections. */
  close(): void {
    for (const stream of this.#open) stream.destroy();
  }

  async #dial({ manager, ticket }: ConnectQuestion, signal: AbortSignal): Promise<Duplex> {
    const stream = await this.#deps.dial(manager, signal);
    stream.on("error", () => stream.destroy());
    try {
      stream.write(ticket);
      // The manager answers a valid ticket, and closes the connection otherwise.
      const welcome = await withSignal(readExactly(stream, WELCOME.length), signal);
      if (welcome !== null) return stream;
      throw new SwarmError("unavailable", "the manager no longer waits for this connection");
    } catch (error) {
      stream.destroy();
      throw error;
    }
  }
}
