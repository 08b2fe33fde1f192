import { CLIENT_WAIT_MS } from "../../../model/state/client-wait.ts";
import type { EdgeSettings } from "../../../model/state/edge.ts";
import { EXEMPTION, GZIP_LINES, NEEDS_GZIP, PATH_SECTION } from "./compression.ts";
import { MUST_REACH, REACH_SECTION } from "./health-path.ts";
import { NO_VALUE, RULES } from "./maps.ts";
import { LOG_LINES, LOG_SECTION, OWN_ANSWER } from "./request-log.ts";
import { RequestRules, route } from "./request-rules.ts";
import { TRAFFIC_SECTION } from "./traffic.ts";

/**
 * Generates the configuration of HAProxy (2.4 and newer). It names no site and no task: maps route a host
 * name to a service's port, and kernel rules forward that port to a ready task.
 *
 * A request passes two stages in HAProxy, which unix sockets connect. The *front* talks to visitors and
 * logs. The *back* checks access and talks to tasks. Only GET and HEAD requests may skip the back, and
 * only without compression. After a reload, the old process keeps its visitors' connections, and passes
 * their requests to the new process, its *successor*. docs/adr/0012-haproxy-for-host-names.md has the
 * reasons.
 */

export interface ProxyHost {
  /** The directory of HAProxy's files. */
  readonly dir: string;
  readonly hasIpv6: boolean;
  /** The number of files that a process may open. */
  readonly maxOpenFiles: number;
}

export const CONFIG_FILE = "haproxy.cfg";
export const ADMIN_SOCKET = "admin.sock";
/** The only folder that the running proxy sees. */
export const CHROOT = "jail";
export const CERTIFICATE_LIST = "certificates.txt";
/**
 * The first major version of HAProxy with which all sites get HTTP/2. If a task ends during a response
 * without a length, earlier ones tell a client with HTTP/2 that the response is complete. With them, only
 * sites with gRPC get HTTP/2, by their line in the list of certificates.
 */
export const HTTP2_SINCE = 3;
export const WITH_HTTP2 = "h2,http/1.1";
const BACK_SOCKET = "back";
/** The back's socket for requests that have found no task at their first attempt. */
const RETRY_SOCKET = "retry";
/** The socket of a frontend that answers every request with 502. */
const FAILED_SOCKET = "failed";
const SUCCESSOR_SOCKET = "successor";

/** Limits the connections of visitors, because HAProxy reserves memory for each one at its start. */
const VISITORS_MAX = 50_000;
/**
 * Descriptors per visitor: its socket, both ends of the connection to the back, the socket to the task,
 * and a share for port 80.
 */
const FILES_PER_VISITOR = 5;
const OTHER_FILES = 200;
/** One in this many connections to the back may be idle. */
const IDLE_SHARE = 10;
/**
 * Idle timeouts for clients. A proxy in front must close an idle connection first, or its next request
 * may fail; Cloudflare closes after 900 s. HAProxy cannot choose the timeout by the client's address.
 */
const [IDLE, IDLE_BEHIND_PROXY] = ["60s", "920s"];

/**
 * Source addresses for connections to tasks. Linux has only 28,232 ports for each source and
 * destination, so several addresses allow more connections.
 */
const SOURCES = ["127.83.87.11", "127.83.87.12", "127.83.87.13", "127.83.87.14"];

/**
 * How often HAProxy tries to connect to a task. While a task is being replaced, the kernel does not
 * answer, and the attempts together last `CLIENT_WAIT_MS`. Refused attempts are one second apart.
 */
const CONNECT_ATTEMPTS = 16;

const TLS = "ssl verify none sni req.hdr(host),field(1,:)";
/**
 * TCP user timeouts, which detect a dead host while sent data is unacknowledged; keep-alive probes do
 * not. They also close a connection whose program reads nothing for that long, so uploads get the
 * longer one.
 */
const [SHORT, LONG] = ["tcp-ut 5s", "tcp-ut 60s"];
/** A body of up to this size fits into the task's socket buffer, even if the program does not read it. */
const SMALL_BODY_BYTES = 16_384;

const FAILED_SERVER = `  server failed unix@/${FAILED_SOCKET} pool-max-conn 0`;
/** Matches gRPC, which needs HTTP/2: HTTP/1.1 cannot carry a response that has only trailers. */
const IS_GRPC = "{ req.hdr(content-type) -m reg ^application/grpc($|[+;]) }";
const IS_HTTP = `{ ${route("protocol")} -m str http }`;
/**
 * The conditions under which a request may skip the back's access checks: its route has no rule, or only a
 * password, which the front has found correct (the ACL `known`).
 */
