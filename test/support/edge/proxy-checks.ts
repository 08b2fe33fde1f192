import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { Agent, createServer as createSecureServer } from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import t from "tap";
import { ADMIN_SOCKET } from "../../../src/features/edge/core/haproxy.ts";
import { AdminSocket } from "../../../src/features/edge/host/admin-socket.ts";
import { ProxyProcess } from "../../../src/features/edge/host/proxy-process.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually, NO_TIMEOUT } from "../eventually.ts";
import { exactly } from "../exactly.ts";
import {
  answers,
  certificate,
  ProxyRig,
  refusals,
  routeTo,
  visit,
  visitWithHeaders,
} from "./proxy-rig.ts";

/** `test/integration/edge-proxy.test.ts` runs these tests in namespaces of their own. */

const [dir = ""] = process.argv.slice(2);
const PROGRAM = "/usr/sbin/haproxy";
const SHOP = "shop.example.com";
const RPC = "rpc.example.com";
const PEM = certificate("first");
t.setTimeout(NO_TIMEOUT);

const delivered: string[] = [];
const unfinished: Socket[] = [];
function program(name: string): RequestListener {
  return async (request, response) => {
    const { url = "", method, headers, socket } = request;
    delivered.push(`${method} ${url}`);
    if (url.startsWith("/close")) return socket.destroy();
    if (url.startsWith("/reset")) return socket.resetAndDestroy();
    if (url === "/cut") return response.write("row", () => socket.destroy());
    if (url === "/cut-later") return response.write("row", () => unfinished.push(socket));
    if (url === "/cookies") response.setHeader("Set-Cookie", "x".repeat(20_000));
    // Longer than a connection may be stuck after a small request.
    if (url === "/busy") await new Promise<void>(done => realClock.setTimer("busy", 8_000, done));
    return response.end(`${name} ${(await text(request)).length} ${JSON.stringify(headers)}`);
  };
}

const shop = await routeTo(createServer(program("shop")), 1);
const blog = await routeTo(createServer(program("blog")), 2);
const rig = new ProxyRig(dir);
const pids = () => rig.processes().map(({ pid }) => pid);
rig.setAccount("thumb");
rig.set(SHOP, PEM, shop);
await answers(`https://${SHOP}/`, "shop");
/** Gives a site HTTP/2 with any version of HAProxy. */
const grpcRoute = { ...blog, path: "/grpc", protocol: "h2c" } as const;

/** The protocol that a browser would get. */
async function protocolOf(servername: string): Promise<unknown> {
  const options = { servername, rejectUnauthorized: false, ALPNProtocols: ["h2", "http/1.1"] };
  const socket = connectTls(443, "127.0.0.1", options);
  await once(socket, "secureConnect");
  socket.destroy();
  return socket.alpnProtocol;
}

await eventually(() => pids().length === 2, { what: "a master and its worker run" });
const firstPids = pids();

t.test("programs get the visitor's headers, but not forged addresses", async t => {
  const forged = [
    "X-Forwarded-For",
    "X_Forwarded_For",
    "x.forwarded.host",
    "X_Real_IP",
    "Forwarded",
  ];
  const headers = Object.fromEntries(forged.map(name => [name, "192.0.2.66"]));
  const own = { access_token: "a", "trace.id": "b" };
  const seen = await visit(`https://${SHOP}/cart?token=secret`, {
    headers: { ...headers, ...own },
  });
  t.match(JSON.parse(seen.text.slice("shop 0 ".length)), {
    ...own,
    host: SHOP,
    "x-forwarded-for": /^127.0.0.1$/,
    "x-real-ip": /^127.0.0.1$/,
    "x-forwarded-proto": "https",
  });
  t.notMatch(seen.text, "192.0.2.66");
  const lines = await rig.logged(SHOP, ({ path }) => path.startsWith("/cart"));
  t.match(lines, exactly([{ client: "127.0.0.1", method: "GET", path: /^\/cart$/, status: 200 }]));
});

t.test("a visitor's next connection resumes its TLS session", async t => {
  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    const options = { servername: SHOP, rejectUnauthorized: false, maxVersion };
    const first = connectTls(443, "127.0.0.1", options);
    const [session] = await once(first, "session");
    const second = connectTls(443, "127.0.0.1", { ...options, session });
    await once(second, "secureConnect");
    t.ok(second.isSessionReused(), maxVersion);
    for (const socket of [first, second]) socket.destroy();
  }
});

