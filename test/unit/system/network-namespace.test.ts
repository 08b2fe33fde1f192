import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, readlinkSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { resolve } from "node:path";
import koffi from "koffi";
import t, { type Test } from "tap";
import {
  bindUdp,
  connectTcp,
  homeNamespace,
  listenTcp,
  readHostRoutes,
} from "../../../src/system/sockets/network-namespace.ts";
import { eventually } from "../../support/eventually.ts";

const OWN = "/proc/self/ns/net";
const LOST = resolve(import.meta.dirname, "../../support/lost-namespace.ts");
const SYN_SENT = "02";
const signal = new AbortController().signal;
const skip = process.getuid?.() === 0 ? false : "needs root";

/** Returns the file of a new network namespace, in which only the loopback device is up. */
async function newNamespace(t: Test): Promise<string> {
  const script = "ip link set lo up && echo up && exec sleep infinity";
  const holder = spawn("unshare", ["--net", "sh", "-c", script]);
  t.teardown(() => holder.kill());
  await once(holder.stdout, "data");
  return `/proc/${holder.pid}/ns/net`;
}

t.test("sockets belong to the given namespace, and the process to its own", { skip }, async t => {
  const there = await newNamespace(t);
  const before = readlinkSync("/proc/thread-self/ns/net");
  const server = await listenTcp(there, { host: "127.0.0.1", port: 53 });
  const [first, second] = await Promise.all([
    bindUdp(there, { host: "127.0.0.1", port: 53 }),
    bindUdp(there, { host: "127.0.0.1", port: 54 }),
  ]);
  t.teardown(() => [server, first, second].map(socket => socket.close()));
  t.equal(readlinkSync("/proc/thread-self/ns/net"), before, "the thread is in its own namespace");
  server.on("connection", socket => socket.end("hello"));
  const endpoint = { host: "127.0.0.1", port: 53 };
  const client = await connectTcp(there, endpoint, signal);
  t.equal(String((await once(client, "data"))[0]), "hello");
  client.destroy();
  second.send("question", 53, "127.0.0.1");
  t.equal(String((await once(first, "message"))[0]), "question");
  const port = server.address() as AddressInfo;
  t.equal(port.port, 53, "the server listens on the requested port");
  await t.rejects(connectTcp(OWN, endpoint, signal), { code: "ECONNREFUSED" });
  await t.rejects(connectTcp(there, { host: "::1", port: 53 }, signal), { code: "ECONNREFUSED" });
});

t.test("a second socket takes over a port while the first is open", { skip }, async t => {
  const there = await newNamespace(t);
  const endpoint = { host: "127.0.0.1", port: 53 };
  const [old, next] = [await bindUdp(there, endpoint), await bindUdp(there, endpoint)];
  const listeners = [await listenTcp(there, endpoint), await listenTcp(there, endpoint)];
  t.teardown(() => [old, next, ...listeners].map(socket => socket.close()));
  old.send("question", endpoint.port, endpoint.host);
  t.equal(String((await once(next, "message"))[0]), "question");
});

t.test("the host's network stays known while the main thread is in another", { skip }, async t => {
  const there = await newNamespace(t);
  execFileSync("nsenter", [`--net=${there}`, "ip", "route", "add", "192.0.2.0/24", "dev", "lo"]);
  const [host, routes] = [readlinkSync(OWN), await readHostRoutes()];
  const setns = koffi.load(null).func("int setns(int, int)");
  const file = homeNamespace();
  t.equal(setns(openSync(there, "r"), 0), 0);
  try {
    t.equal(String(execFileSync("readlink", [file])).trim(), host);
    t.equal(await readHostRoutes(), routes);
  } finally {
    setns(openSync(file, "r"), 0);
  }
});

t.test("a socket that cannot be opened is an error with the reason", async t => {
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  t.teardown(() => taken.close());
  const endpoint = { host: "127.0.0.1", port: (taken.address() as AddressInfo).port };
  await t.rejects(listenTcp(OWN, endpoint), {
    code: "failed_precondition",
    message: `cannot listen on 127.0.0.1:${endpoint.port} in ${OWN}: EADDRINUSE: address already in use`,
  });
  await t.rejects(bindUdp("/run/netns/missing", endpoint), {
    code: "failed_precondition",
    message: /in \/run\/netns\/missing: ENOENT/,
  });
});

t.test("a process that cannot return to its namespace ends with a message", { skip }, async t => {
  const there = await newNamespace(t);
  const child = spawn(process.execPath, [LOST, there], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", chunk => {
      said += chunk;
    });
  }
  const [, endedBy] = await once(child, "close");
  t.match(said, /^swarmd ends: it cannot return to the host's network: EINVAL/);
  t.equal(endedBy, "SIGABRT");
});

/** Listens and accepts nothing, so that the second connection stays incomplete. */
const DEAF_SERVER = `
use Socket;
socket(my $s, PF_INET, SOCK_STREAM, 0) or die;
bind($s, pack_sockaddr_in(0, INADDR_LOOPBACK)) && listen($s, 0) or die;
syswrite(STDOUT, (unpack_sockaddr_in(getsockname($s)))[0]);
sleep;
`;

async function deafServer(t: Test): Promise<{ process: ChildProcess; port: number }> {
  const server = spawn("perl", ["-e", DEAF_SERVER]);
  const [port] = await once(server.stdout, "data");
  const first = await connectTcp(OWN, { host: "127.0.0.1", port: Number(port) }, signal);
  first.on("error", () => undefined);
  t.teardown(() => {
    server.kill();
    first.destroy();
  });
  return { process: server, port: Number(port) };
}

function isDialing(port: number): boolean {
  const target = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const rows = readFileSync("/proc/net/tcp", "latin1").split("\n");
  return rows.some(row => {
    const [, , remote = "", state] = row.trim().split(/\s+/);
    return remote.endsWith(target) && state === SYN_SENT;
  });
}

t.test("a connection does not count as made because its number belonged to another", async t => {
  const [lost, deaf] = [await deafServer(t), await deafServer(t)];
  const open = createServer(socket => socket.end()).listen(0, "127.0.0.1");
  await once(open, "listening");
  t.teardown(() => open.close());
  const host = "127.0.0.1";
  const first = connectTcp(OWN, { host, port: lost.port }, signal);
  await eventually(() => isDialing(lost.port), { what: "the first connection" });
  lost.process.kill();
  await t.rejects(first, { code: "ECONNREFUSED" });
  const stop = new AbortController();
  let made: Socket | null = null;
  const second = connectTcp(OWN, { host, port: deaf.port }, stop.signal).then(socket => {
    made = socket;
  });
  await eventually(() => isDialing(deaf.port), { what: "the second connection" });
  const { port } = open.address() as AddressInfo;
  (await connectTcp(OWN, { host, port }, signal)).destroy();
  t.equal(made, null, "the second connection is still incomplete");
  stop.abort();
  await t.rejects(second, { name: "AbortError" });
  await eventually(() => !isDialing(deaf.port), { what: "the end of the canceled connection" });
});
