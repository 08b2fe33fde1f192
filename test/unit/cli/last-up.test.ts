import t from "tap";
import { failedUp, noteUp } from "../../../cli/compose/last-up.ts";

t.test("an undo finds the failed up, whether that has named the project or not", async t => {
  process.env["TMPDIR"] = t.testdir();
  const context = { warn: (text: string) => void t.fail(text) };
  for (const flags of [{}, { projectName: "shop" }]) {
    await noteUp(context, flags, 0);
    t.equal(await failedUp("shop"), 0);
    await noteUp(context, flags, null);
  }
  await noteUp(context, {}, 0);
  await noteUp(context, { projectName: "staging" }, 7);
  t.strictSame([await failedUp("shop"), await failedUp("staging")], [null, 7]);
});
