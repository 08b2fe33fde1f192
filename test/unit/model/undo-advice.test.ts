import t from "tap";
import { undoAdvice } from "../../../src/model/answers/undo-advice.ts";

t.test("the advice for a failed release's data brings back no code that was skipped", async t => {
  const saved = { release: 4, atMs: 1_500 };
  const command = (verb: string) => `swarmd compose -p shop ${verb} --at 1970-01-01T00:00:01.500Z`;
  const afterRollback = (returnsTo: number, more = {}) =>
    undoAdvice("shop", { state: "rolled back", returnsTo, ...more }, saved);
  const both = { command: command("rollback --data 4"), caveats: [] };
  t.strictSame(afterRollback(4), both);
  t.strictSame(undoAdvice("shop", { state: "failed" }, saved), both);
  t.strictSame(afterRollback(2), {
    command: command("restore"),
    caveats: ["That keeps what release 4 did to the data"],
  });
  const failure = { keptImages: ["shop_db"] };
  t.strictSame(afterRollback(2, { failure }), both, "a kept image would convert the data again");
});
