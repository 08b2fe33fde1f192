import { LOG_LINES, LOG_SECTION, OWN_ANSWER } from "./request-log.ts";

/**
 * Writes the configuration of HAProxy (2.4 and newer). It names no site and no task: maps lead from a
 * name to a service's port, and the kernel's rules from there to a task that is ready.
 *
 * A request passes HAProxy twice. The front speaks with visitors and logs; the back speaks with tasks.
 * docs/adr/0012-haproxy-for-host-names.md has the reasons.
 */

export interface ProxyHost {
  /** The folder of the files. */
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
/** From `NAME/PATH/` to `ADDRESS/PORT/PROTOCOL`. */
export const ROUTES_MAP = "routes.map";
/** The names that have a certificate. */
export const SECURE_MAP = "secure.map";
const BACK_SOCKET = "back";

/**
 * Older versions serve the names without these. Without the first, a reload closes idle connections of
 * visitors.
 */
export const OPTIONAL_KEYWORDS: readonly string[] = [
  "close-spread-time",
  "srvtcpka-idle",
  "srvtcpka-intvl",
  "srvtcpka-cnt",
];

/** HAProxy reserves memory for each possible connection at its start. */
const VISITORS_MAX = 50_000;
/** A visitor's socket, both ends of the connection to the back, the task's, and a share of port 80. */
const FILES_PER_VISITOR = 5;
const OTHER_FILES = 200;

/** The requested name as in the maps: without port, in lower case, without a dot at the end. */
const HOST = "req.hdr(host),field(1,:),lower,regsub([.]$,)";

/** Many programs read X_Forwarded_For like X-Forwarded-For. */
const FORWARDING_HEADERS = "^(forwarded|x[^a-z0-9]forwarded[^a-z0-9].*|x[^a-z0-9]real[^a-z0-9]ip)$";

/**
 * Linux gives a source address 28,232 ports for connections to one port. Each further address allows
 * as many again.
 */
const SOURCES = ["127.83.87.11", "127.83.87.12", "127.83.87.13", "127.83.87.14"];

const TLS = "ssl verify none sni req.hdr(host),field(1,:)";
/**
 * Keep-alive probes notice a dead host only while all data is acknowledged; `tcp-ut` does so otherwise.
 * It also closes a connection whose program reads nothing for that long, so uploads get more time.
 */
const [SHORT, LONG] = ["tcp-ut 5s", "tcp-ut 60s"];
/** A body of this size fits into the task's socket, whether its program reads or not. */
const SMALL_BODY_BYTES = 16_384;

const REUSE = "  http-reuse always";

/** By the label `swarmd.host.protocol`. */
const BACKENDS = {
  http: { server: SHORT, rules: [REUSE] },
  "http-upload": { server: LONG, rules: [REUSE] },
  https: { server: `${SHORT} ${TLS}`, rules: [REUSE] },
  "https-upload": { server: `${LONG} ${TLS}`, rules: [REUSE] },
  h2c: {
    server: `${SHORT} proto h2`,
    rules: [
      // An HTTP/2 connection stays with its task as long as one of its requests goes on.
      "  http-reuse never",
      // Gives the request its :authority.
      "  http-request set-uri https://%[req.hdr(host)]%[pathq]",
    ],
  },
} as const;

export function configText(
  host: ProxyHost,
  thumbprint: string,
  unknownKeywords: ReadonlySet<string>,
): string {
  const affordable = Math.floor((host.maxOpenFiles - OTHER_FILES) / FILES_PER_VISITOR);
  const visitors = Math.min(VISITORS_MAX, affordable);
  const plainVisitors = Math.floor(visitors / 2);
  return [
    ...commonLines(host.dir, 2 * visitors + plainVisitors),
    ...plainFront(host, thumbprint, plainVisitors),
    ...secureFront(host, thumbprint, visitors),
    ...back(host.dir, visitors),
  ]
    .filter(line => !unknownKeywords.has(line.trim().split(" ")[0] ?? ""))
    .map(line => `${line}\n`)
    .join("");
}

function commonLines(dir: string, maxConnections: number): readonly string[] {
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
    "  close-spread-time infinite",
    "  ssl-default-bind-options ssl-min-ver TLSv1.2",
    ...LOG_SECTION,
    "defaults",
    "  mode http",
    "  timeout client 60s",
    "  timeout http-request 10s",
    "  timeout http-keep-alive 60s",
    "  timeout connect 3s",
    "  timeout server 10m",
    "  timeout tunnel 1h",
    "  # Only connections are tried again, one second apart: requests wait for a task that is being",
    "  # replaced, and none that has reached a program is sent twice.",
    "  retries 15",
    "  retry-on conn-failure",
    "  # A visitor who gives up may send the request again, so one that still waits must not arrive.",
    "  option abortonclose",
  ];
}

