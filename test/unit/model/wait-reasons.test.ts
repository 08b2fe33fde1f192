import { readFileSync } from "node:fs";
import t from "tap";
import { waitReason, waitReasonRows } from "../../../src/model/state/wait-reasons.ts";

t.test("the life of a task lists all reasons why it waits", async t => {
  const page = readFileSync("docs/design/task-life.md", "utf8");
  const shown = page.split("\n").filter(line => waitReasonRows().includes(line));
  t.strictSame(
    shown,
    waitReasonRows(),
    "copy the rows of waitReasonRows() into docs/design/task-life.md",
  );
});

t.test("a reason names its values", async t => {
  t.equal(
    waitReason("home", { node: "w1", state: "down", reason: "it has {volume}" }),
    "waits for node w1 (down), because it has {volume}",
  );
  t.equal(waitReason("maxReplicas", {}), "max replicas per node limit exceed");
});
