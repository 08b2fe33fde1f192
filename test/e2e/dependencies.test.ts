import t from "tap";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testCompanions } from "./dependencies/companions.ts";
import { testOrder } from "./dependencies/order.ts";

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("services that depend on others", { skip }, async t => {
  const lab = await startLab(t, "dependencies", { managers: 3, workers: 1 });
  await t.test("companions", t => testCompanions(t, lab));
  await t.test("the order of services", t => testOrder(t, lab));
});
