import t from "tap";
import {
  census,
  disturbances,
  labUnavailable,
  must,
  startLab,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/**
 * Tests options that depend on the Engine's version: older ones refuse them, newer ones apply them.
 */

const APP = "swarmd/app:1";
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("the Engine of a host", { skip }, async t => {
  const lab = await startLab(t, "engine", {
    managers: 1,
    workers: 0,
    engineArgs: ["--live-restore"],
  });
  const m1 = lab.host("m1");
  const version = (await m1.docker(["version", "--format", "{{.Server.Version}}"])).trim();
  const create = (name: string, ...args: string[]): Promise<string> =>
    must(m1, "service", "create", "-d", "--name", name, ...args, APP);

  await t.test("containers continue while it restarts", async t => {
    await create("web");
    const tasks = await untilRunning(m1, "web", 1);
    const before = await census([m1]);
    await m1.restartEngine();
    await must(m1, "service", "scale", "-d", "web=2");
    const after = await untilRunning(m1, "web", 2);
    t.ok(after.some(({ ID }) => ID === tasks[0]?.ID));
    t.strictSame(await disturbances(lab, before), []);
  });

  const FEATURES = [
    {
      since: 26,
      mount: "type=volume,source=data,target=/data,volume-subpath=inner",
      prepare: ["mkdir", "-p", "/data/inner/here"],
    },
    { since: 28, mount: "type=image,source=busybox:latest,target=/data,image-subpath=etc" },
  ];
  for (const [i, { since, mount, prepare }] of FEATURES.entries()) {
    const name = `mount${i}`;
    await t.test(`${mount} on ${version}`, async t => {
      if (prepare !== undefined) {
        await m1.docker(["run", "--rm", "-v", "data:/data", "busybox", ...prepare]);
      }
      await create(name, "--mount", mount);
      if (Number.parseInt(version, 10) < since) {
        const error = await until("a reason", async () => (await tasksOf(m1, name))[0]?.Status.Err);
        t.match(error, `needs Docker Engine ${since}, m1 has ${version}`);
        return;
      }
      const [task] = await untilRunning(m1, name, 1);
      const id = task?.Status.ContainerStatus?.ContainerID ?? "";
      const listed = await m1.docker(["exec", id, "ls", "/data"]);
      t.match(listed, prepare === undefined ? "passwd" : /^here$/m);
    });
  }
});
