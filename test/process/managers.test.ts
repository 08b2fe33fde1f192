import t from "tap";
import { nodeOf, nodesOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startProcessLab } from "./test-lab.ts";

/** Commands that must find the right one among several managers. */

t.setTimeout(NO_TIMEOUT);

t.test("two of four managers remain, and later hand over to a third", async t => {
  const lab = await startProcessLab(t, "managers", { managers: 4, workers: 0, mode: "cluster" });
  const [m1, m2, m3, m4] = [lab.host("m1"), lab.host("m2"), lab.host("m3"), lab.host("m4")];
  const untilManagers = (count: number) =>
    until(`${count} managers`, async () => {
      const managers = (await nodesOf(m3)).flatMap(({ ManagerStatus }) => ManagerStatus ?? []);
      return managers.length === count && managers.every(one => one.Reachability === "reachable");
    });
  await untilManagers(4);
  await m2.stop();
  await m1.swarmd(["node", "update", "--label-add", "last=write", "m1"]);
  await Promise.all([m1.kill(), m3.kill(), m4.kill()]);
  await Promise.all([m1.start(), m2.start()]);
  const force = ["init", "--force-new-cluster"];
  await t.rejects(m2.swarmd(force), /manager m1 .* has a newer state/);
  await m1.swarmd(force);
  t.strictSame((await nodeOf(m1, "m1")).Spec.Labels, { last: "write" });

  await m3.start();
  for (const name of ["m2", "m3"])
    await until(`${name} is back`, async () => (await nodeOf(m1, name)).Status.State === "ready");
  await m1.swarmd(["node", "promote", "m2", "m3"]);
  await untilManagers(3);
  t.match(await m1.swarmd(["node", "demote", "m1", "m2"]), /m2 demoted.*m1 demoted/s);
  await untilManagers(1);
});
