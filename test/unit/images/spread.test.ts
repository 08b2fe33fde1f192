import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { MS_PER_HOUR } from "../../../src/base/units.ts";
import { spreadImages } from "../../../src/images/spread.ts";
import type { QuestionCarrier } from "../../../src/model/node/ask.ts";
import { aSpec } from "../../support/control-calls.ts";
import { aNode, aService, createService } from "../../support/rows.ts";
import { aWorld } from "../../support/scheduler-world.ts";
import { elapse } from "../../support/virtual-run.ts";

const PINNED = `app:1@sha256:${"a".repeat(64)}`;

t.test(
  "managers with room pull pinned images, and a refusal is repeated ever more rarely",
  async t => {
    const { store, clock } = aWorld();
    for (const [raftId, id] of ["worker", "full", "refused", "fine"].entries()) {
      const node = aNode({ id });
      const disk = {
        totalBytes: 100,
        freeBytes: id === "full" ? 10 : 50,
        totalInodes: 0,
        freeInodes: 0,
      };
      store.put({
        op: "create",
        table: "nodes",
        row: { ...node, description: node.description && { ...node.description, disk } },
      });
      if (id !== "worker")
        store.put({ op: "create", table: "members", row: { id, nodeId: id, raftId, addr: id } });
    }
    for (const [id, Image] of Object.entries({ a: PINNED, b: PINNED, c: "app:latest" }))
      store.put(
        ...createService(
          aService({ id, spec: aSpec(id, { TaskTemplate: { ContainerSpec: { Image } } }) }),
        ),
      );
    const asked: string[] = [];
    const carrier: QuestionCarrier = {
      ask: async nodeId => {
        asked.push(nodeId);
        return { lack: nodeId === "refused" ? "denied" : "" };
      },
    };
    const stop = new AbortController();
    t.teardown(() => stop.abort());
    void spreadImages({ store, clock, carrier, logger: silentLogger }, stop.signal);
    await elapse(clock, 1);
    t.strictSame(asked.sort(), ["fine", "refused"]);
    await elapse(clock, 2 * MS_PER_HOUR);
    asked.length = 0;
    await elapse(clock, MS_PER_HOUR);
    t.strictSame(
      ["fine", "refused"].map(id => asked.filter(one => one === id).length),
      [12, 1],
    );
  },
);
