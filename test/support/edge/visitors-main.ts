import { connect as connectHttp2 } from "node:http2";
import { Agent, get, request } from "node:https";
import type { Duplex } from "node:stream";
import type { Visit } from "./visitors.ts";

/**
 * Visitors of a site by each host of the edge. They keep WebSockets and gRPC streams open, and send
 * ordinary requests. Prints a line of JSON for each visit that has ended.
 */

const { addrs, web, grpc } = JSON.parse(process.argv[2] ?? "") as {
  readonly addrs: readonly string[];
  readonly web: string;
  readonly grpc: string;
};
/** Long connections of each kind by each host. */
const LONG = 5;
const PING_MS = 250;
const SILENCE_MS = 20_000;
const REQUEST_TIMEOUT_MS = 30_000;
const PAUSE_MS = 100;
const TRUST = { rejectUnauthorized: false } as const;

function tell(visit: Visit): void {
  console.log(JSON.stringify(visit));
}

const pause = (): Promise<void> => new Promise(done => setTimeout(done, PAUSE_MS));

/** Sends a text again and again, and resolves with the reason when the connection has ended. */
function converse(stream: Duplex, onGreeting: (task: string) => void): Promise<string> {
  return new Promise(resolve => {
    let heardMs = Date.now();
    let text = "";
    let isGreeted = false;
    const end = (why: string): void => {
      clearInterval(timer);
      stream.destroy();
      resolve(why);
    };
    const timer = setInterval(() => {
      if (Date.now() - heardMs > SILENCE_MS) end("silence");
      else stream.write("ping\n");
    }, PING_MS);
    stream.on("data", (chunk: Buffer) => {
      heardMs = Date.now();
      if (isGreeted) return;
      text += chunk;
      if (!text.includes("\n")) return;
      isGreeted = true;
      onGreeting(text.split("\n")[0] ?? "");
    });
    stream.on("error", error => end(error.message));
    stream.on("close", () => end("closed"));
  });
}

function openWebSocket(host: string): Promise<Duplex> {
  const headers = {
    Host: web,
    Connection: "Upgrade",
    Upgrade: "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
  };
  return new Promise((resolve, reject) => {
    const asked = request({ ...TRUST, host, servername: web, headers, agent: false });
    asked.setTimeout(REQUEST_TIMEOUT_MS, () => asked.destroy(new Error("no answer")));
    asked.on("error", reject);
    asked.on("response", ({ statusCode }) => reject(new Error(`status ${statusCode}`)));
    asked.on("upgrade", (_response, socket, head) => {
      socket.setTimeout(0);
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    });
    asked.end();
  });
}

function openStream(host: string): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`https://${grpc}`, { ...TRUST, host, servername: grpc });
    session.setTimeout(REQUEST_TIMEOUT_MS, () => session.destroy(new Error("no answer")));
    session.on("error", reject);
    const headers = { ":method": "POST", ":path": "/echo", "content-type": "application/grpc" };
    const stream = session.request(headers, { endStream: false });
    stream.on("error", reject);
    stream.on("close", () => session.close());
    stream.on("response", ({ ":status": status }) => {
      if (status === 200) resolve(stream);
      else reject(new Error(`status ${status}`));
    });
  });
}

async function keepOpen(
  kind: "websocket" | "grpc",
  addr: string,
  open: (addr: string) => Promise<Duplex>,
): Promise<never> {
  for (;;) {
    const startedMs = Date.now();
    let task = "";
    try {
      const stream = await open(addr);
      const why = await converse(stream, greeting => {
        task = greeting;
        tell({ kind, addr, task, startedMs, endedMs: 0, why: "" });
      });
      tell({ kind, addr, task, startedMs, endedMs: Date.now(), why });
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      tell({ kind: "request", addr, task, startedMs, endedMs: Date.now(), why: `${kind}: ${why}` });
    }
    await pause();
  }
}

function ask(host: string, agent: Agent | false): Promise<string> {
  return new Promise(resolve => {
    const asked = get({ ...TRUST, host, servername: web, headers: { Host: web }, agent });
    asked.setTimeout(REQUEST_TIMEOUT_MS, () => asked.destroy(new Error("no answer")));
    asked.on("error", error => resolve(error.message));
    asked.on("response", response => {
      response.resume();
      response.on("error", error => resolve(error.message));
      response.on("end", () => {
        resolve(response.statusCode === 200 ? "" : `status ${response.statusCode}`);
      });
    });
  });
}

async function keepAsking(addr: string, agent: Agent | false): Promise<never> {
  for (;;) {
    const startedMs = Date.now();
    const why = await ask(addr, agent);
    tell({ kind: "request", addr, task: "", startedMs, endedMs: Date.now(), why });
    await pause();
  }
}

for (const addr of addrs) {
  for (let i = 0; i < LONG; i += 1) {
    void keepOpen("websocket", addr, openWebSocket);
    void keepOpen("grpc", addr, openStream);
  }
  void keepAsking(addr, new Agent({ keepAlive: true }));
  void keepAsking(addr, false);
}
