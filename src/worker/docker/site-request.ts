import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { withSignal } from "../../base/async.ts";
import {
  CLOSED,
  isRedirect,
  NO_ANSWER,
  PHP_ERROR,
  REDIRECT_LOOP,
  type SiteAnswer,
  type SiteCheck,
} from "../../model/state/site-check.ts";
import { connectTcp } from "../../system/sockets/network-namespace.ts";
import { showsPhpError } from "./php-errors.ts";

/** The client address in `X-Forwarded-For`. It is not localhost, to which programs often give more rights. */
const CLIENT = "192.0.2.1";
/** Browsers give up after this many. */
const REDIRECTS_MAX = 20;

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
}

const CLOSED_REPLY: Reply = { status: CLOSED, headers: {} };

/**
 * Requests a "site", a host name with an optional path, from a task, and rejects if there is no response.
 * It connects from the overlay network's namespace, so that the request reaches the container the same way
 * as one from the reverse proxy.
 *
 * Besides HTTP statuses, the result can be `CLOSED` (the program closed the connection without a response),
 * `PHP_ERROR` (the page shows a PHP error) or `REDIRECT_LOOP`.
 */
export function requestSite(
  namespacePath: string,
  address: string,
  check: SiteCheck,
  signal: AbortSignal,
): Promise<SiteAnswer> {
  const endpoint = { host: address, port: check.port };
  return finalAnswer(() => connectTcp(namespacePath, endpoint, signal), check, signal);
}

/** Requests the site, and follows redirects that the proxy would send to the same service and route. */
export async function finalAnswer(
  connect: () => Promise<Socket>,
  check: SiteCheck,
  signal: AbortSignal,
): Promise<SiteAnswer> {
  // Keep cookies across redirects, because the next page may need the session.
  const cookies = new Map<string, string>();
  const cookie = (): string => [...cookies.values()].join("; ");
  let asked = check;
  const send = async (): Promise<Reply> => requestOnce(await connect(), asked, cookie(), signal);
  const visited = new Set<string>();
  let wantsHttp = false;
  for (;;) {
    visited.add(`${asked.path} ${cookie()}`);
    const first = await send();
    // Retry once after a closed connection. If the request has crashed the program, the retry is refused.
    const reply = first.status === CLOSED ? await send() : first;
    for (const line of reply.headers["set-cookie"] ?? []) {
      // The leading `name=value`, without the attributes after a semicolon.
      const [pair, name] = /^([\w.!#$%&'*+^`|~-]+)=[ -:<-~]*/.exec(line) ?? [];
      if (pair !== undefined && name !== undefined) cookies.set(name, pair);
    }
    const { status } = reply;
    const url = redirectTarget(asked, reply);
    if (url === null) return { status };
    if (!isOnRoute(check, url)) return { status, location: shownTarget(check, url) };
    asked = { ...check, path: url.pathname + url.search };
    wantsHttp ||= url.protocol === "http:";
    // The same path with the same cookies again is a loop. But each request claims to have come by HTTPS,
    // even after a redirect to an http: URL. So a loop through such a URL may not be one for real visitors.
    if (visited.has(`${asked.path} ${cookie()}`) || visited.size > REDIRECTS_MAX)
      return { status: wantsHttp ? status : REDIRECT_LOOP };
  }
}

/** Null unless the reply is a valid redirect. */
function redirectTarget(
  { host, path }: SiteCheck,
  { status, headers: { location } }: Reply,
): URL | null {
  if (!isRedirect(status) || location === undefined) return null;
  // Node.js reads headers as Latin-1, and browsers read this one as UTF-8.
  const target = Buffer.from(location, "latin1").toString();
  const base = `https://${host}${path}`;
  return URL.canParse(target, base) ? new URL(target, base) : null;
}

/**
 * The redirect target for display, without the parts that can hold a token: the password and the query. The
 * path is dropped too if it contains the path of the check, which may be secret.
 */
function shownTarget({ path }: SiteCheck, { protocol, host, pathname }: URL): string {
  const [asked = path] = path.split("?");
  const repeatsPath = asked !== "/" && pathname.includes(asked);
  return `${protocol}//${host}${repeatsPath ? "" : pathname}`;
}

/** Whether the proxy would send the request to the same route. */
function isOnRoute({ site, host, otherPaths = [] }: SiteCheck, url: URL): boolean {
  const isBelow = (above: string): boolean => `${url.pathname}/`.startsWith(`${above}/`);
  const isSameHost = /^https?:$/.test(url.protocol) && url.host === host;
  // `site` is a host name with an optional path. `otherPaths` belong to other routes of that host.
  const sitePath = site.replace(/^[^/]*/, "");
  const isSameRoute = isBelow(sitePath) && !otherPaths.some(isBelow);
  return isSameHost && isSameRoute;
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
  // A reset counts as `CLOSED` only after the TLS handshake. Before it, the program has seen no request.
  let isEstablished = protocol !== "https";
  const createConnection = (): Socket =>
    protocol === "https"
      ? connectTls({ socket, servername: host, rejectUnauthorized: false }, () => {
          isEstablished = true;
        })
      : socket;
  return new Promise((resolve, reject) => {
    request({ createConnection, path, headers: { ...headers, host }, insecureHTTPParser: true })
      .on("response", answer => resolve(replyOf(answer)))
      .on("error", (error: NodeJS.ErrnoException) =>
        isEstablished && error.code === "ECONNRESET" ? resolve(CLOSED_REPLY) : reject(error),
      )
      .end();
  });
}

async function replyOf(answer: IncomingMessage): Promise<Reply> {
  const { statusCode = NO_ANSWER, headers } = answer;
  return { status: (await showsPhpError(answer)) ? PHP_ERROR : statusCode, headers };
}

/** Sends the request over h2c. A gRPC server responds with 415 or 405, which shows that it works. */
function byHttp2(socket: Socket, { host, path }: SiteCheck, headers: Headers): Promise<Reply> {
  const session = connectHttp2(`http://${host}`, { createConnection: () => socket });
  return new Promise<Reply>((resolve, reject) => {
    let isEstablished = false;
    const onEnd = (error: Error): void => (isEstablished ? resolve(CLOSED_REPLY) : reject(error));
    session
      .on("remoteSettings", () => {
        isEstablished = true;
      })
      .on("error", reject)
      .request({ ...headers, ":path": path })
      .on("response", answer =>
        resolve({ status: answer[":status"] ?? NO_ANSWER, headers: answer }),
      )
      .on("error", onEnd)
      .on("close", () => onEnd(new Error("the stream was closed without an answer")));
  }).finally(() => session.destroy());
}
