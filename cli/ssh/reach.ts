import { request } from "node:http";
import { MS_PER_S } from "../../src/base/units.ts";
import { CliError, NoConnectionError } from "../errors.ts";
import type { SshHost } from "./address.ts";
import { SshConnection, SshError } from "./connection.ts";

/** A daemon's socket on another machine, available as a socket on this one. */
export interface ReachedSocket {
  readonly socketPath: string;
  /** The connection was lost. */
  readonly hasEnded: boolean;
  close(): void;
}

/** ssh is connected, and no daemon answers at the socket there. */
export class NoAnswerError extends CliError {}

const MANAGER = "active/manager";
/** How long a manager has to answer if there are others. systemd accepts for a daemon that is down. */
const BRIEF_S = 5;

interface Reached extends ReachedSocket {
  /** The part that the daemon has in its cluster, as Docker names it. */
  readonly role: string;
}

/**
 * Connects to the first of these daemons that is a manager, or that answers at all if there is no
 * other. They belong to one cluster, and some may have left it.
 */
export async function reachDaemon(hosts: readonly SshHost[]): Promise<ReachedSocket> {
  const failures: unknown[] = [];
  for (const [index, host] of hosts.entries()) {
    const isLast = index === hosts.length - 1;
    try {
      const reached = await reachOne(host, !isLast);
      if (isLast || reached.role === MANAGER) return reached;
      reached.close();
    } catch (error) {
      failures.push(error);
    }
  }
  throw failures[0];
}

async function reachOne(host: SshHost, isBrief: boolean): Promise<Reached> {
  const connection = await connect(host, isBrief);
  try {
    for (const way of [forwarded, joined]) {
      const socketPath = await way(connection, host.socket);
      const role = await roleBehind(socketPath, isBrief);
      if (role === null) continue;
      return {
        socketPath,
        role,
        get hasEnded() {
          return connection.hasEnded;
        },
        close: () => connection.close(),
      };
    }
    throw new NoAnswerError(`nothing answers at ${host.socket} there`);
  } catch (error) {
    connection.close();
    throw error;
  }
}

async function connect(host: SshHost, isBrief: boolean): Promise<SshConnection> {
  const options = { asks: true, acceptsNewKeys: false };
  try {
    return await SshConnection.open(host, isBrief ? { ...options, connectS: BRIEF_S } : options);
  } catch (error) {
    if (!(error instanceof SshError)) throw error;
    throw new NoConnectionError(`no connection to ${host.host}: ${error.message}`);
  }
}

function forwarded(connection: SshConnection, socket: string): Promise<string> {
  return connection.forward(socket);
}

/** For servers that forbid forwarding, and users who may not open the socket without sudo. */
async function joined(connection: SshConnection, socket: string): Promise<string> {
  const { code } = await connection.run('[ "$(id -u)" != 0 ] && sudo -n true');
  if (code === 0) connection.useSudo();
  return connection.reach(socket);
}

/** Null if no daemon answers. */
function roleBehind(socketPath: string, isBrief: boolean): Promise<string | null> {
  const limit = isBrief ? { signal: AbortSignal.timeout(BRIEF_S * MS_PER_S) } : {};
  const options = { socketPath, path: "/_ping", headers: { Host: "swarmd" }, agent: false };
  return new Promise(resolve => {
    const ping = request({ ...options, ...limit }, response => {
      response.resume();
      resolve(String(response.headers["swarm"] ?? ""));
    });
    ping.on("error", () => resolve(null));
    ping.end();
  });
}
