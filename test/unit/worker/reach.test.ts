import { type AddressInfo, connect, createServer, Socket } from "node:net";
import t from "tap";
import { ATTEMPT_MS, reaches } from "../../../src/worker/session/reach.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive, settle } from "../../support/virtual-run.ts";

const QUESTION = { addr: "[::1]:2377", timeoutMs: 2 * ATTEMPT_MS };
const { signal } = new AbortController();

t.test("a host that accepts or refuses a connection is reached", async t => {
  const server = createServer().listen(0, "127.0.0.1");
  await new Promise(resolve => server.once("listening", resolve));
  const { port } = server.address() as AddressInfo;
  const question = { addr: `127.0.0.1:${port}`, timeoutMs: 100 };
  const clock = new VirtualClock();
  t.strictSame(await reaches(question, { clock, connect }, signal), { reached: true });
  await new Promise(resolve => server.close(resolve));
  t.strictSame(
    await reaches(question, { clock, connect }, signal),
    { reached: true },
    "a host that refuses the connection is reached",
  );
  t.equal(clock.pending, 0);
});

t.test("a host that does not answer any attempt is not reached", async t => {
  const clock = new VirtualClock();
  const sockets: Socket[] = [];
  const silent = (): Socket => {
    const socket = new Socket();
    sockets.push(socket);
    return socket;
  };
  const answer = reaches(QUESTION, { clock, connect: silent }, signal);
  sockets[0]?.destroy(Object.assign(new Error("no route"), { code: "EHOSTUNREACH" }));
  t.strictSame(await drive(clock, answer), { reached: false });
  t.equal(clock.monoMs(), QUESTION.timeoutMs);
  t.strictSame(
    sockets.map(({ destroyed }) => destroyed),
    [true, true],
  );
});

t.test("an answer to a later attempt counts, also if this process was suspended", async t => {
  const clock = new VirtualClock();
  let socket = new Socket();
  const next = (): Socket => {
    socket = new Socket();
    return socket;
  };
  const answer = reaches(QUESTION, { clock, connect: next }, signal);
  clock.advance(ATTEMPT_MS);
  await settle();
  clock.advance(5_000);
  socket.emit("connect");
  t.strictSame(await answer, { reached: true });
});

t.test("an address without a port is refused", async t => {
  const deps = { clock: new VirtualClock(), connect };
  for (const addr of ["", "a", "a:0", "a:65536", "a:b"]) {
    const question = { ...QUESTION, addr };
    await t.rejects(reaches(question, deps, signal), { code: "invalid_argument" }, addr);
  }
});
