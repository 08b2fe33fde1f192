import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

const LOOPBACK = "127.0.0.1";

export interface LoopbackPair {
  readonly near: Socket;
  /** This end is paused, so that a child process can take it over. */
  readonly far: Socket;
}

/** Returns both ends of a new loopback TCP connection. Any other connection to its port is closed. */
export async function loopbackPair(signal: AbortSignal): Promise<LoopbackPair> {
  const server = createServer({ pauseOnConnect: true, noDelay: true });
  const accepted: Socket[] = [];
  server.on("connection", socket => accepted.push(socket));
  let near: Socket | undefined;
  let far: Socket | undefined;
  try {
    await once(server.listen(0, LOOPBACK), "listening", { signal });
    const { port } = server.address() as AddressInfo;
    near = connect({ host: LOOPBACK, port, noDelay: true });
    await once(near, "connect", { signal });
    const { localAddress, localPort } = near;
    const isOurs = (socket: Socket): boolean =>
      socket.remoteAddress === localAddress && socket.remotePort === localPort;
    far = accepted.find(isOurs);
    while (far === undefined) {
      await once(server, "connection", { signal });
      far = accepted.find(isOurs);
    }
    return { near, far };
  } finally {
    server.close();
    for (const socket of accepted) if (socket !== far) socket.destroy();
    if (far === undefined) near?.destroy();
  }
}