/** What both ports do first. A CDN may send the authority's challenge to either. */
function entrance(
  { hasIpv6 }: ProxyHost,
  port: number,
  bindOptions: string,
  thumbprint: string,
): readonly string[] {
  return [
    `frontend port${port}`,
    `  bind 0.0.0.0:${port}${bindOptions}`,
    ...(hasIpv6 ? [`  bind [::]:${port} v6only${bindOptions}`] : []),
    ...LOG_LINES,
    "  http-request set-var(txn.path) path",
    `  http-request set-var(txn.host) ${HOST}`,
    "  acl challenge path -m reg ^/\\.well-known/acme-challenge/[A-Za-z0-9_-]+$",
    "  http-request return status 200 content-type text/plain " +
      `lf-string "%[path,field(4,/)].${thumbprint}" if challenge`,
  ];
}

function plainFront(
  host: ProxyHost,
  thumbprint: string,
  maxConnections: number,
): readonly string[] {
  return [
    ...entrance(host, 80, "", thumbprint),
    `  maxconn ${maxConnections}`,
    // The redirect repeats the request's name, so it must be a known one.
    `  acl secure var(txn.host),map_str(${host.dir}/${SECURE_MAP}) -m found`,
    "  http-request redirect code 308 location https://%[var(txn.host)]%[pathq] if secure",
    plainAnswer(503, "there is no certificate for this name yet"),
  ];
}

function secureFront(
  host: ProxyHost,
  thumbprint: string,
  maxConnections: number,
): readonly string[] {
  const tls = ` ssl crt-list ${host.dir}/${CERTIFICATE_LIST} strict-sni alpn h2,http/1.1`;
  return [
    ...entrance(host, 443, tls, thumbprint),
    `  maxconn ${maxConnections}`,
    `  http-request del-header ${FORWARDING_HEADERS} -m reg`,
    "  http-request add-header X-Forwarded-For %[src]",
    "  http-request add-header X-Real-IP %[src]",
    "  http-request add-header X-Forwarded-Proto https",
    "  http-request add-header X-Forwarded-Host %[req.hdr(host)]",
    // HTTP/1.1 cannot carry every answer of gRPC, such as one that has only trailers.
    "  use_backend grpc-to-back if { req.hdr(content-type) -m reg ^application/grpc($|[+;]) }",
    "  default_backend to-back",
    ...wayToBack("to-back", "  option http-server-close", ""),
    ...wayToBack("grpc-to-back", "  option http-keep-alive", " proto h2"),
  ];
}

function wayToBack(name: string, connectionMode: string, serverOptions: string): readonly string[] {
  return [
    `backend ${name}`,
    connectionMode,
    "  http-reuse never",
    // Longer than the back's time, so that the back says why there is no answer.
    "  timeout server 12m",
    ...OWN_ANSWER.noted,
    `  server back unix@/${BACK_SOCKET}${serverOptions}`,
  ];
}

function back(dir: string, maxConnections: number): readonly string[] {
  return [
    "frontend back",
    `  bind unix@${dir}/${CHROOT}/${BACK_SOCKET} user haproxy mode 600`,
    `  maxconn ${maxConnections}`,
    // The front limits the visitor's time.
    "  timeout client 12m",
    ...OWN_ANSWER.marked,
    "  http-request set-var(txn.path) path",
    `  http-request set-var(txn.to) ${HOST},concat(,txn.path,/),map_beg(${dir}/${ROUTES_MAP})`,
    `${plainAnswer(404, "no service has this name")} if !{ var(txn.to) -m found }`,
    "  http-request set-dst var(txn.to),field(1,/)",
    "  http-request set-dst-port var(txn.to),field(2,/)",
    `  acl upload req.hdr_val(content-length) gt ${SMALL_BODY_BYTES}`,
    "  acl upload req.hdr(transfer-encoding) -m found",
    "  acl upload req.hdr(upgrade) -m found",
    "  use_backend %[var(txn.to),field(3,/)]-upload if upload !{ var(txn.to) -m end /h2c }",
    "  use_backend %[var(txn.to),field(3,/)]",
    ...Object.entries(BACKENDS).flatMap(([name, { server, rules }]) => [
      `backend ${name}`,
      ...rules,
      "  option srvtcpka",
      "  srvtcpka-idle 3s",
      "  srvtcpka-intvl 1s",
      "  srvtcpka-cnt 3",
      ...serverLines(server),
    ]),
  ];
}

/**
 * A connection to a task is used again for at most a second: in each second, requests go by another of
 * the server lines, and idle connections are closed soon. So a task that is no longer ready gets no more
 * requests then, and its end closes no connection that a request needs.
 */
function serverLines(options: string): readonly string[] {
  return SOURCES.flatMap((source, i) => [
    `  use-server s${i} if { date,mod(${SOURCES.length}) eq ${i} }`,
    // 0.0.0.0 stands for the address of `set-dst`.
    `  server s${i} 0.0.0.0:0 source ${source} pool-purge-delay 200ms ${options}`,
  ]);
}

function plainAnswer(status: number, text: string): string {
  return `  http-request return status ${status} content-type text/plain string "${text}\\n"`;
}
