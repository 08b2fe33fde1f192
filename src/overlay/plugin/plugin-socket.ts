import { mkdir, rm } from "node:fs/promises";
import { createServer, type RequestListener, type Server, type ServerResponse } from "node:http";
import { dirname } from "node:path";
import { listenOnUnixSocket } from "../../rpc/unix-socket.ts";

/** Only the owner may write to the folder, because whoever can could replace the socket. */
const DIR_MODE = 0o755;
/**
 * No time-outs: an idle connection could close just as the Engine uses it. The Engine then repeats its
 * request without the body, and the container does not start.
 */
const NO_TIMEOUTS = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
const CONTENT_TYPE = "application/vnd.docker.plugins.v1+json";
/** The answers to what every starting Engine asks, before it serves any container or client. */
const HANDSHAKE = new Map<string | undefined, object>([
  ["/Plugin.Activate", { Implements: ["NetworkDriver", "IpamDriver"] }],
  ["/NetworkDriver.GetCapabilities", { Scope: "local", ConnectivityScope: "global" }],
  ["/IpamDriver.GetCapabilities", { RequiresMACAddress: false }],
  [
    "/IpamDriver.GetDefaultAddressSpaces",
    { LocalDefaultAddressSpace: "swarmd-local", GlobalDefaultAddressSpace: "swarmd-global" },
  ],
]);

export function reply(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { "Content-Type": CONTENT_TYPE });
  response.end(JSON.stringify(body));
}

/** Opens the socket of the plugin. It answers the Engine's handshake, and `listener` gets the rest. */
export async function openPluginSocket(path: string, listener: RequestListener): Promise<Server> {
  await mkdir(dirname(path), { recursive: true, mode: DIR_MODE });
  // A killed daemon may have left its socket.
  await rm(path, { force: true });
  const server = createServer(NO_TIMEOUTS, (request, response) => {
    const answer = HANDSHAKE.get(request.url);
    if (answer === undefined) listener(request, response);
    else reply(response, 200, answer);
  });
  await listenOnUnixSocket(server, path);
  return server;
}
