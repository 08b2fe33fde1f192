import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { parseHostPort } from "../address.ts";
import { joinStreams, readExactly } from "./stream.ts";

/**
 * A manager relays a node's connection to the leader if those two cannot reach each other. The node
 * sends the leader's address, prefixed with its length, and then speaks TLS with the leader itself. So
 * the relay can neither read nor forge anything.
 */

const CONNECT_MS = 2_000;

export interface RelayDeps {
  /** The leader's address; null if there is no leader. */
  readonly leaderAddr: () => string | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Relays the socket to the leader. A request for any other address is refused. */
export async function relay(socket: Socket, deps: RelayDeps): Promise<void> {
  const { signal: never } = new AbortController();
  try {
    await withDeadline(deps.clock, "the relay", CONNECT_MS, never, async signal => {
      signal.addEventListener("abort", () => socket.destroy());
      const [length = 0] = (await readExactly(socket, 1)) ?? [];
      const addr = (await readExactly(socket, length))?.toString();
      if (!addr || addr !== deps.leaderAddr()) throw new Error("that is not the leader");
      const leader = connect({ ...parseHostPort(addr), noDelay: true, signal });
      await once(leader, "connect");
      joinStreams(socket, leader);
      // Close both directions: TLS cannot use a half-open connection, and a dead leader would never end it.
      socket.once("end", () => leader.destroySoon());
    });
  } catch (error) {
    deps.logger.debug("cannot relay a connection", { error: errorMessage(error) });
    socket.destroy();
  }
}
