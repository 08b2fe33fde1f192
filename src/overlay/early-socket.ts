import type { RequestListener, Server } from "node:http";
import type { Clock, Timer } from "../base/clock.ts";
import { NAMESPACE_PREFIX } from "./core/names.ts";
import { listNamespaces } from "./kernel/host-facts.ts";
import { openPluginSocket } from "./plugin/plugin-socket.ts";

/** The Engine waits for an answer without a limit, so a daemon that hangs must let it go. */
export const HOLD_MS = 15_000;

/**
 * The plugin's socket while the daemon loads: a starting Engine that misses it looks again only after 1, 3, 7
 * and 15 s. Requests beyond the handshake wait for the plugin.
 */
export class EarlySocket {
  readonly #waiting: Parameters<RequestListener>[] = [];
  /** Null once it is closed or taken. */
  #server: Server | null = null;
  #timer: Timer | null = null;
  #listener: RequestListener = (...call) => this.#waiting.push(call);

  /**
   * Null if the host has had overlay networks since its boot: their stand-in would take the socket for a
   * daemon that answers names, and end. Null also after an error, which the plugin then meets and reports.
   */
  static async afterBoot(path: string, clock: Clock): Promise<EarlySocket | null> {
    const hasNetworks = (await listNamespaces()).some(name => name.startsWith(NAMESPACE_PREFIX));
    return hasNetworks ? null : EarlySocket.open(path, clock).catch(() => null);
  }

  static async open(path: string, clock: Clock): Promise<EarlySocket> {
    const early = new EarlySocket();
    early.#server = await openPluginSocket(path, (...call) => early.#listener(...call));
    early.#timer = clock.setTimer("early plugin socket", HOLD_MS, () => early.close());
    return early;
  }

  /** Passes the requests to `listener`, and returns the server for the caller to close. Null if too late. */
  take(listener: RequestListener): Server | null {
    const server = this.#release();
    if (server === null) return null;
    this.#listener = listener;
    for (const call of this.#waiting.splice(0)) listener(...call);
    return server;
  }

  /** Does nothing after `take`. */
  close(): void {
    this.#release()?.close().closeAllConnections();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #release(): Server | null {
    const server = this.#server;
    this.#server = null;
    this.#timer?.cancel();
    return server;
  }
}
