import t from "tap";
import { until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startProcessLab } from "./test-lab.ts";

t.setTimeout(NO_TIMEOUT);

t.test("the audit log names who changed what, and managers that are silent", async t => {
  const lab = await startProcessLab(t, "access-log", { managers: 2, workers: 0, mode: "cluster" });
  const [m1, m2] = [lab.host("m1"), lab.host("m2")];
  await m1.swarmd(["service", "create", "--detach", "--name", "shop_web", "swarmd/app:1"]);
  await m2.swarmd(["service", "scale", "--detach", "shop_web=2"]);
  t.match(
    await m1.swarmd(["service", "inspect", "--pretty", "shop_web"]),
    /\nChanged:\tby a user of m2's socket, /,
  );
  const log = () => m1.trySwarmd(["access", "log", "--project", "shop"]);
  const lines = (text: string): readonly string[] =>
    text
      .trim()
      .split("\n")
      .slice(1)
      .map(line => line.slice(20).trim().replace(/ {2,}/g, " | "));
  const created = "m1's socket | POST /services/create | shop_web | accepted";
  const scaled = "m2's socket | POST /services/{ref}/update | shop_web | accepted";
  await until("both managers answer", async () => (await log()).stderr === "");
  t.strictSame(lines((await log()).stdout), [created, scaled]);
  await m2.stop();
  const isAlone = (text: string): boolean =>
    text.startsWith("the requests to m2 are missing: The swarm does not have a leader.");
  await until("m1 answers without a leader", async () => isAlone((await log()).stderr));
  t.strictSame(lines((await log()).stdout), [created]);
});