const WOULD_PASS = [
  `{ ${route("rules")} -m str -- ${NO_VALUE} }`,
  `{ ${route("rules")} -m str ${RULES.password} } known`,
];
/** The condition that the whole body has arrived with the headers, and both fit HAProxy's buffer easily. */
const IS_WHOLE =
  "{ req.hdr_val(content-length),sub(txn.received) eq 0 } { req.body_len le 4096 } " +
  "{ req.hdrs,length -m int le 4096 } !{ req.hdr(upgrade) -m found }";

const DESTINATION = [
  `  http-request set-dst ${route("address")}`,
  `  http-request set-dst-port ${route("port")}`,
];
const KEEP_ALIVE = [
  "  option srvtcpka",
  "  srvtcpka-idle 3s",
  "  srvtcpka-intvl 1s",
  "  srvtcpka-cnt 3",
];

const REUSE = "  http-reuse always";
const HTTP1_RULES = [REUSE, ...EXEMPTION.interim];

/** The backends for each value of the label `swarmd.host.protocol`. */
const BACKENDS = {
  http: { server: SHORT, rules: HTTP1_RULES },
  "http-upload": { server: LONG, rules: HTTP1_RULES },
  https: { server: `${SHORT} ${TLS}`, rules: HTTP1_RULES },
  "https-upload": { server: `${LONG} ${TLS}`, rules: HTTP1_RULES },
  h2c: {
    server: `${SHORT} proto h2`,
    rules: [
      // A shared HTTP/2 connection would stay with an old task for as long as any of its requests is open.
      "  http-reuse never",
      // Gives the request its :authority.
      "  http-request set-uri https://%[req.hdr(host)]%[pathq]",
    ],
  },
} as const;

export function configText(host: ProxyHost, settings: EdgeSettings): string {
  const idleTime = settings.front?.trusted.length ? IDLE_BEHIND_PROXY : IDLE;
  const affordable = Math.floor((host.maxOpenFiles - OTHER_FILES) / FILES_PER_VISITOR);
  const visitors = Math.min(VISITORS_MAX, affordable);
  const plainVisitors = Math.floor(visitors / 2);
  const rules = new RequestRules(host.dir, settings.thumbprint);
  const secure = (alpn: string): readonly string[] =>
    binds(host, 443, ` ssl crt-list ${host.dir}/${CERTIFICATE_LIST} strict-sni alpn ${alpn}`);
  const secureBinds = [
    `.if version_atleast(${HTTP2_SINCE}.0)`,
    ...secure(WITH_HTTP2),
    ".else",
    ...secure("http/1.1"),
    ".endif",
  ];
  return [
    ...commonLines(host.dir, 2 * visitors + plainVisitors, idleTime),
    ...front(
      { port: 80, binds: binds(host, 80, ""), visitors: plainVisitors },
      rules.front("http"),
    ),
    ...front({ port: 443, binds: secureBinds, visitors }, rules.front("https")),
    ...unsharedBackend("to-back", BACK_SOCKET),
    ...unsharedBackend("gzip-to-back", BACK_SOCKET),
    ...GZIP_LINES,
    ...unsharedBackend("to-successor", SUCCESSOR_SOCKET),
    ...unsharedBackend("grpc-to-back", BACK_SOCKET, "h2"),
    ...unsharedBackend("grpc-to-successor", SUCCESSOR_SOCKET, "h2"),
    ...successor(host.dir, plainVisitors, rules.successor()),
    ...reusingBackendToBack("kept-to-back", visitors),
    ...reusingBackendToBack("gzip-kept-to-back", visitors),
    ...GZIP_LINES,
    ...failed(host.dir),
    ...since26(...backendToTask()),
    ...back(host.dir, visitors, rules.back()),
    ...REACH_SECTION,
    ...TRAFFIC_SECTION,
    ...PATH_SECTION,
  ]
    .map(line => `${line}\n`)
    .join("");
}

function since26(...lines: readonly string[]): readonly string[] {
  return [".if version_atleast(2.6)", ...lines, ".endif"];
}

