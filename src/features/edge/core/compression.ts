/**
 * HAProxy's rules for the compression of responses. HAProxy compresses in a backend or not at all, and
 * decides before any rule sees the response. So compression uses both stages of haproxy.ts: the front
 * chooses a compressing backend by the request, and the back *exempts* the responses that must stay as
 * they are. Programs get `Accept-Encoding` unchanged, and what they encode themselves is passed on.
 */

/** Pages and what they load. HAProxy matches the beginning of a type. */
const PAGE_TYPES = [
  "text/html",
  "text/css",
  "text/javascript",
  "application/javascript",
  "application/x-javascript",
  "application/xhtml+xml",
  "application/wasm",
  "image/svg+xml",
].join(" ");
/** Never `text/event-stream`: events are too short to shrink one by one. */
const DATA_TYPES = [
  "text/plain",
  "text/csv",
  "text/markdown",
  "text/xml",
  "text/x-component",
  "application/json",
  "application/ld+json",
  "application/manifest+json",
  "application/vnd.api+json",
  "application/xml",
  "application/atom+xml",
  "application/rss+xml",
].join(" ");
/** A smaller body needs one packet either way. */
const BYTES_MIN = 1_024;

/**
 * Before 3.0, HAProxy's gzip holds back the last bytes of each part of a stream. And a client with HTTP/2
 * can notice a cut response only by its `Content-Length`, which compression removes.
 */
function before30(line: string): readonly string[] {
  return [".if !version_atleast(3.0)", line, ".endif"];
}

/** The ACL `exact` means that a response needs no compression, or that its bytes must not change. */
const RESPONSE_ACLS = [
  `  acl exact res.hdr_val(content-length) lt ${BYTES_MIN}`,
  ...before30("  acl exact res.hdr_cnt(content-length) eq 0"),
  ...["content-encoding", "content-digest", "repr-digest", "content-md5"].map(
    name => `  acl exact res.hdr(${name}) -m found`,
  ),
  `  acl page res.hdr(content-type) -i -m beg ${PAGE_TYPES}`,
  `  acl data res.hdr(content-type) -i -m beg ${DATA_TYPES}`,
  `  acl strong res.hdr(etag) -m beg '"'`,
];
/**
 * The alternative conditions for the compression of a response. It weakens an ETag, which then fails each
 * `If-Match`. Clients of APIs send that header, so data with a strong ETag stays as it is.
 */
const SHRINKS = ["!exact page", "!exact data !strong"];

/** The back's exemption. HAProxy compresses no response that has an encoding, and this one means none. */
const UNENCODED = "Identity";
const ENCODING = "res.hdr(content-encoding)";

/**
 * The rules by which the back gives that exemption, and the front removes it. HAProxy may cut a response
 * that follows an `interim` one, such as `103 Early Hints`, and only its length shows that. No rule for HTTP
 * sees an interim response, so the backends for tasks note it in a rule for TCP.
 */
export const EXEMPTION = {
  interim: [
    "  tcp-response inspect-delay 10m",
    "  tcp-response content set-var(txn.interim) bool(1) if { status lt 200 }",
  ],
  given: [
    ...RESPONSE_ACLS,
    "  acl exact var(txn.interim) -m found",
    `  http-response add-header content-encoding ${UNENCODED} unless !page !data || ` +
      `{ ${ENCODING} -m found } || ${SHRINKS.join(" || ")}`,
  ],
  removed: `  http-after-response del-header content-encoding if { ${ENCODING} -m str ${UNENCODED} }`,
} as const;

const PATH_TABLE = "paths";
/** A part of a path with a digit is taken for an id, so `/orders/17` and `/orders/18` count as one path. */
const PATH_KEY = "base,regsub(/[^/0-9]*[0-9][^/]*,/,g),crc32";
/**
 * Lets a busy path skip the back if none of its responses needs compression, because the second pass would
 * slow down small responses. The table counts a path's successes (`gpc1`) and the responses that need
 * compression (`gpc0`), until a second passes without a request. A wrong guess is harmless: the responses
 * that are under way stay uncompressed, and the next ones pass the back again.
 */
export const PATH_SECTION = [
  `backend ${PATH_TABLE}`,
  "  stick-table type integer size 10k expire 1s store gpc0,gpc1",
] as const;
const BUSY_AFTER = 20;

/** The condition under which the front passes a request to a compressing backend. */
export const NEEDS_GZIP = "gzip !{ var(txn.small) -m found }";

/**
 * The front's rules. `isOff` is the condition that compression is turned off, and `hasAllowList` that the
 * request's route has an allow-list.
 *
 * The size of a compressed response can give away a secret in it to a page that makes the browser send
 * many requests (BREACH). So a request with `credentials`, which a browser adds by itself, gets compression
 * only if it is the site's or the user's `own`.
 */
export function compressionRules(isOff: string, hasAllowList: string): readonly string[] {
  const wanted = `{ req.hdr(accept-encoding) -m beg gzip } !verbatim !${isOff}`;
  const isBusy = `{ sc1_get_gpc1 ge ${BUSY_AFTER} }`;
  const shrinks = SHRINKS.map(condition => `gzip ${condition}`).join(" || ");
  return [
    "  acl verbatim method HEAD",
    ...["range", "upgrade"].map(name => `  acl verbatim req.hdr(${name}) -m found`),
    "  acl verbatim req.hdr(accept) -m beg text/event-stream",
    ...before30("  acl verbatim fc_http_major eq 2"),
    ...["cookie", "authorization"].map(name => `  acl credentials req.fhdr(${name}) -m found`),
    "  acl own req.hdr(sec-fetch-site) -m str same-origin none",
    `  http-request set-var(txn.gzip) bool(1) if ${wanted}`,
    "  acl gzip var(txn.gzip) -m found",
    `  http-request unset-var(txn.gzip) if gzip !own credentials || gzip !own ${hasAllowList}`,
    `  http-request track-sc1 ${PATH_KEY} table ${PATH_TABLE} if gzip METH_GET`,
    `  http-request set-var(txn.small) bool(1) if gzip ${isBusy} { sc1_get_gpc0 eq 0 }`,
    ...RESPONSE_ACLS,
    "  http-response sc-inc-gpc1(1) if gzip { status 200 }",
    `  http-response sc-inc-gpc0(1) if ${shrinks}`,
    EXEMPTION.removed,
  ];
}

/** Makes a backend compress. */
export const GZIP_LINES = [
  "  compression algo gzip",
  `  compression type ${PAGE_TYPES} ${DATA_TYPES}`,
  // Otherwise the kernel holds each part of a compressed stream for 200 ms.
  "  option http-no-delay",
  // A range counts the program's bytes, so a client could not resume a compressed download with it.
  "  http-response del-header accept-ranges if { res.comp }",
] as const;
