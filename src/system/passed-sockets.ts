import { readFile, readlink } from "node:fs/promises";
import { createServer } from "node:http";
import { sleep } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import { realClock } from "./real.ts";

/** A listening Unix socket that systemd made and keeps open while the daemon restarts. */
export interface PassedSocket {
  readonly fd: number;
  /** The path of the socket. The file may not exist any more. */
  readonly path: string;
}

/** systemd passes the sockets as consecutive file descriptors, after stdin, stdout and stderr. */
const FIRST_FD = 3;
const UNAVAILABLE = 503;
/** Time to accept all connections that wait, and to answer them. */
const REFUSAL_MS = 1_000;

/** The sockets that systemd passed to this process for `swarmd.socket` (sd_listen_fds(3)). */
export class PassedSockets {
  #left: readonly PassedSocket[];

  private constructor(sockets: readonly PassedSocket[]) {
    this.#left = sockets;
  }

  static async find(env: NodeJS.ProcessEnv, pid: number): Promise<PassedSockets> {
    return new PassedSockets(await findSockets(env, pid));
  }

  /** Hands the sockets over to the caller, which must listen on them. */
  take(): readonly PassedSocket[] {
    const taken = this.#left;
    this.#left = [];
    return taken;
  }

  /**
   * Answers the waiting requests with an error, for a daemon that ends without having taken the sockets.
   * systemd keeps the sockets open, so the clients would otherwise hang.
   */
  async refuseAll(message: string): Promise<void> {
    await Promise.all(this.take().map(socket => refuseRequests(socket, message)));
  }
}

async function findSockets(env: NodeJS.ProcessEnv, pid: number): Promise<readonly PassedSocket[]> {
  const { LISTEN_PID, LISTEN_FDS } = env;
  // A child process inherits the variables, but not the sockets.
  if (LISTEN_PID !== String(pid)) return [];
  const fds = Array.from({ length: Number(LISTEN_FDS) }, (_, i) => FIRST_FD + i);
  const table = await readFile("/proc/self/net/unix", "utf8");
  return Promise.all(
    fds.map(async fd => {
      const inode = /^socket:\[(\d+)\]$/.exec(await readlink(`/proc/self/fd/${fd}`))?.[1] ?? "";
      const path = socketPathOf(inode, table);
      if (path !== null) return { fd, path };
      throw new SwarmError(
        "invalid_argument",
        "swarmd.socket has a socket that is not a Unix socket: the API is for paths only, " +
          "such as ListenStream=/run/swarmd/swarmd.sock",
      );
    }),
  );
}

async function refuseRequests({ fd }: PassedSocket, message: string): Promise<void> {
  const body = `${JSON.stringify({ message })}\n`;
  const server = createServer((_request, response) => {
    response.writeHead(UNAVAILABLE, { "Content-Type": "application/json", Connection: "close" });
    response.end(body);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject).listen({ fd }, resolve);
  });
  await sleep(realClock, REFUSAL_MS);
  const closed = new Promise(resolve => server.close(resolve));
  server.closeAllConnections();
  await closed;
}

/**
 * Looks up a socket's path by inode in the text of /proc/net/unix, whose columns are Num, RefCount,
 * Protocol, Flags, Type, St, Inode and Path.
 */
export function socketPathOf(inode: string, table: string): string | null {
  for (const line of table.split("\n")) {
    const [, found, path] = /^(?:\S+\s+){6}(\d+) (.+)$/.exec(line) ?? [];
    if (found === inode && path !== undefined) return path;
  }
  return null;
}
