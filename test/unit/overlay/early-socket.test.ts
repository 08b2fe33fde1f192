import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { EarlySocket, HOLD_MS } from "../../../src/overlay/early-socket.ts";
import { PluginServer } from "../../../src/overlay/plugin/plugin-server.ts";
import { ask } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** An early socket, an Engine's request that waits there, and a plugin that does not listen yet. */
async function booting(t: { teardown(undo: () => void): void }) {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-plugin-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const socketPath = join(dir, "plugins/swarmd.sock");
  const clock = new VirtualClock();
  const earlySocket = await EarlySocket.open(socketPath, clock);
  const engine = connect(socketPath);
  engine.write("POST /NetworkDriver.Leave HTTP/1.0\r\n\r\n");
  await once(engine, "connect");
  const methods = { "NetworkDriver.Leave": async () => ({ hasLeft: true }) };
  const plugin = new PluginServer({ socketPath, methods }, { earlySocket, logger: silentLogger });
  const call = async (method: string): Promise<unknown> =>
    (await ask(socketPath, "POST", `/${method}`, { json: {} })).body;
  const handshake = await call("Plugin.Activate");
  return { socketPath, clock, earlySocket, answer: text(engine), plugin, call, handshake };
}

t.test("while the daemon loads, the handshake is answered and other requests wait", async t => {
  const { socketPath, clock, earlySocket, answer, plugin, call, handshake } = await booting(t);
  t.match(handshake, { Implements: { length: 2 } });
  await plugin.listen();
  t.match(await answer, /"hasLeft"/);
  clock.advance(HOLD_MS);
  earlySocket.close();
  t.strictSame(
    await call("NetworkDriver.Leave"),
    { hasLeft: true },
    "the socket is the plugin's now",
  );
  await plugin.close();
  t.notOk(existsSync(socketPath));
});

t.test("a daemon that hangs at its start lets the Engine go", async t => {
  const { socketPath, clock, answer, plugin, call } = await booting(t);
  clock.advance(HOLD_MS);
  t.equal(await answer, "");
  t.notOk(existsSync(socketPath));
  await plugin.listen();
  t.strictSame(await call("NetworkDriver.Leave"), { hasLeft: true });
  await plugin.close();
});