t.test("challenges are answered at both ports, and HTTP leads to HTTPS", async t => {
  for (const scheme of ["http", "https"]) {
    const seen = await visit(`${scheme}://${SHOP}/.well-known/acme-challenge/abc`);
    t.strictSame(seen, { status: 200, text: "abc.thumb" });
  }
  const seen = await visit(`http://${SHOP}/a?b`, { headers: { Host: `${SHOP}:80` } });
  t.strictSame(seen, { status: 308, text: `https://${SHOP}/a?b` });
  t.match(
    await rig.logged(SHOP, ({ path }) => path === "/a"),
    exactly([{ status: 308, problem: /^$/ }]),
  );
});

t.test("a request whose program fails is delivered once, answered and logged", async t => {
  rig.set(RPC, PEM, shop, grpcRoute);
  await answers(`https://${RPC}/`, "shop");
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const session = connectHttp2("https://127.0.0.1", {
    servername: RPC,
    rejectUnauthorized: false,
  });
  t.teardown(() => [agent.destroy(), session.destroy(), rig.remove(RPC)]);
  const clients = {
    "h1-body": async (method: string, path: string) => {
      const options = { method, agent, headers: { "Content-Length": 4 } };
      return (await visit(`https://${RPC}${path}`, options, "body")).status;
    },
    "h2-late-end": async (method: string, path: string) => {
      const headers = { ":method": method, ":path": path, ":authority": RPC, "content-length": 4 };
      const stream = session.request(headers, { endStream: false }).resume();
      stream.write("body", () => session.ping(() => stream.end()));
      return (await once(stream, "response"))[0][":status"];
    },
    h1: async (method: string, path: string) =>
      (await visit(`https://${RPC}${path}`, { method, agent })).status,
    h2: async (method: string, path: string) => {
      const stream = session.request({ ":method": method, ":path": path, ":authority": RPC });
      return (await once(stream.end().resume(), "response"))[0][":status"];
    },
  };
  for (const [name, ask] of Object.entries(clients)) {
    for (const method of ["GET", "POST"]) {
      for (const path of [`/close/${name}/${method}`, `/reset/${name}/${method}`]) {
        // So both connections are used again, to the proxy and to the program.
        await ask(method, "/");
        t.equal(await ask(method, path), 502, path);
        t.equal(delivered.filter(line => line.endsWith(path)).length, 1);
        const lines = await rig.logged(RPC, line => line.path === path);
        t.match(lines, { length: 1, 0: { status: 502, problem: /without a response/ } });
      }
    }
  }
});

const isOld = /version 2\./.test(execFileSync(PROGRAM, ["-v"], { encoding: "utf8" }));

const usualProtocol = isOld ? "http/1.1" : "h2";

t.test("a HAProxy that hides a cut response offers HTTP/2 only for gRPC", async t => {
  rig.set("new.example.com", PEM, shop, grpcRoute);
  t.teardown(() => rig.remove("new.example.com"));
  await answers("https://new.example.com/", "shop");
  t.equal(await protocolOf("new.example.com"), "h2");
  t.equal(await protocolOf(SHOP), usualProtocol);
  t.equal(rig.proxy.lacksHttp2, isOld);
  for (const method of ["GET", "POST"]) {
    t.match(await visit(`https://${SHOP}/cut`, { method }), { status: 0, text: /aborted/ });
  }
});

const skip = isOld && "HAProxy 2 has this bug, and so offers no HTTP/2";
t.test("a response that its program cuts off is an error with HTTP/2", { skip }, async t => {
  const session = connectHttp2("https://127.0.0.1", {
    servername: SHOP,
    rejectUnauthorized: false,
  });
  t.teardown(() => session.destroy());
  for (const method of ["GET", "POST"]) {
    for (const path of ["/cut", "/cut-later"]) {
      const stream = session.request({ ":method": method, ":path": path, ":authority": SHOP });
      stream.end().on("data", () => unfinished.pop()?.destroy());
      await Promise.allSettled([once(stream, "close")]);
      t.ok(stream.rstCode > 0, `${method} ${path}`);
    }
  }
});

