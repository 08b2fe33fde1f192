import t from "tap";
import { SwarmEventLog } from "../../../src/control/swarm-events.ts";
import { SwarmEventRelay } from "../../../src/daemon/node/event-relay.ts";
import { snapshotOf } from "../../../src/state/feed/core/changes.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, createService } from "../../support/rows.ts";

t.test("readers of events stay while the node is demoted and promoted", async t => {
  const [first, second] = [new MemoryStore(), new MemoryStore()];
  const relay = new SwarmEventRelay();
  const got: string[] = [];
  const stop = relay.subscribe(({ id }) => void got.push(id));
  const join = (store: MemoryStore, id: string): void => {
    store.put({ op: "create", table: "nodes", row: aNode({ id }) });
  };
  t.strictSame(relay.recent(), []);
  relay.follow(new SwarmEventLog(first));
  join(first, "n1");
  relay.follow(null);
  join(first, "n2");
  const log = new SwarmEventLog(second);
  join(second, "n3");
  relay.follow(log);
  join(second, "n4");
  t.strictSame(
    got,
    ["n1", "n4"],
    "the events that a new manager reads from the old log are not repeated",
  );
  t.strictSame(
    relay.recent().map(({ id }) => id),
    ["n3", "n4"],
  );
  stop();
  join(second, "n5");
  t.equal(got.length, 2);
});

t.test("events and the feed show an image without a registry by its name", async t => {
  const store = new MemoryStore();
  const log = new SwarmEventLog(store);
  const specOf = (digit: string) => ({
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: `app:2@sha384:${digit.repeat(96)}` } },
  });
  store.put(...createService(aService({ id: "s", spec: specOf("a") })));
  store.put({ op: "patch", table: "services", id: "s", fields: { spec: specOf("b") } });
  t.strictSame(log.recent().at(-1)?.attributes, {
    name: "web",
    "image.old": "app:2",
    "image.new": "app:2",
  });
  t.match(JSON.stringify([...snapshotOf(store.view)]), '"image":"app:2"');
});
