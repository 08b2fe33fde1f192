import { X509Certificate } from "node:crypto";
import t from "tap";
import type { Role } from "../../../src/model/access/person.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { apiNames } from "../../../src/model/state/api-port.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { newKeyPairSync } from "../../../src/pki/keys.ts";
import { aSpec, create, never } from "../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import type { OperationArgs } from "../../support/operations.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const KNOWN = { code: "unauthenticated" };
const LATER = 8e15;
const HOUR_MS = 3_600_000;

function entry(id: string, name: string, role: Role, more = {}): Change {
  const row = {
    id,
    name,
    role,
    project: "",
    address: "",
    expiresAtMs: LATER,
    usedAtMs: 0,
    ...more,
  };
  return { op: "create", table: "access", row };
}

t.test("a key gives the rights of all entries with its name", async t => {
  const { store, client } = controlRig();
  store.put(
    entry("a", "ada", "view"),
    entry("b", "ada", "deploy", { project: "shop" }),
    entry("c", "ada", "admin", { expiresAtMs: 1 }),
    entry("d", "bob", "operate"),
  );
  const self = (key: string) => client.as(key).call("access.self", {}, never);
  const rights = [
    { role: "view", project: "" },
    { role: "deploy", project: "shop" },
  ];
  t.strictSame(await self("a"), { name: "ada", rights, projects: ["shop"] });
  t.strictSame(await self("b"), { name: "ada", rights, projects: ["shop"] });
  await t.rejects(self("c"), KNOWN, "an expired key is refused");
  await t.rejects(self("e"), KNOWN, "a key whose entry was removed is refused");
  store.put({ op: "delete", table: "access", id: "a" });
  await t.rejects(self("a"), KNOWN, "the list of keys is read for each request");
  t.equal(
    await client.call("access.self", {}, never),
    null,
    "a user of the local socket is not a person of the list",
  );
});

t.test("a person's request reaches only a leader that asks who it is", async t => {
  const asked: (string | null)[] = [];
  const rig = controlRig({
    transport: {
      call: async (_peer, { key }) => {
        asked.push(key);
        return "{}";
      },
      logs: async function* (_peer, _request, { key }) {
        asked.push(key);
        yield* [];
      },
    },
  });
  rig.peers.push({ nodeId: "m2", raftId: 2, addr: "10.0.0.2:2377" });
  rig.raft.leaderId = 2;
  const remove = (key: string | null) =>
    rig.client.as(key).call("service.remove", { ref: "web" }, never);
  await remove(null);
  t.strictSame(asked, [null]);
  await remove("a");
  const options = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };
  const request = { serviceIds: ["s"], taskIds: [], options };
  for await (const _line of rig.client.as("a").logs(request, never))
    t.fail("the entry does not exist");
  t.strictSame(asked, [null, "a", "a"]);
});

t.test("the admin of a project is not an admin of the cluster", async t => {
  const rig = controlRig();
  rig.store.put(entry("a", "ada", "admin"), entry("b", "bob", "admin", { project: "shop" }));
  await create(rig, aSpec("web"));
  const get = (key: string) => rig.client.as(key).call("swarm.get", {}, never);
  t.match(await get("a"), { joinTokens: {} });
  await t.rejects(get("b"), { code: "permission_denied" });
});

function newKey(): string {
  return newKeyPairSync().publicKeyPem;
}

/** A manager that answers people on other machines. */
function listening(apiAddr = "0.0.0.0:2376") {
  const clock = new VirtualClock();
  const rig = controlRig({ clock });
  const fields = { description: readNodeDescription({ hostname: "m1", apiAddr }) };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  const add = (name: string, more: Partial<OperationArgs<"access.add">> = {}) => {
    const usual = { role: "view", project: "", address: "", publicKeyPem: newKey() } as const;
    return rig.client.call("access.add", { ...usual, ...more, name }, never);
  };
  return { ...rig, clock, add };
}

t.test("a person gets a certificate for a key, and may have several", async t => {
  const { add, client, store, clock } = listening();
  const first = await add("ada");
  t.match(first, {
    hosts: exactly(["tcp://10.0.0.1:2376"]),
    rights: exactly([{ role: "view", project: "" }]),
  });
  const certificate = new X509Certificate(first.certificatePem);
  t.equal(certificate.subject, "CN=ada");
  t.ok(certificate.verify(new X509Certificate(first.rootPem).publicKey));
  const publicKeyPem = newKey();
  const more = { role: "deploy", project: "shop", address: "shop.example.com" } as const;
  const second = await add("ada", { ...more, publicKeyPem });
  t.strictSame(second.hosts, ["tcp://shop.example.com:2376"]);
  t.equal(second.rights.length, 2);
  t.equal(second.rootPem, first.rootPem);
  await add("ada", { ...more, publicKeyPem });
  t.equal(store.view.table("access").size, 2, "a repeated request makes no second entry");
  t.strictSame(apiNames(store.view), ["10.0.0.1", "m1", "shop.example.com"]);
  clock.advance(91 * 24 * HOUR_MS);
  await add("ada");
  const projects = (): string[] =>
    store.view
      .table("access")
      .unordered()
      .map(({ project }) => project)
      .sort();
  t.strictSame(projects(), ["", "shop"], "an expired entry goes with its successor, and no other");
  t.ok(apiNames(store.view).includes("shop.example.com"));
  await add("ada", { project: "shop" });
  t.strictSame(projects(), ["", "shop", "shop"], "a lower role is not a successor");
  await add("ada", more);
  t.strictSame(projects(), ["", "shop", "shop"]);
  await client.call("access.remove", { name: "ada" }, never);
  await t.rejects(client.call("access.remove", { name: "ada" }, never), { code: "not_found" });
  t.not((await add("ada")).rootPem, first.rootPem, "the root goes with the last person");
});

t.test("access is refused with the reason", async t => {
  const { add } = listening();
  const wrong: readonly [string, Partial<OperationArgs<"access.add">>, RegExp][] = [
    ["a b", {}, /is not a valid user name/],
    ["ada", { project: "shop_eu" }, /is not a valid project name/],
    ["ada", { role: "admin", project: "shop" }, /omit the project/],
    ["ada", { address: "a/b" }, /not an address/],
    ["ada", { address: "shop.example.com:70000" }, /not an address/],
    ["ada", { publicKeyPem: "x" }, /public key is not valid/],
  ];
  for (const [name, more, message] of wrong) {
    await t.rejects(add(name, more), { code: "invalid_argument", message }, String(message));
  }
  const closed = controlRig();
  const args = { name: "ada", role: "view", project: "", address: "", publicKeyPem: "" } as const;
  const message = /api-addr: 0\.0\.0\.0:2376/;
  await t.rejects(closed.client.call("access.add", args, never), { message });
});

t.test("the use of a key is stored once an hour", async t => {
  const { add, client, store, clock } = listening();
  await add("ada");
  const [{ id: key } = { id: "" }] = [...store.view.table("access").all()];
  const used = async (): Promise<number | undefined> => {
    await client.call("access.used", { key }, never);
    return store.view.table("access").get(key)?.usedAtMs;
  };
  const first = clock.nowMs();
  t.equal(await used(), first);
  clock.advance(HOUR_MS - 1);
  t.equal(await used(), first);
  clock.advance(1);
  t.equal(await used(), first + HOUR_MS);
});