function commonLines(dir: string, maxConnections: number, idleTime: string): readonly string[] {
  return [
    "global",
    `  stats socket ${dir}/${ADMIN_SOCKET} mode 600 level admin expose-fd listeners`,
    `  chroot ${dir}/${CHROOT}`,
    "  user haproxy",
    "  group haproxy",
    `  maxconn ${maxConnections}`,
    "  # A second proxy must not share the ports.",
    "  noreuseport",
    "  # After a reload, the old process serves its connections for this long.",
    "  hard-stop-after 24h",
    ...since26("  close-spread-time infinite"),
    // Sessions resume from HAProxy's cache. That takes less CPU than tickets, whose key would never change.
    "  ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets",
    // The order of most browsers. OpenSSL's begins with SHA-384, which makes each handshake slower.
    "  ssl-default-bind-ciphersuites " +
      "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256",
    ...LOG_SECTION,
    "defaults",
    "  mode http",
    // `timeout client` also closes idle connections, so it must be as long as the keep-alive timeout.
    `  timeout client ${idleTime}`,
    "  timeout http-request 10s",
    `  timeout http-keep-alive ${idleTime}`,
    `  timeout connect ${Math.ceil(CLIENT_WAIT_MS / CONNECT_ATTEMPTS)}ms`,
    "  timeout server 10m",
    "  timeout tunnel 1h",
    "  # Only connections are tried again: no request that has reached a program is sent twice.",
    `  retries ${CONNECT_ATTEMPTS - 1}`,
    "  retry-on conn-failure",
    "  # A visitor who gives up may send the request again, so one that still waits must not arrive.",
    "  option abortonclose",
  ];
}

interface Listener {
  readonly port: number;
  readonly binds: readonly string[];
  readonly visitors: number;
}

function binds({ hasIpv6 }: ProxyHost, port: number, options: string): readonly string[] {
  return [
    `  bind 0.0.0.0:${port}${options}`,
    ...(hasIpv6 ? [`  bind [::]:${port} v6only${options}`] : []),
  ];
}

function front({ port, binds, visitors }: Listener, rules: readonly string[]): readonly string[] {
  return [
    `frontend port${port}`,
    ...binds,
    `  maxconn ${visitors}`,
    ...LOG_LINES,
    // Tells the back which user list the front has checked the password against, by that list's salt. It
    // travels as the request's unique id, because a header would also reach the task.
    `  unique-id-format %[${route("salt")}]`,
    ...["content-length", "transfer-encoding", "upgrade"].map(
      name => `  acl body req.hdr(${name}) -m found`,
    ),
    ...rules,
    "  http-request set-var(txn.received) req.body_len unless METH_GET",
    // A load balancer's health check, which HAProxy answers by connecting to a task (health-path.ts).
    `  use_backend reach if ${MUST_REACH}`,
    // An old process has outdated routes after a reload, so it forwards requests to the new process.
    `  use_backend grpc-to-successor if { stopping } ${IS_GRPC}`,
    "  use_backend to-successor if { stopping }",
    `  use_backend grpc-to-back if ${IS_GRPC}`,
    `  use_backend gzip-kept-to-back if ${NEEDS_GZIP} METH_GET !body`,
    ...since26(`  use_backend gzip-kept-to-back if ${NEEDS_GZIP} ${IS_WHOLE}`),
    `  use_backend gzip-to-back if ${NEEDS_GZIP}`,
    ...since26(
      ...WOULD_PASS.map(passes => `  use_backend to-task if METH_GET !body ${IS_HTTP} ${passes}`),
    ),
    "  use_backend kept-to-back if METH_GET !body",
    ...since26(`  use_backend kept-to-back if ${IS_WHOLE}`),
    "  default_backend to-back",
  ];
}

/**
 * A backend through which the front passes a request to the back, or after a reload to the new process.
 * With HTTP/1.1, it uses a new connection for each request.
 */
function unsharedBackend(
  name: string,
  socket: string,
  protocol: "h1" | "h2" = "h1",
): readonly string[] {
  return [
    `backend ${name}`,
    protocol === "h2" ? "  option http-keep-alive" : "  option http-server-close",
    "  http-reuse never",
    // Longer than the back's timeout, so that the back reports why there is no response.
    "  timeout server 12m",
    ...OWN_ANSWER.noted,
    `  server ${socket} unix@/${socket} proto ${protocol}`,
  ];
}

/**
 * The frontend that takes requests from old processes after a reload. It logs and counts them, because
 * nobody reads the log and the counters of an old process.
 */
function successor(
  dir: string,
  maxConnections: number,
  rules: readonly string[],
): readonly string[] {
  return [
    "frontend successor",
    `  bind unix@${dir}/${CHROOT}/${SUCCESSOR_SOCKET} user haproxy mode 600`,
    `  maxconn ${maxConnections}`,
    // Long, because the front of the old process already times out idle visitors.
    "  timeout client 12m",
    ...LOG_LINES,
    ...rules,
    `  use_backend grpc-to-back if ${IS_GRPC}`,
    "  default_backend to-back",
  ];
}

