import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { RELEASES } from "../support/releases.ts";
import { testUpgrade } from "../support/upgrade.ts";

t.setTimeout(NO_TIMEOUT);

t.test("the releases before the last one", async t => {
  for (const release of RELEASES.slice(0, -1)) await testUpgrade(t, release);
});
