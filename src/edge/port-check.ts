import { connect } from "node:net";
import type { Clock } from "../base/clock.ts";
import type { Destination } from "../model/state/edge.ts";

/** Some programs log each connection, so a port that has answered is not asked again for this long. */
const TRUST_MS = 10 * 60_000;
const ANSWER_TIMEOUT_MS = 2_000;
const AT_ONCE = 100;

/** Asks whether a container accepts connections at the ports of the edge. */
export class PortCheck {
  readonly #clock: Clock;
  readonly #answeredAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns those that refuse connections. */
  async refusing<T extends Destination>(destinations: readonly T[]): Promise<readonly T[]> {
    const nowMs = this.#clock.nowMs();
    const byKey = new Map(destinations.map(one => [keyOf(one), one]));
    for (const [key, atMs] of this.#answeredAtMs) {
      if (!byKey.has(key) || atMs + TRUST_MS < nowMs) this.#answeredAtMs.delete(key);
    }
    const asked = [...byKey].filter(([key]) => !this.#answeredAtMs.has(key));
    for (let first = 0; first < asked.length; first += AT_ONCE) {
      await Promise.all(
        asked.slice(first, first + AT_ONCE).map(async ([key, destination]) => {
          if (!(await refuses(destination))) this.#answeredAtMs.set(key, nowMs);
        }),
      );
    }
    return destinations.filter(one => !this.#answeredAtMs.has(keyOf(one)));
  }
}

function keyOf({ address, port }: Destination): string {
  return `${address}:${port}`;
}

/** A port that does not answer in time is not wrong: its host may have failed. */
function refuses({ address, port }: Destination): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host: address, port, timeout: ANSWER_TIMEOUT_MS });
    socket.once("connect", () => {
      socket.end();
      resolve(false);
    });
    socket.once("timeout", () => {
      socket.destroy();
      resolve(false);
    });
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
  });
}
