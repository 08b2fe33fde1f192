import { once } from "node:events";
import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import t, { type Test } from "tap";
import { realClock } from "../../../src/system/real.ts";
import { connectToContainer } from "../../../src/worker/docker/container-port.ts";
import { checkContainer } from "../../../src/worker/docker/container-question.ts";
import { eventually } from "../../support/eventually.ts";

const signal = new AbortController().signal;

async function portOf(t: Test, server: Server | HttpServer): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close());
  return (server.address() as AddressInfo).port;
}

t.test("a connection transports bytes, and each side can end alone", async t => {
  const server = createServer({ allowHalfOpen: true }, socket => {
    socket.write("hello ");
    let bytes = 0;
    socket.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
    });
    socket.on("end", () => socket.end(`${bytes}`));
  });
  const port = await portOf(t, server);
  const talk = async (size: number): Promise<string> => {
    const socket = await connectToContainer(process.pid, port, signal);
    socket.end(Buffer.alloc(size));
    let said = "";
    socket.on("data", (chunk: Buffer) => {
      said += chunk.toString();
    });
    await once(socket, "close");
    return said;
  };
  t.strictSame(await Promise.all([0, 1, 3_000_000].map(talk)), [
    "hello 0",
    "hello 1",
    "hello 3000000",
  ]);
});

t.test("a canceled connection also ends in the container", async t => {
  const open = new Set<Socket>();
  // A program that hangs and never ends its side.
  const server = createServer({ allowHalfOpen: true }, socket => {
    open.add(socket.resume());
    socket.on("error", () => undefined).on("close", () => open.delete(socket));
  });
  const port = await portOf(t, server);
  const given = await connectToContainer(process.pid, port, signal);
  const halfEnded = await connectToContainer(process.pid, port, signal);
  halfEnded.end("x");
  await eventually(() => open.size === 2, { what: "both are there" });
  given.destroy();
  halfEnded.destroy();
  const areRefused = (): boolean => {
    for (const socket of open) socket.write("is anybody there?");
    return open.size === 0;
  };
  await eventually(areRefused, { what: "nobody is there" });
});

t.test("an answer is good, bad, late or missing", async t => {
  const web = createHttpServer(({ url = "", headers }, response) => {
    if (url === "/hangs") return;
    response.writeHead(Number(url.slice(1)), { "X-Host": headers.host }).end("text");
  });
  t.teardown(() => web.closeAllConnections());
  const port = await portOf(t, web);
  const ask = (scheme: "http" | "tcp", path: string, timeoutMs = 60_000): Promise<string> =>
    checkContainer(
      process.pid,
      { scheme, port, path, headers: {}, timeoutMs },
      realClock,
      signal,
    ).then(
      () => "good",
      (error: Error) => error.message,
    );
  t.strictSame(await Promise.all(["/200", "/302", "/404", "/500"].map(path => ask("http", path))), [
    ...["good", "good", "answered 404", "answered 500"],
  ]);
  t.equal(await ask("tcp", ""), "good");
  t.equal(await ask("http", "/hangs", 300), "no answer within 300 ms");
  web.close();
  web.closeAllConnections();
  await once(web, "close");
  t.equal(await ask("tcp", ""), "nothing listens there");
});
