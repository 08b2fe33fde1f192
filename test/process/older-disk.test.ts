import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { api, nodeOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startProcessLab } from "./test-lab.ts";

t.setTimeout(NO_TIMEOUT);

t.test("a manager that boots from an older snapshot of its disk votes again", async t => {
  const lab = await startProcessLab(t, "older-disk", { managers: 3, workers: 0, mode: "cluster" });
  const [m1, m3] = [lab.host("m1"), lab.host("m3")];
  const [data, image] = [join(m3.dir, "data"), join(m3.dir, "image")];
  const write = (Name: string) =>
    until(Name, async () => {
      await m3.request("POST", "/configs/create", { Name, Data: "eA==" });
      return api(m3, "GET", `/configs/${Name}`);
    });
  const { ID } = await nodeOf(m1, "m3");
  await m3.kill();
  cpSync(data, image, { recursive: true, verbatimSymlinks: true });
  await m3.start();
  await write("after-the-snapshot");
  await m3.kill();
  rmSync(data, { recursive: true });
  renameSync(image, data);

  await m3.start();
  await write("after-the-boot");
  await m1.kill();
  await write("with-its-vote");
  t.ok(await api(m3, "GET", "/configs/after-the-snapshot"));
  t.hasStrict(await nodeOf(m3, "m3"), { ID, Spec: { Role: "manager" } });
});
