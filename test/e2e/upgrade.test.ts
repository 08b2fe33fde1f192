import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { RELEASES } from "../support/releases.ts";
import { testUpgrade } from "../support/upgrade.ts";

t.setTimeout(NO_TIMEOUT);

t.test("the last release", async t => {
  for (const release of RELEASES.slice(-1)) await testUpgrade(t, release);
});
