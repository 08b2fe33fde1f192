import t from "tap";
import { findLeaks } from "../leaks/build.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

t.test("nothing that a daemon repeats makes its memory grow", async t => {
  const { code, output } = await findLeaks(["--short"]);
  t.equal(code, 0, "`npm run leaks` tells which activity it is", { output });
  t.match(output, /^ok: .* assignments, .*\nok: .* job-run, /);
});
