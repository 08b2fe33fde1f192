import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { apiRig, controlRig } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { managerRig } from "../../support/manager-rig.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const MIB = 1024 * 1024;

/** A client that records all received data. */
function connect(socketPath: string) {
  const socket = net.connect(socketPath);
  const seen = { text: "", closed: false };
  socket.on("data", chunk => {
    seen.text += String(chunk);
  });
  socket
    .on("error", () => undefined)
    .on("close", () => {
      seen.closed = true;
    });
  return { socket, seen };
}

/**
 * An Engine without HTTP upgrades, as in old versions: it leaves HTTP without an answer, echoes its
 * input, sends `last` and closes.
 */
async function hijackingEngine(
  t: Test,
  last = Buffer.alloc(0),
): Promise<{ socketPath: string; heads: string[]; closed: string[] }> {
  const dir = mkdtempSync(join(tmpdir(), "hijacking-engine-"));
  const socketPath = join(dir, "docker.sock");
  const heads: string[] = [];
  const closed: string[] = [];
  const server = net.createServer({ allowHalfOpen: true }, socket => {
    socket.on("error", () => socket.destroy());
    socket.once("data", (start: Buffer) => {
      const [head = "", body = ""] = start.toString().split("\r\n\r\n");
      if (head.startsWith("GET")) {
        socket.end("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nOK");
        return;
      }
      heads.push(head);
      socket.write(`HTTP/1.1 200 OK\r\nContent-Type: ${RAW_STREAM}\r\n\r\n${body}`);
      socket.pipe(socket, { end: false });
      socket.on("end", () => socket.end(last)).on("close", () => closed.push(head));
    });
  });
  await new Promise<void>(resolve => server.listen(socketPath, resolve));
  t.teardown(() => {
    server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return { socketPath, heads, closed };
}

const RAW_STREAM = "application/vnd.docker.raw-stream";

t.test("a client can take over the connection without an Upgrade header", async t => {
  const engine = await hijackingEngine(t);
  const api = await apiRig(controlRig(), engine.socketPath);
  t.teardown(() => api.close());
  for (const path of ["/v1.12/containers/a/attach?stdin=1", "/exec/b/start"]) {
    const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
    const text: Promise<string> = new Promise(resolve => {
      let got = "";
      client.on("data", chunk => {
        got += String(chunk);
        if (got.endsWith("body")) client.write("typed");
        if (got.endsWith("typed")) client.end();
      });
      client.on("end", () => resolve(got));
    });
    client.write(`POST ${path} HTTP/1.1\r\nHost: d\r\nConnection: keep-alive\r\n`);
    await new Promise<void>(resolve => setImmediate(resolve));
    client.write("Content-Length: 4\r\n\r\nbody");
    t.equal(await text, `HTTP/1.1 200 OK\r\nContent-Type: ${RAW_STREAM}\r\n\r\nbodytyped`, path);
    const head = `POST ${path} HTTP/1.1\r\nHost: d\r\nContent-Length: 4\r\nConnection: close`;
    t.equal(engine.heads.at(-1), head, "after the upgrade no further request reaches the Engine");
  }
});

t.test("a client that ends its half after the last request gets the answer", async t => {
  const { api, engine } = await managerRig(t);
  engine.json("GET /images/json", []);
  const read = async (request: string): Promise<string> => {
    const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
    client.end(request);
    const text = (await client.toArray()).join("");
    client.destroy();
    return text.slice(0, text.indexOf("\r"));
  };
  const ok = "HTTP/1.1 200 OK";
  t.equal(await read("GET /nodes HTTP/1.0\r\n\r\n"), ok);
  t.equal(await read("GET /images/json HTTP/1.0\r\n\r\n"), ok, "also that of the Engine");
  t.equal(await read("GET /nodes HTTP/1.1\r\nHost: d\r\nConnection: close\r\n\r\n"), ok);
});

t.test("a slow reader that has closed its half gets the whole answer of the Engine", async t => {
  const last = randomBytes(MIB - MIB / 8);
  const engine = await hijackingEngine(t, last);
  const api = await apiRig(controlRig(), engine.socketPath);
  t.teardown(() => api.close());
  for (const upgrade of ["", "Connection: Upgrade\r\nUpgrade: tcp\r\n"]) {
    const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
    client.pause();
    client.end(`POST /exec/b/start HTTP/1.1\r\nHost: d\r\n${upgrade}\r\n`);
    await eventually(() => engine.closed.length > 0, { what: "the Engine to have closed" });
    engine.closed.length = 0;
    const chunks: Buffer[] = [];
    client.on("data", (chunk: Buffer) => chunks.push(chunk));
    client.resume();
    await new Promise<void>(resolve => client.on("end", resolve).on("close", () => resolve()));
    client.destroy();
    t.ok(Buffer.concat(chunks).subarray(-last.length).equals(last), upgrade);
  }
});

t.test("a client that begins with HTTP/2 reaches the Engine", async t => {
  const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  const engine = await hijackingEngine(t);
  const api = await apiRig(controlRig(), engine.socketPath);
  t.teardown(() => api.close());
  const { socket, seen } = connect(api.socketPath);
  socket.write(preface.slice(0, 5));
  await new Promise<void>(resolve => setImmediate(resolve));
  socket.write(preface.slice(5));
  await eventually(() => engine.heads.join() === "PRI * HTTP/2.0", { what: "the preface" });
  socket.write("frames");
  await eventually(() => seen.text.endsWith("frames"), { what: "the Engine's answer" });
  socket.destroy();
});

t.test("a client can take over a connection that it has used for other requests", async t => {
  const engine = await hijackingEngine(t);
  const api = await apiRig(controlRig(), engine.socketPath);
  t.teardown(() => api.close());
  const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
  let got = "";
  client.on("data", chunk => {
    got += String(chunk);
  });
  const until = (end: string) => eventually(() => got.endsWith(end), { what: end });
  client.write("GET /_ping HTTP/1.1\r\nHost: d\r\n\r\n");
  await until("OK");
  client.write("POST /v1.41/services/create HTTP/1.1\r\nHost: d\r\nContent-Length: 2\r\n\r\n{");
  client.write("[");
  await until("}\n");
  t.match(got, /HTTP\/1\.1 400 Bad Request/);
  client.write("POST /exec/b/start HTTP/1.1\r\nHost: d\r\nContent-Length: 4\r\n\r\nbody");
  await until("body");
  client.end("typed");
  await until("typed");
  t.equal(engine.heads.at(-1)?.split("\r\n")[0], "POST /exec/b/start HTTP/1.1");
});

t.test("a request inside of a body is not executed", async t => {
  const { api, engine } = await managerRig(t);
  const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
  let got = "";
  client.on("data", chunk => {
    got += String(chunk);
  });
  const inner = "POST /exec/b/start HTTP/1.1\r\nHost: d\r\n\r\n";
  for (const [length, what] of [
    [`Content-Length: ${inner.length}\r\n`, inner],
    ["Transfer-Encoding: chunked\r\n", `${inner.length.toString(16)}\r\n${inner}\r\n0\r\n\r\n`],
  ]) {
    got = "";
    client.write(`POST /v1.41/secrets/create HTTP/1.1\r\nHost: d\r\n${length}\r\n`);
    await new Promise<void>(resolve => setImmediate(resolve));
    client.write(what ?? "");
    await eventually(() => got.includes("Unexpected token 'P'"), { what: "the refusal" });
  }
  t.notMatch(engine.requests.join(), /exec/);
  got = "";
  const next = "GET /v1.41/nodes HTTP/1.1\r\nHost: d\r\n\r\n";
  client.write(`${next}POST /exec/b/start HTTP/1.1\r\nHost: d\r\nContent-Length: 0\r\n\r\n`);
  await eventually(() => got.includes("page not found"), { what: "both answers" });
  t.match(got, /^HTTP\/1\.1 200 OK/);
  client.destroy();
});

t.test("each request of a connection is checked, also if they arrive together", async t => {
  const engine = await hijackingEngine(t);
  const clock = new VirtualClock();
  const api = await apiRig(controlRig(), engine.socketPath, clock);
  t.teardown(() => api.close());
  const create = "POST /v1.41/secrets/create HTTP/1.1\r\nHost: d\r\n";
  const chunked = `${create}Transfer-Encoding: chunked\r\n\r\n1;x=y\r\n{\r\n0\r\nTrailer: x\r\n\r\n`;
  const plain = `${create}Content-Length: 1\r\n\r\n{`;
  const exec = "POST /exec/b/start HTTP/1.1\r\nHost: d\r\nContent-Length: 4\r\n\r\nbody";
  const open = () => connect(api.socketPath);
  const answers = (text: string) => text.split("HTTP/1.1 ").map(part => part.slice(0, 3));

  for (const size of [1, 7, 10_000]) {
    const { socket, seen } = open();
    const all = Buffer.from(chunked + plain + chunked + exec);
    for (let at = 0; at < all.length; at += size) {
      socket.write(all.subarray(at, at + size));
      if (size < all.length) await new Promise<void>(resolve => setImmediate(resolve));
    }
    await eventually(() => seen.text.endsWith("body"), { what: "what the Engine gives back" });
    t.strictSame(
      answers(seen.text),
      ["", "400", "400", "400", "200"],
      `requests in pieces of ${size} bytes get the same answers`,
    );
    socket.end("typed");
    await eventually(() => seen.text.endsWith("typed"), { what: "the joined connection" });
    socket.destroy();
  }

  const large = open();
  const declared = `${create}Content-Length: 999999999\r\n\r\nx`;
  large.socket.write(chunked + plain + declared);
  await eventually(() => large.seen.text.includes("413"), { what: "the limit of a later body" });
  large.socket.destroy();

  const slow = open();
  slow.socket.write(`${chunked}POST /services/create HTTP/1.1\r\nHost`);
  await eventually(() => slow.seen.text.includes("invalid JSON"), { what: "the first answer" });
  await eventually(() => clock.pending > 0, { what: "the limit of the next head" });
  clock.advance(60_000);
  await eventually(() => slow.seen.closed, { what: "the end" });
  t.match(slow.seen.text, /HTTP\/1\.1 408 /);
});

t.test("a client that sends its headers too slowly is disconnected", async t => {
  const { engine } = await managerRig(t);
  const clock = new VirtualClock();
  const rig = controlRig();
  const api = await apiRig(rig, engine.socketPath, clock);
  t.teardown(() => api.close());
  const open = async (start: string) => {
    const { socket, seen } = connect(api.socketPath);
    const timers = clock.pending;
    socket.write(start);
    await eventually(() => clock.pending > timers, { what: "a limit" });
    return { socket, seen };
  };
  /** Lets time pass until the daemon ends the connection. The client may send something meanwhile. */
  const end = ({ socket, seen }: Awaited<ReturnType<typeof open>>, everyMs: number, sent = "") => {
    const pass = () => {
      if (seen.closed) return true;
      if (sent !== "") socket.write(sent);
      clock.advance(everyMs);
      return false;
    };
    return eventually(pass, { what: "the end" });
  };

  const head = await open("POST /services/create HTTP/1.1\r\nHost");
  clock.advance(59_000);
  head.socket.write(": d\r\n");
  await new Promise<void>(resolve => setImmediate(resolve));
  t.equal(head.seen.closed, false, "a minute has not passed yet");
  await end(head, 1_000);
  t.match(
    head.seen.text,
    /^HTTP\/1\.1 408 /,
    "a request whose headers arrive too slowly is refused after a minute",
  );

  const create = "POST /services/create HTTP/1.1\r\nHost: d\r\n";
  const silent = await open(`${create}Content-Length: 9\r\n\r\n`);
  await end(silent, 10_000);
  t.match(silent.seen.text, /^HTTP\/1\.1 408 .*the request body did not arrive within 30 s/s);

  const trickling = await open(`${create}Content-Length: 900\r\n\r\n`);
  await end(trickling, 5_000, " ");
  t.match(trickling.seen.text, /^HTTP\/1\.1 408 /);

  const large = await open(`${create}Content-Length: 999999999\r\n\r\nx`);
  await eventually(() => large.seen.text.includes("413"), { what: "the refusal" });
  await end(large, 5_000);
  t.equal(clock.pending, 0, "a closed connection leaves no timer");
});

t.test("requests may arrive in pieces", async t => {
  const { api } = await managerRig(t);
  const client = net.connect({ path: api.socketPath, allowHalfOpen: true });
  let got = "";
  client.on("data", chunk => {
    got += String(chunk);
  });
  for (const piece of ["PO", "ST /services/cr", "eate HTTP/1.1\r\nHost: d\r\n"]) {
    client.write(piece);
    await new Promise<void>(resolve => setImmediate(resolve));
  }
  client.write("Content-Length: 1\r\n\r\n{");
  await eventually(() => got.includes("invalid JSON"), { what: "the answer" });
  client.write("GET /v1.41/nodes HTTP/1.1\r\nHost: d\r\nConnection: close\r\n\r\n");
  await eventually(() => got.includes("HTTP/1.1 200 OK"), { what: "the next answer" });
  client.destroy();
});