t.test("a small body shares a connection to the back, and a large one does not", async t => {
  const admin = new AdminSocket(join(rig.dir, ADMIN_SOCKET), realClock);
  const unshared = async () =>
    Number(/^to-back,BACKEND,(?:\d*,){5}(\d+)/m.exec(await admin.ask("show stat"))?.[1]);
  const before = await unshared();
  for (const bytes of [1_000, 5_000]) {
    const seen = await visit(`https://${SHOP}/`, { method: "POST" }, "x".repeat(bytes));
    t.match(seen.text, `shop ${bytes} `);
  }
  const isOld = /^Version: 2\.[45]\./m.test(await admin.ask("show info"));
  t.equal((await unshared()) - before, isOld ? 2 : 1);
});

t.test("a request waits for a program that does not listen yet", async t => {
  const late = { ...shop, path: "/late", address: "127.128.0.6" };
  rig.set(SHOP, PEM, shop, late, { ...blog, path: "/listed" });
  await answers(`https://${SHOP}/listed`, "blog");
  const before = refusals();
  const paths = ["/late/read", "/late/write"];
  const [read, write] = ["GET", "POST"].map((method, i) =>
    visit(`https://${SHOP}${paths[i]}`, { method }),
  );
  await eventually(() => refusals() >= before + 4, { what: "connections are refused" });
  await routeTo(createServer(program("late")), 6);
  t.match(await Promise.all([read, write]), exactly([{ text: /^late/ }, { text: /^late/ }]));
  t.strictSame(delivered.filter(line => line.includes("/late/")).sort(), [
    "GET /late/read",
    "POST /late/write",
  ]);
});

t.test("what the proxy refuses is logged with the reason", async t => {
  const { status, headers } = await visitWithHeaders(`https://${SHOP}/cookies`);
  t.strictSame([status, headers["x-swarmd-own"]], [502, undefined]);
  t.match(
    await rig.logged(SHOP, ({ path }) => path === "/cookies"),
    exactly([{ problem: /above 15 KB/ }]),
  );
  await visit(`https://${SHOP}/`, { headers: { Cookie: "x".repeat(20_000) } });
  t.match(await rig.logged(SHOP, ({ problem }) => /^the request/.test(problem)), { length: 1 });
});

t.test("a request ends when its visitor leaves", async t => {
  const silent = createServer();
  const route = { ...(await routeTo(silent, 5)), path: "/poll" };
  const unready = { ...route, path: "/unready", port: 61_002 };
  rig.set(SHOP, PEM, shop, route, unready, { ...blog, path: "/blog" });
  await answers(`https://${SHOP}/blog`, "blog");
  const visitor = new AbortController();
  const { signal } = visitor;
  const waiting = visit(`https://${SHOP}/unready`, { method: "POST", signal });
  const polling = visit(`https://${SHOP}/poll`, { signal });
  const [{ socket }] = await once(silent, "request");
  await eventually(
    async () => (await rig.proxy.totalTraffic()).some(({ site }) => site === `${SHOP}/unready`),
    { what: "the other request has arrived too" },
  );
  visitor.abort();
  await Promise.all([waiting, polling]);
  await eventually(() => socket.destroyed, { what: "the program's connection is closed" });
  for (const path of ["/poll", "/unready"]) {
    t.match(
      await rig.logged(SHOP, line => line.path === path),
      exactly([{ problem: "the client disconnected" }]),
    );
  }
});

t.test("an upload waits for a busy program", async t => {
  const seen = await visit(`https://${SHOP}/busy`, { method: "PUT" }, "x".repeat(20_000_000));
  t.match(seen.text, /^shop 20000000 /);
});

