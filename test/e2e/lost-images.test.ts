import t from "tap";
import { programsUnavailable } from "../lab/programs.ts";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testPrunes } from "./lost-images/prunes.ts";
import { testLostRegistry } from "./lost-images/registry.ts";

const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("images whose source is gone", { skip }, async t => {
  const lab = await startLab(t, "lost-images", { managers: 1, workers: 1 });
  await t.test("a failover needs no registry", t => testLostRegistry(t, lab));
  // This part is the last, because it prunes the lab's images.
  await t.test("a project outlasts down and prunes", t => testPrunes(t, lab));
});
