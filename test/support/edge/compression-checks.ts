import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  createServer,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type ServerResponse,
} from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { Agent, type RequestOptions, request } from "node:https";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { createGunzip, gunzipSync, gzipSync } from "node:zlib";
import t from "tap";
import { ADMIN_SOCKET } from "../../../src/features/edge/core/haproxy.ts";
import { AdminSocket } from "../../../src/features/edge/host/admin-socket.ts";
import { NO_FRONT } from "../../../src/model/state/edge.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually, NO_TIMEOUT } from "../eventually.ts";
import { exactly } from "../exactly.ts";
import { catalogPage } from "./catalog-page.ts";
import { answers, certificate, ProxyRig, routeTo } from "./proxy-rig.ts";

/** `test/integration/edge-proxy.test.ts` runs these tests in namespaces of their own. */

const [dir = ""] = process.argv.slice(2);
const SHOP = "shop.example.com";
const BROWSER = "gzip, deflate, br, zstd";
const PAGE = Buffer.from(catalogPage());
const isOld = /version 2\./.test(execFileSync("/usr/sbin/haproxy", ["-v"], { encoding: "utf8" }));
t.setTimeout(NO_TIMEOUT);

/** What the program answers, except below `/manual`, where the test writes the response. */
let answer: { headers?: OutgoingHttpHeaders; body?: Buffer; status?: number } = {};
const program = createServer(async (incoming, response) => {
  await buffer(incoming);
  if (incoming.url?.startsWith("/manual")) return void program.emit("manual", response);
  const { headers, body = PAGE, status = 200 } = answer;
  response.writeHead(status, {
    "content-type": "text/html; charset=utf-8",
    "content-length": body.length,
    "x-accepted": incoming.headers["accept-encoding"] ?? "",
    ...headers,
  });
  response.end(body);
});
const shop = await routeTo(program, 1);
const rig = new ProxyRig(dir);
rig.setAccount("thumb");
rig.set(
  SHOP,
  certificate(SHOP),
  shop,
  { ...shop, path: "/office", allow: ["127.0.0.0/8"] },
  // Gives the site HTTP/2 with any version of HAProxy.
  { ...shop, path: "/grpc", protocol: "h2c" },
);
await answers(`https://${SHOP}/`, 200);
const TLS = { servername: SHOP, rejectUnauthorized: false };
const agent = new Agent({ keepAlive: true, ...TLS });
t.teardown(() => agent.destroy());
t.teardown(() => rig.end());
t.beforeEach(() => {
  answer = {};
});

async function open(options: RequestOptions = {}, body = ""): Promise<IncomingMessage> {
  const headers = { host: SHOP, "accept-encoding": BROWSER, ...options.headers };
  const sent = request({ host: "127.0.0.1", agent, ...options, headers }).end(body);
  return (await once(sent, "response"))[0];
}

async function get(options: RequestOptions = {}, body = "") {
  const response = await open(options, body);
  return { headers: response.headers, bytes: await buffer(response) };
}

async function encodingOf(options: RequestOptions = {}): Promise<string | undefined> {
  return (await get(options)).headers["content-encoding"];
}

/** The program's response to the next request below `/manual`. */
async function manual(): Promise<ServerResponse> {
  return (await once(program, "manual"))[0];
}

t.test("a page shrinks to a third, on each way through the proxy", async t => {
  answer = { headers: { etag: '"v1"', "accept-ranges": "bytes", vary: "Cookie" } };
  for (const body of ["", "small", "x".repeat(50_000)]) {
    const { headers, bytes } = await get({ method: body === "" ? "GET" : "POST" }, body);
    t.ok(bytes.length <= PAGE.length / 3, `${bytes.length} of ${PAGE.length} bytes`);
    t.ok(gunzipSync(bytes).equals(PAGE));
    t.hasStrict(headers, { "content-encoding": "gzip", etag: 'W/"v1"', "x-accepted": BROWSER });
    t.match(headers.vary, /^Cookie, ?Accept-Encoding$/);
    t.equal(headers["accept-ranges"], undefined);
  }
});

t.test("responses that must not change arrive as the program has sent them", async t => {
  const json = { "content-type": "application/json" };
  const cases = {
    small: { body: Buffer.from("hello") },
    image: { headers: { "content-type": "image/png" } },
    encoded: { headers: { "content-encoding": "gzip" }, body: gzipSync(PAGE) },
    "no-transform": { headers: { "cache-control": "no-transform" } },
    digest: { headers: { "content-digest": "sha-256=:AAAA:" } },
    "data with a strong ETag": { headers: { ...json, etag: '"v1"', "accept-ranges": "bytes" } },
    part: { status: 206, headers: { "content-range": `bytes 0-${PAGE.length - 1}/999999` } },
  } satisfies Record<string, typeof answer>;
  for (const [name, sent] of Object.entries<typeof answer>(cases)) {
    answer = sent;
    const { body = PAGE } = sent;
    for (const options of [{}, { method: "POST" }, { headers: { "accept-encoding": "" } }]) {
      const { headers, bytes } = await get(options);
      t.hasStrict(headers, { "content-length": `${body.length}`, ...sent.headers }, name);
      t.equal(headers["content-encoding"], sent.headers?.["content-encoding"]);
      t.ok(bytes.equals(body));
    }
  }
  answer = { headers: { ...json, etag: 'W/"v1"' } };
  t.equal(await encodingOf(), "gzip", "other data is compressed");
});

t.test("requests that rule out compression get none", async t => {
  for (const headers of [{ "accept-encoding": "br, gzip;q=0" }, { range: "bytes=5-" }])
    t.equal(await encodingOf({ headers }), undefined);
  const { headers } = await get({ method: "HEAD" });
  t.strictSame(
    [headers["content-length"], headers["content-encoding"]],
    [`${PAGE.length}`, undefined],
  );
  answer = { body: PAGE.subarray(0, 2_000) };
  const upload = { method: "POST", headers: { expect: "100-continue" } };
  t.hasStrict((await get(upload, "file")).headers, { "content-length": "2000" });
});

