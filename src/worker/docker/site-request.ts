import { request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { withSignal } from "../../base/async.ts";
import { NO_ANSWER, type SiteCheck } from "../../model/state/site-check.ts";
import { connectToContainer } from "./container-port.ts";

/** An address for documentation (RFC 5737), because programs give visitors from localhost more rights. */
const CLIENT = "192.0.2.1";

/** Resolves with the status of the answer, without reading its body. Rejects if there is none. */
export async function requestSite(
  pid: number,
  check: SiteCheck,
  signal: AbortSignal,
): Promise<number> {
  const socket = await connectToContainer(pid, check.port, signal);
  const headers = {
    "user-agent": "swarmd-check",
    accept: "*/*",
    "x-forwarded-for": CLIENT,
    "x-real-ip": CLIENT,
    "x-forwarded-host": check.host,
    // With "http", many programs would only answer with a redirect.
    "x-forwarded-proto": "https",
  };
  try {
    return await withSignal(
      (check.protocol === "h2c" ? byHttp2 : byHttp1)(socket, check, headers),
      signal,
    );
  } finally {
    socket.destroy();
  }
}

type Headers = Readonly<Record<string, string>>;

function byHttp1(
  socket: Socket,
  { host, path, protocol }: SiteCheck,
  headers: Headers,
): Promise<number> {
  const createConnection = (): Socket =>
    protocol === "https"
      ? connectTls({ socket, servername: host, rejectUnauthorized: false })
      : socket;
  return new Promise((resolve, reject) => {
    request({ createConnection, path, headers: { ...headers, host }, insecureHTTPParser: true })
      .on("response", ({ statusCode = NO_ANSWER }) => resolve(statusCode))
      .on("error", reject)
      .end();
  });
}

/** A gRPC server answers a plain request with 415 or 405, which shows that it works. */
function byHttp2(socket: Socket, { host, path }: SiteCheck, headers: Headers): Promise<number> {
  const session = connectHttp2(`http://${host}`, { createConnection: () => socket });
  return new Promise<number>((resolve, reject) => {
    session
      .on("error", reject)
      .request({ ...headers, ":path": path })
      .on("response", answer => resolve(answer[":status"] ?? NO_ANSWER))
      .on("error", reject)
      .on("close", () => reject(new Error("the stream was closed without an answer")));
  }).finally(() => session.destroy());
}
