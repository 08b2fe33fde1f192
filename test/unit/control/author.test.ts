import t from "tap";
import { eventOf, formatEvent } from "../../../cli/watch/events.ts";
import {
  createServiceChanges,
  updateServiceChanges,
} from "../../../src/control/core/services/service-rows.ts";
import { SwarmEventLog } from "../../../src/control/swarm-events.ts";
import { authorOf, type Service } from "../../../src/model/state/rows.ts";
import { changesOf } from "../../../src/state/feed/core/changes.ts";
import { Picture } from "../../../src/state/feed/core/picture.ts";
import { aSpec, create, never, update } from "../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../support/control-rig.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const NOW = Date.parse("2026-01-02T03:04:05Z");

function specOf(image: string): Service["spec"] {
  return { Name: "web", TaskTemplate: { ContainerSpec: { Image: image } } };
}

t.test("a service knows who set its present spec", async t => {
  const store = new MemoryStore();
  const { view } = store;
  const web = (): Service => {
    const service = view.serviceByName("web");
    if (service === undefined) throw new Error("the service exists");
    return service;
  };
  const change = (image: string, by: { readonly by?: string }): void => {
    const next = { spec: specOf(image), updateStatus: null };
    store.put(...updateServiceChanges(web(), next, { view, nowMs: NOW, ...by }));
  };
  store.put(...createServiceChanges("s1", specOf("app:1"), { view, nowMs: NOW, by: "ann" }));
  t.strictSame(authorOf(web()), { specVersion: 1, by: "ann", atMs: NOW });
  change("app:2", { by: "bob" });
  t.strictSame(authorOf(web()), { specVersion: 2, by: "bob", atMs: NOW });
  change("app:3", {});
  t.equal(web().author?.by, "bob", "a leader of an earlier release keeps the field as it is");
  t.equal(authorOf(web()), null, "which says nothing about the new spec");
});

t.test("a change through a socket names its host, and one by certificate its person", async t => {
  const rig = controlRig({ clock: new VirtualClock() });
  const right = { role: "admin", project: "" } as const;
  const row = { id: "key", name: "ann", ...right, address: "", expiresAtMs: 8e15, usedAtMs: 0 };
  rig.store.put({ op: "create", table: "access", row });
  await create(rig, aSpec("web"));
  const author = async (): Promise<string | undefined> =>
    authorOf(await rig.client.call("service.get", { ref: "web" }, never))?.by;
  t.equal(await author(), `a user of ${SELF_ID}'s socket`);
  await update({ client: rig.client.as("key") }, "web", aSpec("web"));
  t.equal(await author(), "ann");
  t.match(rig.events.recent().at(-1), { action: "update", attributes: { by: "ann" } });
});

t.test("events of the cluster say who requested a change", async t => {
  const store = new MemoryStore();
  const log = new SwarmEventLog(store);
  const picture = new Picture();
  picture.apply({ kind: "ready", index: 0, cluster: "" });
  const told: string[] = [];
  store.onCommit(commit => {
    const { index, nowMs: atMs, by } = commit;
    for (const change of changesOf(commit)) {
      const seen = picture.apply({ ...change, index, atMs, ...(by && { by }) });
      const event = seen === null ? null : eventOf(picture, seen);
      if (event !== null) told.push(formatEvent({ ...event, timeMs: NOW }).slice(25));
    }
  });
  const row = { id: "c1", spec: { Name: "motd", Data: "" } };
  await store.submit([{ op: "create", table: "configs", row }], never);
  await store.submit([{ op: "delete", table: "configs", id: "c1" }], never, "ann");
  t.strictSame(told, ["config create c1 (name=motd)", "config remove c1 (name=motd, by=ann)"]);
  t.strictSame(
    log.recent().map(({ attributes }) => attributes),
    [{ name: "motd" }, { name: "motd", by: "ann" }],
  );
});