t.test("programs may speak HTTPS and gRPC", async t => {
  const secure = await routeTo(
    createSecureServer({ cert: PEM, key: PEM }, program("tls")),
    3,
    "https",
  );
  const server = new grpc.Server();
  const same = (bytes: Buffer) => bytes;
  const echo: grpc.handleBidiStreamingCall<Buffer, Buffer> = call => {
    call.on("data", bytes => call.write(bytes));
    call.on("end", () => call.end(call.metadata));
  };
  server.register("/s/echo", echo as grpc.UntypedHandleCall, same, same, "bidi");
  const insecure = grpc.ServerCredentials.createInsecure();
  await new Promise(done => server.bindAsync("127.128.0.4:61000", insecure, done));
  const h2c = { path: "/s", address: "127.128.0.4", port: 61_000, protocol: "h2c" } as const;
  rig.set("api.example.com", PEM, secure, h2c);
  await answers("https://api.example.com/", "tls");

  const credentials = grpc.credentials.createSsl(null, null, null, { rejectUnauthorized: false });
  const names = {
    "grpc.ssl_target_name_override": "api.example.com",
    "grpc.default_authority": "api.example.com",
  };
  const client = new grpc.Client("127.0.0.1:443", credentials, names);
  t.teardown(() => [client.close(), server.forceShutdown()]);
  const metadata = new grpc.Metadata();
  metadata.set("user_id", "7");
  const call = client.makeBidiStreamRequest("/s/echo", same, same, metadata);
  for (const word of ["one", "two"]) {
    call.write(Buffer.from(word));
    t.equal(String(await once(call, "data")), word, "each message is passed on at once");
  }
  const [status] = await once(call.end(), "status");
  t.strictSame([status.code, status.metadata.get("user_id")], [grpc.status.OK, ["7"]]);
  const error = await new Promise(done =>
    client.makeUnaryRequest("/s/no", same, same, Buffer.of(), done),
  );
  t.match(error, { code: grpc.status.UNIMPLEMENTED }, "an answer that has only trailers");
});

async function subjectAt(servername: string): Promise<string> {
  const socket = connectTls({
    host: "127.0.0.1",
    port: 443,
    servername,
    rejectUnauthorized: false,
  });
  const subject = () => String(socket.getPeerCertificate().subject.CN);
  return once(socket, "secureConnect")
    .then(subject, () => "")
    .finally(() => socket.destroy());
}

t.test("names and certificates change without a reload", async t => {
  const names = Array.from({ length: 300 }, (_, i) => `site${i}.example.com`);
  for (const name of names) rig.set(name, PEM, blog, { ...shop, path: "/shop" });
  await answers(`http://${names.at(-1)}/`, 308);
  t.match((await visit(`https://${names.at(-1)}/shop/a`)).text, /^shop/);
  t.match((await visit(`https://${names.at(-1)}/shopping`)).text, /^blog/);
  // As a file from Windows with notes, one of which would be a command.
  const noted = certificate("second").replace("-----\n-", "-----\n\ndisable frontend port443\n-");
  rig.set(SHOP, noted.replaceAll("\n", "\r\n"), shop);
  await eventually(async () => (await subjectAt(SHOP)) === "second", { what: "the renewal" });
  for (const name of names) rig.remove(name);
  const files = () => readdirSync(rig.dir).filter(name => name.endsWith(".pem"));
  await eventually(() => files().length === 2, { what: "their keys are deleted" });
  t.equal(await subjectAt("site0.example.com"), "");
  t.strictSame(pids(), firstPids);
});

t.test("a full folder is named, and holds up no change", async t => {
  // This file is written last. Until then, the removal of the names above still frees space.
  const secure = () => readFileSync(join(rig.dir, "secure.map"), "utf8");
  await eventually(() => secure().includes(SHOP) && !secure().includes("site"), {
    what: "the maps have shrunk",
  });
  const filler = join(rig.dir, "filler");
  t.throws(() => writeFileSync(filler, Buffer.alloc(8_000_000)), { code: "ENOSPC" });
  rig.set("full.example.com", PEM, blog);
  await answers("https://full.example.com/", "blog");
  await eventually(() => rig.proxy.problem === `no space is left in ${rig.dir}`, {
    what: "the reason",
  });
  rmSync(filler);
  await eventually(() => rig.proxy.problem === "", { what: "the files are written" });
  t.equal(readFileSync(join(rig.dir, "full.example.com.pem"), "utf8"), PEM);
});

t.test("a connection that an old process keeps has the present routes", async t => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  const ask = async () => (await visit("https://full.example.com/", { agent })).text;
  t.match(await ask(), /^blog/);
  rig.setAccount("next");
  await answers(`http://${SHOP}/.well-known/acme-challenge/abc`, "abc.next");
  rig.set("full.example.com", PEM, shop);
  await answers("https://full.example.com/", "shop");
  t.match(await ask(), /^shop/);
});

