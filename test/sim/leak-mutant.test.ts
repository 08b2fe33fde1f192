import t from "tap";
import { type Edit, findLeaks } from "../leaks/build.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

t.test("a race against a promise that never settles is found", async t => {
  const edits: Edit[] = [["src/overlay/retrying-worker.ts", "firstOf([", "Promise.race(["]];
  const { code, output } = await findLeaks(["--short", "assignments"], { edits });
  t.match({ code, output }, { code: 1, output: /^LEAK: .* assignments$/m });
});
