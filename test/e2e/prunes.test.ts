import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { census, labUnavailable, must, startLab, until, untilRunning } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** No prune of a real Engine deletes a kept volume, and removals on purpose still work. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("kept volumes and prunes", { skip }, async t => {
  const lab = await startLab(t, "prunes", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  const sorted = (text: string): string[] => text.split(/\s+/).filter(Boolean).sort();
  const volumes = async () => sorted(await m1.docker(["volume", "ls", "-q"]));
  const holds = async () => sorted(await m1.docker(["ps", "-qf", "label=swarmd.keeps-volumes"]));
  const untilHeld = (count: number) =>
    until(`one container holds ${count} volumes`, async () => {
      const [id, other] = await holds();
      if (id === undefined || other !== undefined) return false;
      return Number(await m1.docker(["inspect", "-f", "{{len .Mounts}}", id])) === count;
    });
  // Older Engines refuse the filter `all`, and prune named volumes without it.
  const prune = () =>
    m1.exec([
      "sh",
      "-c",
      "docker system prune -af --volumes; docker volume prune -f --filter all=true || docker volume prune -f",
    ]);
  const create = async (name: string, ...flags: string[]) => {
    const mount = ["--mount", `src=${name},dst=/data`];
    await must(m1, "service", "create", "-d", "--name", name, ...mount, ...flags, "swarmd/app:1");
    await untilRunning(m1, name, 1);
  };

  for (const name of ["db", "stopped", "removed"]) await create(name);
  await create("cache", "--label", "swarmd.data=disposable");
  await must(m1, "exec", "db.1", "sh", "-c", "echo orders >/data/rows");
  await must(m1, "scale", "-d", "stopped=0");
  await must(m1, "service", "rm", "removed");
  await until("two tasks are left", async () => (await census([m1])).length === 2);
  const directory = join(lab.dir, "imported");
  await mkdir(directory);
  await writeFile(join(directory, "rows"), "new");
  await must(m1, "volume", "import", "m1/stopped", directory);
  await must(m1, "volume", "import", "m1/stopped", directory);
  await must(m1, "node", "update", "--availability", "drain", "m1");
  await until("no task runs", async () => (await census([m1])).length === 0);
  const setAside = (await volumes()).filter(name => name.startsWith("stopped.before-"));
  const kept = ["db", "removed", "stopped", ...setAside];

  await t.test("a prune takes only the cache", async t => {
    t.ok(setAside.length > 0, "an import has set data aside");
    await untilHeld(kept.length);
    await prune();
    t.strictSame(await volumes(), kept);
  });

  await t.test("the hold cannot reach the data", async t => {
    const pid = (await m1.docker(["inspect", "-f", "{{.State.Pid}}", ...(await holds())])).trim();
    t.notMatch(await m1.exec(["cat", `/proc/${pid}/mountinfo`]), /_data/);
  });

  await t.test("the protection returns with the Engine, without swarmd", async t => {
    await m1.stop();
    await m1.restartEngine();
    await prune();
    t.strictSame(await volumes(), kept);
    await m1.start();
    await until("the leader", () => must(m1, "node", "update", "--availability", "active", "m1"));
    await untilRunning(m1, "db", 1);
    t.equal((await must(m1, "exec", "db.1", "cat", "/data/rows")).trim(), "orders");
  });

  await t.test("volumes can be removed on purpose, and the others stay protected", async t => {
    for (const name of setAside) await must(m1, "volume", "rm", `m1/${name}`);
    await m1.swarmDocker(["volume", "rm", "removed"]);
    await t.rejects(m1.swarmDocker(["volume", "rm", "db"]), /volume is in use/);
    await untilHeld(2);
    t.strictSame(await volumes(), ["cache", "db", "stopped"]);
  });

  await t.test("the protection ends with a label, and with leave", async t => {
    await must(m1, "service", "update", "-d", "--label-add", "swarmd.data=disposable", "stopped");
    await untilHeld(1);
    await prune();
    t.strictSame(await volumes(), ["cache", "db"]);
    await must(m1, "leave", "--force");
    t.equal(await m1.docker(["ps", "-aqf", "name=swarmd-keeps-volumes"]), "");
    t.equal(await m1.docker(["images", "-q", "swarmd-keeps-volumes"]), "");
    t.strictSame(await volumes(), ["cache", "db"]);
  });
});
