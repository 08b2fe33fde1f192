import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent } from "node:http";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t from "tap";
import { EngineProxy } from "../../../src/api/engine/proxy.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { eventually } from "../../support/eventually.ts";

t.test("bytes that arrive while a container is looked up reach the Engine", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-join-"));
  const [socketPath, apiPath] = [join(dir, "engine"), join(dir, "api")];
  const engine = net.createServer().listen(socketPath);
  const api = net.createServer({ allowHalfOpen: true }).listen(apiPath);
  const client = net.connect(apiPath);
  t.teardown(() => {
    for (const server of [engine, api]) server.close();
    client.destroy();
    rmSync(dir, { recursive: true });
  });
  const accepted: net.Socket = (await once(api, "connection"))[0].pause();
  client.write("early ");
  await eventually(() => accepted.readableLength > 0, { what: "the first bytes" });
  new EngineProxy({ socketPath, agent: new Agent() }, { logger: silentLogger }).join(
    accepted,
    Buffer.from("head "),
  );
  client.end("later");
  t.equal(await text((await once(engine, "connection"))[0]), "head early later");
});
