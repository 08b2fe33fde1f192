import t from "tap";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { testManagers } from "./access/managers.ts";
import { testRoles } from "./access/roles.ts";

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("access from other machines", { skip }, async t => {
  const daemonArgs = [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
  const lab = await startLab(t, "access", { managers: 3, workers: 1, daemonArgs });
  await t.test("people with each role use one project", t => testRoles(t, lab));
  // This part is the last, because it leaves only one manager.
  await t.test("admins use any manager", t => testManagers(t, lab));
});