t.test("credentials get compression only in the site's or the user's own requests", async t => {
  const visitors = {
    cookie: { headers: { cookie: "session=1" } },
    password: { headers: { authorization: "Basic YTpi" } },
    address: { path: "/office" },
    anonymous: {},
  };
  for (const [name, options] of Object.entries<RequestOptions>(visitors)) {
    for (const site of ["same-origin", "none", "same-site", "cross-site", null]) {
      const headers = { ...options.headers, ...(site && { "sec-fetch-site": site }) };
      const isSafe = name === "anonymous" || site === "same-origin" || site === "none";
      for (const method of ["GET", "POST"]) {
        const seen = (await get({ ...options, method, headers })).headers;
        t.strictSame(
          [seen["content-encoding"], seen["x-accepted"]],
          [isSafe ? "gzip" : undefined, BROWSER],
          `${method} with ${name} from ${site}`,
        );
      }
    }
  }
});

t.test("each part of a stream arrives whole before the next one is written", async t => {
  for (const type of ["text/html", "text/event-stream"]) {
    const [opening, response] = [open({ path: "/manual" }), await manual()];
    response.writeHead(200, { "content-type": type }).flushHeaders();
    const received = await opening;
    const isCompressed = received.headers["content-encoding"] === "gzip";
    t.equal(isCompressed, type === "text/html" && !isOld);
    let [sent, seen] = ["", ""];
    (isCompressed ? received.pipe(createGunzip()) : received).on("data", part => {
      seen += part;
    });
    for (const part of [catalogPage().slice(0, 40_000), "<script>show()</script>", "\n"]) {
      response.write(part);
      sent += part;
      await eventually(() => seen === sent, { what: `a part of ${type}` });
    }
    response.end();
    await once(received, "end");
  }
});

t.test("a response that its program cuts off is an error", async t => {
  const session = connectHttp2("https://127.0.0.1", TLS);
  t.teardown(() => session.destroy());
  const begin = async (length: object): Promise<ServerResponse> => {
    const response = await manual();
    response.writeHead(200, { "content-type": "text/html", ...length });
    response.write(PAGE.subarray(0, 5_000));
    return response;
  };
  for (const method of ["GET", "POST"]) {
    for (const length of [{ "content-length": PAGE.length }, {}]) {
      const path = `/manual/${method}/${Object.keys(length)}`;
      const [received, response] = await Promise.all([open({ method, path }), begin(length)]);
      response.destroy();
      await t.rejects(buffer(received), /aborted/, path);
      t.match(
        await rig.logged(SHOP, line => line.path === path),
        exactly([{ problem: /during its/ }]),
      );
      // HAProxy 2 hides the cut of a stream from a client with HTTP/2, also without compression.
      if (isOld && !("content-length" in length)) continue;
      const headers = { ":method": method, ":path": path, ":authority": SHOP };
      const stream = session.request({ ...headers, "accept-encoding": BROWSER }).end();
      const [cut, [head]] = await Promise.all([begin(length), once(stream, "response")]);
      t.equal(head["content-encoding"], isOld ? undefined : "gzip");
      cut.destroy();
      await Promise.allSettled([once(stream.resume(), "close")]);
      t.ok(stream.rstCode > 0, `${path} with HTTP/2`);
    }
  }
});

t.test("a response after early hints keeps its length, which shows a cut", async t => {
  for (const method of ["GET", "POST"]) {
    const [opening, response] = [open({ method, path: "/manual" }), await manual()];
    response.writeEarlyHints({ link: "</shop.css>; rel=preload" });
    response.writeHead(200, { "content-type": "text/html", "content-length": PAGE.length });
    response.end(PAGE);
    const received = await opening;
    t.equal(received.headers["content-length"], `${PAGE.length}`);
    received.destroy();
  }
});

t.test("a request whose program fails gets 502, and is delivered once", async t => {
  let delivered = 0;
  const fail = (response: ServerResponse): void => {
    delivered += 1;
    response.destroy();
  };
  program.on("manual", fail);
  t.teardown(() => program.off("manual", fail));
  for (const method of ["GET", "POST"]) {
    // So the connections are used again.
    await get({ method });
    t.equal((await open({ method, path: "/manual" })).resume().statusCode, 502);
  }
  t.equal(delivered, 2);
});

t.test("a busy path skips the back, whatever its id, until it needs compression", async t => {
  const admin = new AdminSocket(join(rig.dir, ADMIN_SOCKET), realClock);
  const skipped = async () =>
    Number(/^to-task,BACKEND,(?:\d*,){5}(\d+)/m.exec(await admin.ask("show stat"))?.[1]);
  const before = await skipped();
  const busy = () => ({ path: `/busy/${randomUUID()}/total` });
  answer = { body: Buffer.from("hello") };
  await eventually(
    async () => {
      for (let i = 0; i < 30; i += 1) await get(busy());
      return (await skipped()) > before;
    },
    { what: "requests skip the back" },
  );
  answer = {};
  await get(busy());
  t.equal(await encodingOf(busy()), "gzip");
});

t.test("the setting turns compression off and on without a reload", async t => {
  const before = rig.processes();
  for (const noCompression of [true, false]) {
    rig.setAccount("thumb", { front: { ...NO_FRONT, noCompression } });
    const expected = noCompression ? undefined : "gzip";
    await eventually(async () => (await encodingOf()) === expected, { what: `${expected}` });
  }
  t.strictSame(rig.processes(), before);
});