/**
 * A backend that reuses connections to the back, since a new one costs more than all rules.
 *
 * If the task closes a reused connection, the back closes too, without a response. The visitor should get
 * 502 then, and the task must not get the request twice. So the front "retries" it at the server `failed`,
 * which always answers 502. HAProxy can retry only requests that it has fully buffered, so only small ones
 * come here.
 */
function reusingBackendToBack(name: string, visitors: number): readonly string[] {
  return [
    `backend ${name}`,
    // Waits for the whole request: with HTTP/2, its end may arrive after its last byte.
    "  option http-buffer-request",
    "  http-reuse always",
    "  timeout server 12m",
    "  retry-on conn-failure empty-response",
    "  option redispatch 1",
    ...OWN_ANSWER.noted,
    "  use-server back if TRUE",
    // Closes idle connections quickly, because they keep an old process alive after a reload.
    `  server back unix@/${BACK_SOCKET} weight 0 pool-purge-delay 500ms ` +
      `pool-max-conn ${Math.ceil(visitors / IDLE_SHARE)}`,
    FAILED_SERVER,
  ];
}

function failed(dir: string): readonly string[] {
  return [
    "frontend failed",
    `  bind unix@${dir}/${CHROOT}/${FAILED_SOCKET} user haproxy mode 600`,
    `  http-request return ${OWN_ANSWER.failure("502")}`,
  ];
}

/**
 * The backend that skips the back and connects straight to the task. If that fails, a hash of
 * `txn.connected` chooses the next server. If no connection was made, it is the back, which waits for a
 * task. Otherwise it is the server that answers 502.
 */
function backendToTask(): readonly string[] {
  return [
    "backend to-task",
    REUSE,
    "  retry-on conn-failure empty-response",
    "  option redispatch 1",
    "  http-request del-header authorization if { var(txn.user) -m found }",
    "  http-request set-var(txn.connected) int(0)",
    "  tcp-response content set-var(txn.connected) int(1)",
    // With this hash, 0 selects the first server that has a weight, and 1 the second.
    "  balance hash var(txn.connected)",
    "  hash-type map-based sdbm",
    `  server back unix@/${RETRY_SOCKET} pool-max-conn 0 send-proxy-v2 proxy-v2-options unique-id`,
    FAILED_SERVER,
    ...OWN_ANSWER.failures,
    ...OWN_ANSWER.noted,
    ...DESTINATION,
    ...serverLines(`${SHORT} weight 0`),
  ];
}

function back(dir: string, maxConnections: number, rules: readonly string[]): readonly string[] {
  return [
    "frontend back",
    `  bind unix@${dir}/${CHROOT}/${BACK_SOCKET} user haproxy mode 600`,
    `  bind unix@${dir}/${CHROOT}/${RETRY_SOCKET} user haproxy mode 600 accept-proxy`,
    `  maxconn ${maxConnections}`,
    // Long, because the front already times out idle visitors.
    "  timeout client 12m",
    "  timeout http-keep-alive 12m",
    ...rules,
    ...DESTINATION,
    `  acl upload req.hdr_val(content-length) gt ${SMALL_BODY_BYTES}`,
    "  acl upload req.hdr(transfer-encoding) -m found",
    "  acl upload req.hdr(upgrade) -m found",
    `  use_backend %[${route("protocol")}]-upload if upload !{ ${route("protocol")} -m str h2c }`,
    `  use_backend %[${route("protocol")}]`,
    ...Object.entries(BACKENDS).flatMap(([name, { server, rules: own }]) => [
      `backend ${name}`,
      ...own,
      ...serverLines(server),
    ]),
  ];
}

/**
 * The `server` lines for tasks, one for each of `SOURCES`. HAProxy does not know when a task stops being
 * ready, and would keep using its open connections. So requests move to the next line every second, and
 * idle connections close quickly: a connection is reused for at most a second. Such a task thus soon gets
 * no more requests, and can exit without cutting one off.
 */
function serverLines(options: string): readonly string[] {
  const servers = SOURCES.flatMap((source, i) => [
    `  use-server s${i} if { date,mod(${SOURCES.length}) eq ${i} }`,
    // 0.0.0.0 stands for the address of `set-dst`.
    `  server s${i} 0.0.0.0:0 source ${source} pool-purge-delay 200ms ${options}`,
  ]);
  return [...KEEP_ALIVE, ...servers];
}
