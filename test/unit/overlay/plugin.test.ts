import { once } from "node:events";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { NETWORK_OPTION } from "../../../src/model/state/overlay.ts";
import { LocalState } from "../../../src/overlay/local-state.ts";
import { networkDriverMethods } from "../../../src/overlay/plugin/network-driver.ts";
import { PluginServer } from "../../../src/overlay/plugin/plugin-server.ts";

/** Tests the errors that the Engine gets from its plugin. */

function post(socketPath: string, path: string): Promise<{ status: number; body: unknown }> {
  return new Promise((resolve, reject) => {
    const request = http.request({ socketPath, path, method: "POST" }, answer => {
      let text = "";
      answer.on("data", chunk => {
        text += String(chunk);
      });
      answer.on("end", () => resolve({ status: answer.statusCode ?? 0, body: JSON.parse(text) }));
    });
    request.on("error", reject);
    request.end("{}");
  });
}

t.test("errors have the format of network and IPAM drivers", async t => {
  // Not in tap's folder, because the path of a socket has at most 107 bytes.
  const dir = mkdtempSync(join(tmpdir(), "swarmd-plugin-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const socketPath = join(dir, "plugins", "plugin.sock");
  const refuse = async (): Promise<object> => {
    throw new SwarmError("resource_exhausted", "address 10.0.1.9 is in use");
  };
  const methods = { "IpamDriver.RequestAddress": refuse };
  const server = new PluginServer({ socketPath, methods }, { logger: silentLogger });
  const umask = process.umask(0);
  t.teardown(() => process.umask(umask));
  await server.listen();
  t.teardown(() => server.close());
  t.equal(
    statSync(socketPath).mode & 0o777,
    0o660,
    "the mode of the socket does not depend on the umask",
  );
  t.equal(statSync(join(dir, "plugins")).mode & 0o777, 0o755);
  t.equal(process.umask(), 0, "the umask of the process stays as it was");
  t.strictSame(await post(socketPath, "/IpamDriver.RequestAddress"), {
    status: 200,
    body: { Err: "address 10.0.1.9 is in use", Error: "address 10.0.1.9 is in use" },
  });
  t.match(await post(socketPath, "/IpamDriver.Other"), { status: 404 });
});

t.test("the Engine's connections stay open while they are idle", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-plugin-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const socketPath = join(dir, "plugin.sock");
  const server = new PluginServer({ socketPath, methods: {} }, { logger: silentLogger });
  await server.listen();
  t.teardown(() => server.close());
  const agent = new http.Agent({ keepAlive: true });
  const [response] = await once(http.get({ socketPath, agent }), "response");
  const { connection, "keep-alive": limit } = response.resume().headers;
  t.strictSame([connection, limit], ["keep-alive", undefined]);
});

t.test("an Engine that lost its data has each network once", async t => {
  const state = await LocalState.open({ dir: t.testdir(), memoryDir: null });
  const unused = async (): Promise<never> => {
    throw new Error("no container is here");
  };
  const methods = networkDriverMethods({
    state,
    network: () => ({ internal: false, ingress: false, subnets: [] }),
    plug: unused,
    unplug: unused,
    lease: unused,
    release: unused,
    sync: () => undefined,
    tried: unused,
    programmed: unused,
    belongsToTask: () => false,
    macOf: () => null,
    isInternal: () => false,
  });
  const create = async (id: string, network: string): Promise<void> => {
    const Options = { "com.docker.network.generic": { [NETWORK_OPTION]: network } };
    await methods["NetworkDriver.CreateNetwork"]?.({ NetworkID: id, Options });
  };
  await create("e1", "web");
  await create("e2", "db");
  await create("e3", "web");
  t.strictSame([...state.networks.keys()], ["e2", "e3"]);

  // Settings of its tasks go with a network: else the file would grow with each one.
  for (const network of ["web", "db"]) {
    state.nameservers.set(`${network}/10.0.1.5`, ["192.0.2.53"]);
    state.bridged.set(`${network}/10.0.1.5`, [53]);
  }
  await methods["NetworkDriver.DeleteNetwork"]?.({ NetworkID: "e3" });
  for (const left of [state.nameservers, state.bridged])
    t.strictSame([...left.keys()], ["db/10.0.1.5"]);
});
