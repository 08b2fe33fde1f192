import { Agent } from "node:http";
import { connect as connectTcp } from "node:net";
import type { Duplex } from "node:stream";
import { connect } from "node:tls";
import { sleep } from "../../src/base/clock.ts";
import { LinkedController } from "../../src/base/linked-controller.ts";
import { realClock } from "../../src/system/real.ts";

/** The certificate and key of a client of a daemon with TLS, and the root that it trusts, in PEM. */
export interface ClientTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Whether any certificate of the daemon is accepted. */
  readonly trustsAll: boolean;
}

export interface TcpAddress {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

/** The next manager is tried after this time without an answer. */
const NEXT_MS = 500;

/** A connection without data is probed after this time, so that followed logs end with their manager. */
const PROBE_AFTER_MS = 60_000;

/** Opens HTTP connections with TLS to one daemon. */
export class TlsAgent extends Agent {
  readonly #address: TcpAddress;
  readonly #tls: ClientTls;

  constructor(address: TcpAddress, tls: ClientTls, maxSockets = Number.POSITIVE_INFINITY) {
    super({ keepAlive: Number.isFinite(maxSockets), maxSockets });
    this.#address = address;
    this.#tls = tls;
  }

  /** `Agent` calls it. */
  override createConnection(): Duplex {
    const { ca, cert, key, trustsAll } = this.#tls;
    const socket = connect({
      ...this.#address,
      // Without `ca`, Node.js trusts the authorities of public web sites.
      ...(ca !== "" && { ca }),
      ...(cert !== "" && { cert, key }),
      rejectUnauthorized: !trustsAll,
      ALPNProtocols: ["http/1.1"],
    });
    return socket.setKeepAlive(true, PROBE_AFTER_MS);
  }
}

/** Returns the first of these managers that accepts a connection. */
export async function firstReachable(
  first: TcpAddress,
  others: readonly TcpAddress[],
): Promise<TcpAddress> {
  if (others.length === 0) return first;
  using ended = new LinkedController();
  const tries = [first, ...others].map(async (address, index) => {
    await sleep(realClock, index * NEXT_MS, ended.signal);
    await accepts(address, ended.signal);
    return address;
  });
  try {
    return await Promise.any(tries);
  } catch {
    // The request to it fails with the reason.
    return first;
  }
}

function accepts(address: TcpAddress, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connectTcp({ ...address, signal });
    socket.on("error", reject).on("connect", () => {
      socket.destroy();
      resolve();
    });
  });
}
