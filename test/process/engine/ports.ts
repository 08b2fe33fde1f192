import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Refusal } from "./refusal.ts";

/** Below the ports that the kernel uses for outgoing connections (ip_local_port_range). */
const FIRST = 20_000;
const COUNT = 12_000;
const POLL_MS = 20;

/**
 * Returns null if a server could listen there now, otherwise the kernel's code, for example
 * `EADDRINUSE`.
 */
function whyNotFree(host: string, port: number): Promise<string | null> {
  return new Promise(resolve => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

/** Waits until a server accepts connections there, or the signal aborts. */
export async function untilListening(
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted && !(await accepts(host, port))) await sleep(POLL_MS);
}

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port });
    socket.once("error", () => resolve(false));
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/** The ports of one address. Each is given out once before they repeat. */
export class Ports {
  readonly #host: string;
  #next = Math.floor(Math.random() * COUNT);

  constructor(host: string) {
    this.#host = host;
  }

  /** Returns a free port. */
  async take(): Promise<number> {
    for (let tries = 0; tries < COUNT; tries += 1) {
      const port = FIRST + (this.#next++ % COUNT);
      if ((await whyNotFree(this.#host, port)) === null) return port;
    }
    throw new Refusal(500, `no port of ${this.#host} is free`);
  }

  /** Returns the requested port, or any for 0. */
  async publish(port: number): Promise<number> {
    if (port === 0) return this.take();
    const fault = await whyNotFree(this.#host, port);
    if (fault === null) return port;
    const place = `${this.#host}:${port}`;
    const why = fault === "EADDRINUSE" ? "port is already allocated" : fault;
    throw new Refusal(500, `driver failed programming external connectivity: ${place}: ${why}`);
  }
}
