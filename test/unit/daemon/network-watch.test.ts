import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { watchNetwork } from "../../../src/daemon/leader/network-watch.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { settle } from "../../support/virtual-run.ts";

t.test("the leader probes rarely, and more often while a host is unreachable", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const term = new AbortController();
  let probes = 0;
  const probe = async () => {
    probes += 1;
    throw new Error("a failed probe does not end the term");
  };
  const running = watchNetwork(probe, { store, clock, logger: silentLogger }, term.signal);
  const inTenMinutes = async () => {
    probes = 0;
    for (let step = 0; step < 60; step++) {
      clock.advance(10_000);
      await settle();
    }
    return probes;
  };
  store.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
  t.equal(await inTenMinutes(), 0);
  store.put({ op: "create", table: "nodes", row: aNode({ id: "n2" }) });
  t.equal(await inTenMinutes(), 2);
  store.put({ op: "patch", table: "nodes", id: "n2", fields: { unreachableFrom: ["n1"] } });
  t.equal(await inTenMinutes(), 20);
  term.abort();
  await t.rejects(running);
});
