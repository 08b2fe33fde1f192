import t from "tap";
import { importersIn } from "../../../scripts/test-runner/changes.ts";
import { nearestTests } from "../../../scripts/test-runner/nearest.ts";

const SELF = "test/unit/tests/nearest.test.ts";
/** It has a recorded time of minutes. */
const LONG = "test/unit/tests/sim-seeds.test.ts";

t.test("a change selects the tests that load it, however far away", async t => {
  const importers = await importersIn([SELF, "test/unit/model/hidden-values.test.ts"]);
  const chosen = (file: string) => nearestTests([SELF], [file], importers).chosen;
  for (const file of [SELF, "scripts/test-runner/nearest.ts", "scripts/test-runner/times.ts"])
    t.strictSame(chosen(file), [SELF], file);
  t.strictSame(chosen("src/model/access/masks.ts"), []);
});

t.test("only tests that load the change indirectly must fit into the time", async t => {
  const many = Array.from({ length: 100 }, (_, i) => `${i}.test.ts`);
  const importers = new Map([
    ["core.ts", ["near.test.ts", "wiring.ts"]],
    ["wiring.ts", [LONG, ...many, "core.ts"]],
  ]);
  const tests = [LONG, ...many, "near.test.ts"];
  t.strictSame(nearestTests(tests, ["core.ts"], importers), {
    chosen: ["near.test.ts", ...many.slice(0, 59)],
    others: [...many.slice(59), LONG],
  });
  t.strictSame(nearestTests([LONG, ...many], ["wiring.ts"], importers).others, []);
});