t.test("a burst of reloads leaves one proxy", async t => {
  for (let i = 0; i < 10; i += 1) {
    rig.setAccount(`burst${i}`);
    await answers(`http://${SHOP}/.well-known/acme-challenge/abc`, `abc.burst${i}`);
  }
  await eventually(() => pids().length === 2, { what: "the old workers have ended" });
  t.equal(pids()[0], firstPids[0]);
});

t.test("a reload keeps the master if the worker that has answered ends just then", async t => {
  const { check } = ProxyProcess.prototype;
  const { workerPid } = AdminSocket.prototype;
  const ended: number[] = [];
  // The check is the last step before a reload.
  t.capture(ProxyProcess.prototype, "check", async function (this: ProxyProcess) {
    await check.call(this);
    ended.push(...firstPids.slice(1));
  });
  t.capture(AdminSocket.prototype, "workerPid", async function (this: AdminSocket) {
    return ended.pop() ?? workerPid.call(this);
  });
  rig.setAccount("late");
  await answers(`http://${SHOP}/.well-known/acme-challenge/abc`, "abc.late");
  await eventually(() => pids().length === 2, { what: "the old worker has ended" });
  t.equal(pids()[0], firstPids[0]);
});

t.test("a reload spares the worker of a master that has no command line just then", async t => {
  const file = `/proc/${firstPids[0]}/cmdline`;
  execFileSync("mount", ["--bind", "/dev/null", file]);
  t.teardown(() => execFileSync("umount", [file]));
  const signals = t.capture(process, "kill", process.kill);
  rig.setAccount("blank");
  await answers(`http://${SHOP}/.well-known/acme-challenge/abc`, "abc.blank");
  t.strictSame(new Set(signals.args().map(String)), new Set([`${firstPids[0]},SIGUSR2`]));
});

t.test("a refused or very long certificate concerns only its own name", async t => {
  rig.failure = "the machine was busy";
  rig.set("weak.example.com", certificate("weak", ["rsa:512"]), shop);
  const chain = PEM.slice(0, PEM.indexOf("-----BEGIN PRIVATE")).repeat(40);
  rig.set("long.example.com", chain + PEM, shop, { ...shop, path: "/closed", port: 61_001 });
  await answers("https://long.example.com/", "shop");
  const faults = () => rig.proxy.siteFaults;
  await eventually(() => "weak.example.com" in faults(), { what: "the faults are found" });
  t.match(faults(), { "weak.example.com": "certificate", "long.example.com/closed": "port" });
  await eventually(() => pids().length === 2, { what: "the old worker has ended" });
  const before = pids();
  rig.set("late.example.com", PEM, blog);
  await answers("https://late.example.com/", "blog");
  t.strictSame(pids(), before, "later changes need no reload");
});

t.test("a site gets HTTP/2 with its first gRPC service, and loses it with the last", async t => {
  const untilProtocol = (protocol: string) =>
    eventually(async () => (await protocolOf(SHOP)) === protocol, { what: protocol });
  rig.set(SHOP, PEM, shop, grpcRoute);
  await t.resolves(untilProtocol("h2"));
  rig.set(SHOP, PEM, shop);
  await t.resolves(untilProtocol(usualProtocol));
});

t.test("the proxy returns after a kill, follows its package, and leaves no key", async t => {
  for (const which of [0, -1]) {
    const before = pids();
    process.kill(before.at(which) ?? Number.NaN, "SIGKILL");
    await eventually(() => !pids().some(pid => before.includes(pid)), { what: "it has ended" });
    await answers("https://late.example.com/", "blog");
  }
  copyFileSync(PROGRAM, join(dir, "haproxy"));
  execFileSync("mount", ["--bind", join(dir, "haproxy"), PROGRAM]);
  const programs = () => rig.processes().map(({ program: inode }) => inode);
  const { ino } = statSync(PROGRAM);
  await eventually(() => programs().join() === [ino, ino].join(), { what: "the new program runs" });
  t.match([rig.proxy.problem, (await visit(`https://${SHOP}/`)).status], [/^$/, 200]);
  await rig.proxy.clear();
  await eventually(() => pids().length === 0, { what: "the proxy has ended" });
  await rig.end();
  t.strictSame(readdirSync(rig.dir), []);
});
