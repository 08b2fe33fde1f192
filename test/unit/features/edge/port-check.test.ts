import { createServer, type Server } from "node:net";
import t, { type Test } from "tap";
import { PortCheck } from "../../../../src/features/edge/host/port-check.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const ADDRESS = "127.128.0.1";

async function listen(t: Test): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer(socket => socket.end());
  await new Promise<void>(done => server.listen(0, ADDRESS, done));
  t.teardown(() => server.close());
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the server has a port");
  return { server, port: address.port };
}

t.test("ports without a program are found, and those with one are seldom asked", async t => {
  const clock = new VirtualClock();
  const check = new PortCheck(clock);
  const { server, port } = await listen(t);
  const { server: gone, port: closed } = await listen(t);
  await new Promise(done => gone.close(done));
  const both = [port, closed].map(one => ({ address: ADDRESS, port: one }));
  t.strictSame(await check.refusing(both), both.slice(1));
  await new Promise(done => server.close(done));
  t.strictSame(await check.refusing(both), both.slice(1), "it has answered a moment ago");
  clock.advance(11 * 60_000);
  t.strictSame(await check.refusing(both), both);
});
