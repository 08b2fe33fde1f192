import { type IncomingHttpHeaders, request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { withSignal } from "../../base/async.ts";
import { NO_ANSWER, type SiteCheck } from "../../model/state/site-check.ts";
import { connectToContainer } from "./container-port.ts";

/** An address for documentation (RFC 5737), because programs give visitors from localhost more rights. */
const CLIENT = "192.0.2.1";
const REDIRECTS = [301, 302, 303, 307, 308];
const REDIRECTS_MAX = 5;

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
}

/** Resolves with the status of the answer, without reading its body. Rejects if there is none. */
export function requestSite(pid: number, check: SiteCheck, signal: AbortSignal): Promise<number> {
  return finalStatus(() => connectToContainer(pid, check.port, signal), check, signal);
}

/** Follows the redirects that stay on the route. Any other one is an answer, and so is a loop. */
export async function finalStatus(
  connect: () => Promise<Socket>,
  check: SiteCheck,
  signal: AbortSignal,
): Promise<number> {
  // A page may fail without the session that the redirect has begun.
  const cookies = new Map<string, string>();
  const cookie = (): string => [...cookies.values()].join("; ");
  let asked = check;
  for (let count = 0; ; count += 1) {
    const sent = cookie();
    const reply = await requestOnce(await connect(), asked, sent, signal);
    for (const line of reply.headers["set-cookie"] ?? []) {
      const [pair, name] = /^([\w.!#$%&'*+^`|~-]+)=[ -:<-~]*/.exec(line) ?? [];
      if (pair !== undefined && name !== undefined) cookies.set(name, pair);
    }
    const path = redirectPath(asked, reply);
    const isRepeated = path === asked.path && cookie() === sent;
    if (path === null || isRepeated || count === REDIRECTS_MAX) return reply.status;
    asked = { ...check, path };
  }
}

/** Null unless the reply is a redirect that the proxy would send to the same route. */
function redirectPath(
  { site, host, path, otherPaths = [] }: SiteCheck,
  { status, headers: { location } }: Reply,
): string | null {
  if (!REDIRECTS.includes(status) || location === undefined) return null;
  // Node.js reads headers as Latin-1, and browsers read this one as UTF-8.
  const [target, base] = [Buffer.from(location, "latin1").toString(), `https://${host}${path}`];
  if (!URL.canParse(target, base)) return null;
  const url = new URL(target, base);
  const isBelow = (above: string): boolean => `${url.pathname}/`.startsWith(`${above}/`);
  const isSameHost = /^https?:$/.test(url.protocol) && url.host === host;
  const isSameRoute = isBelow(site.replace(/^[^/]*/, "")) && !otherPaths.some(isBelow);
  return isSameHost && isSameRoute ? url.pathname + url.search : null;
}

async function requestOnce(
  socket: Socket,
  check: SiteCheck,
  cookie: string,
  signal: AbortSignal,
): Promise<Reply> {
  const headers = {
    ...(cookie !== "" && { cookie }),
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
): Promise<Reply> {
  const createConnection = (): Socket =>
    protocol === "https"
      ? connectTls({ socket, servername: host, rejectUnauthorized: false })
      : socket;
  return new Promise((resolve, reject) => {
    request({ createConnection, path, headers: { ...headers, host }, insecureHTTPParser: true })
      .on("response", answer =>
        resolve({ status: answer.statusCode ?? NO_ANSWER, headers: answer.headers }),
      )
      .on("error", reject)
      .end();
  });
}

/** A gRPC server answers a plain request with 415 or 405, which shows that it works. */
function byHttp2(socket: Socket, { host, path }: SiteCheck, headers: Headers): Promise<Reply> {
  const session = connectHttp2(`http://${host}`, { createConnection: () => socket });
  return new Promise<Reply>((resolve, reject) => {
    session
      .on("error", reject)
      .request({ ...headers, ":path": path })
      .on("response", answer =>
        resolve({ status: answer[":status"] ?? NO_ANSWER, headers: answer }),
      )
      .on("error", reject)
      .on("close", () => reject(new Error("the stream was closed without an answer")));
  }).finally(() => session.destroy());
}
