import { createPublicKey } from "node:crypto";
import { readFileSync } from "node:fs";
import t, { type Test } from "tap";
import type { ClientTls } from "../../../cli/access/tls.ts";
import { ApiClient } from "../../../cli/client.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { AccessGrant } from "../../../src/model/answers/access-view.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { newAccessRoot, signPerson } from "../../../src/pki/access.ts";
import type { RootCa } from "../../../src/pki/ca.ts";
import { newKeyPairSync } from "../../../src/pki/keys.ts";
import { realClock } from "../../../src/system/real.ts";
import { apiRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { ask, FakeEngine } from "../../support/fake-engine.ts";
import { freePort } from "../../support/raft-grpc-node.ts";

const DAY_MS = 24 * 3_600_000;
const rng = new SeededRng(3);

interface Port {
  readonly client: (tls: ClientTls) => ApiClient;
  readonly grant: (name: string, role: string) => Promise<ClientTls>;
  readonly remove: (name: string) => Promise<unknown>;
  readonly expire: (role: string) => void;
  readonly root: () => RootCa;
}

/** Another certificate for the key, from this root and valid until `expiresAtMs`. */
function signed(root: RootCa, tls: ClientTls, expiresAtMs: number): ClientTls {
  const publicKeyPem = createPublicKey(tls.key).export({ type: "spki", format: "pem" }).toString();
  const request = { name: "ada", publicKeyPem, nowMs: Date.now() - DAY_MS, expiresAtMs };
  return { ...tls, cert: signPerson(request, root, rng).certificatePem };
}

/** A manager that answers people on a port of the loopback interface. */
async function manager(t: Test): Promise<Port> {
  const engine = new FakeEngine();
  await engine.start();
  const rig = controlRig();
  const addr = `127.0.0.1:${await freePort()}`;
  const api = await apiRig(rig, engine.socketPath, realClock, addr);
  t.teardown(async () => {
    await api.close();
    await engine.close();
  });
  const fields = { description: readNodeDescription({ apiAddr: addr }) };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  return {
    client: tls => {
      const client = new ApiClient(`tcp://${addr}`, { tls });
      t.teardown(() => client.close());
      return client;
    },
    grant: async (name, role) => {
      const { keyPem: key, publicKeyPem } = newKeyPairSync();
      const json = { Name: name, Role: role, PublicKey: publicKeyPem };
      const { body } = await ask(api.socketPath, "POST", "/swarmd/v1/access", { json });
      const { rootPem, certificatePem, hosts } = body as AccessGrant;
      t.strictSame(hosts, [`tcp://${addr}`]);
      return { ca: rootPem, cert: certificatePem, key, trustsAll: false };
    },
    remove: name => ask(api.socketPath, "DELETE", `/swarmd/v1/access/${name}`),
    expire: role => {
      const id = [...rig.store.view.table("access").all()].find(key => key.role === role)?.id ?? "";
      rig.store.put({ op: "patch", table: "access", id, fields: { expiresAtMs: 1 } });
    },
    root: () => {
      const [cluster] = rig.store.view.table("cluster").all();
      if (!cluster?.accessRoot) throw new Error("nobody has access");
      return cluster.accessRoot;
    },
  };
}

t.test("a person uses the API until the access is removed", async t => {
  const { grant, client, remove } = await manager(t);
  const ada = client(await grant("ada", "admin"));
  const bob = client(await grant("bob", "admin"));
  await eventually(() => ada.ping().then(() => true), { what: "the port" });
  t.match(await ada.get("/swarmd/v1/access"), exactly([{ name: "ada" }, { name: "bob" }]));
  const shell = await ada.upgrade("/exec/a/start", {});
  shell.on("error", () => undefined);
  const echoed = new Promise(resolve => shell.once("data", resolve));
  shell.write("hello");
  t.match(String(await echoed), /\{\}|hello/);
  const events = await ada.open("GET", "/events", { ownConnection: true });
  events.on("error", () => undefined).resume();
  await remove("ada");
  await eventually(() => shell.destroyed && events.destroyed, { what: "the end of both" });
  await t.rejects(ada.ping(), { status: 401, message: /is unknown or was revoked/ });
  await bob.ping();
  await remove("bob");
  await eventually(
    () =>
      bob.ping().then(
        () => false,
        error => /nothing listens/.test(error),
      ),
    {
      what: "the end of the port without people",
    },
  );
});

t.test("a new shell ends when its user loses one of several rights", async t => {
  const { grant, client, expire } = await manager(t);
  await grant("ada", "admin");
  const ada = client(await grant("ada", "view"));
  await eventually(() => ada.ping().then(() => true), { what: "the port" });
  const shell = await ada.upgrade("/exec/a/start", {});
  shell.on("error", () => undefined).resume();
  expire("admin");
  await eventually(() => shell.destroyed, { what: "the end of the shell" });
  await t.resolves(eventually(() => ada.ping().then(() => true), { what: "the other right" }));
});

/** Whether the kernel probes both ends of the connections to a port of this machine (proc(5)). */
function areProbed(port: number): boolean {
  const ending = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const sockets = readFileSync("/proc/net/tcp", "utf8")
    .split("\n")
    .map(line => line.trim().split(/\s+/))
    .filter(
      ([, from = "", to = "", state]) => `${from} ${to} `.includes(`${ending} `) && state === "01",
    );
  return sockets.length > 1 && sockets.every(([, , , , , timer]) => timer?.startsWith("02:"));
}

t.test("a connection ends although the other side is gone without a word", async t => {
  const { grant, client } = await manager(t);
  const ada = client(await grant("ada", "admin"));
  await eventually(() => ada.ping().then(() => true), { what: "the port" });
  const events = await ada.open("GET", "/events", { ownConnection: true });
  events.on("error", () => undefined).resume();
  await eventually(() => areProbed(Number(new URL(ada.host).port)), { what: "a timer for probes" });
});

t.test("people who take their own access away get the answer", async t => {
  const { grant, client } = await manager(t);
  const ada = client(await grant("ada", "admin"));
  const bob = client(await grant("bob", "admin"));
  await eventually(() => ada.ping().then(() => true), { what: "the port" });
  await t.resolves(ada.call("DELETE", "/swarmd/v1/access/ada"));
  await t.resolves(bob.call("DELETE", "/swarmd/v1/access/bob"), "the last one");
});

t.test("certificates that give no access are refused with the reason", async t => {
  const { grant, client, root } = await manager(t);
  const tls = await grant("ada", "admin");
  await eventually(
    () =>
      client(tls)
        .ping()
        .then(() => true),
    { what: "the port" },
  );
  const refused = (tls: ClientTls, message: RegExp) =>
    t.rejects(client(tls).ping(), { status: 401, message });
  await refused({ ...tls, cert: "", key: "" }, /requires a client certificate/);
  const renewal =
    /certificate of ada expired on .*`swarmd access add ada --role admin > ~\/ada\.tar`/;
  await refused(signed(root(), tls, Date.now() - 1_000), renewal);
  const unknown = { ...tls, key: newKeyPairSync().keyPem };
  const foreign = await newAccessRoot({ nowMs: Date.now(), rng });
  await refused(signed(foreign, unknown, Date.now() + DAY_MS), /not issued by this cluster/);
  await refused(signed(root(), unknown, Date.now() + DAY_MS), /is unknown or was revoked/);
  await t.rejects(new ApiClient(client(tls).host).ping(), { message: /requires a certificate/ });
});
