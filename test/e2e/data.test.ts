import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { census, labUnavailable, must, startLab, swarmd, tasksOf, until } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { DESCRIBE_FILES, MAKE_ODD_FILES } from "../support/odd-files.ts";

/** Tests docs/data/volumes.md on real Engines: tasks go to their data, and the data can move. */

const STACK = `services:
  backup:
    image: swarmd/app:1
    volumes: ["db:/db:ro"]
    deploy: { placement: { constraints: ["node.role==worker"] } }
  db:
    image: swarmd/app:1
    volumes: ["db:/data"]
    deploy:
      labels: { swarmd.data: keep }
      restart_policy: { delay: 0s }
  wiki:
    image: swarmd/app:1
    volumes: ["pages:/data:ro"]
    deploy: { restart_policy: { delay: 0s } }
volumes: { db: {}, pages: {} }
`;

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("local volumes", { skip }, async t => {
  const lab = await startLab(t, "data", { managers: 1, workers: 2 });
  const m1 = lab.host("m1");
  const file = join(lab.dir, "shop.yml");
  await writeFile(file, STACK);
  const deploy = () =>
    swarmd(m1, ["stack", "deploy", "--resolve-image", "never", "-c", file, "shop"]);
  const containers = async (service: string) =>
    (await census(lab.hosts())).filter(({ name }) => name.startsWith(`shop_${service}.`));
  const hostOf = async (service: string, not?: LabHost): Promise<LabHost> => {
    const one = await until(`${service} runs`, async () => {
      const all = await containers(service);
      return all.length === 1 ? all.find(({ host }) => host !== not?.name) : undefined;
    });
    return lab.host(one.host);
  };
  const inFolder = async (host: LabHost, volume: string, script: string): Promise<string> => {
    const dir = await host.docker(["volume", "inspect", "-f", "{{.Mountpoint}}", volume]);
    return host.exec(["sh", "-c", script, "sh", dir.trim()]);
  };
  const errors = async (service: string): Promise<string> =>
    (await tasksOf(m1, `shop_${service}`)).map(({ Status }) => Status.Err ?? "").join("\n");
  const shell = (script: string) => m1.tryExec(["sh", "-c", script], { cwd: lab.dir });
  const activate = ({ name }: LabHost) =>
    must(m1, "node", "update", "--availability", "active", name);
  const otherWorker = (host: LabHost): LabHost => lab.host(host.name === "w1" ? "w2" : "w1");

  const deployed = await deploy();
  const first = await hostOf("db");
  await inFolder(first, "shop_db", MAKE_ODD_FILES);
  const files = await inFolder(first, "shop_db", DESCRIBE_FILES);

  await t.test("the users of a kept volume run on a node that suits them all", async t => {
    t.match(deployed.stderr, /shop_wiki starts without the data of volume shop_pages if its node/);
    t.notMatch(deployed.stderr, /shop_db/);
    t.not(first.name, "m1");
    t.equal((await hostOf("backup")).name, first.name);
    t.match(files, /sparse: 1/);
  });

  await t.test("a volume that is only read is found again after the stack was removed", async t => {
    const home = await hostOf("wiki");
    await inFolder(home, "shop_pages", 'echo text >"$1/page"');
    await must(m1, "service", "update", "--force", "--update-monitor", "0s", "shop_wiki");
    t.equal((await hostOf("wiki")).name, home.name);
    await must(m1, "stack", "rm", "shop");
    await until("the stack is gone", async () => (await census(lab.hosts())).length === 0);
    t.match(
      await must(m1, "volume", "ls"),
      /^VOLUME.*\nshop_db +\S+ +shop_db +1 +Left \(latest data\)\n$/,
    );
    await until("the stack is deployed", async () => (await deploy()).code === 0);
    t.equal((await hostOf("wiki")).name, home.name);
    t.equal((await hostOf("db")).name, first.name);
  });

  await t.test("a drain says what stays behind, and the user can go back to it", async t => {
    const home = await hostOf("wiki");
    const named = /volume shop_pages stays behind on \S+, and shop_wiki will start elsewhere/;
    t.match((await swarmd(m1, ["plan", "drain", home.name])).stdout, named);
    t.match(await swarmd(m1, ["node", "drain", home.name]), { code: 2, stderr: /add --yes/ });
    t.match(await swarmd(m1, ["node", "drain", "--yes", home.name]), { code: 0, stderr: named });
    const next = await hostOf("wiki", home);
    t.match(await errors("wiki"), `shop_pages stays behind on node ${home.name} (drained)`);
    const behind = new RegExp(
      `shop_pages +${home.name} +\\d\\S* ?\\S+ +.* ago +shop_wiki +not kept +Left behind`,
    );
    await until("the list", async () => behind.test(await must(m1, "volume", "ls", "--all")));
    t.notMatch(await must(m1, "volume", "ls"), /shop_pages/);
    await activate(home);
    const overwriting = await swarmd(m1, ["volume", "move", "--yes", "shop_pages", home.name]);
    t.match(overwriting, { code: 1, stderr: /has another volume shop_pages with data/ });
    await must(m1, "volume", "use", `${home.name}/shop_pages`);
    t.equal((await hostOf("wiki", next)).name, home.name);
    await must(m1, "volume", "rm", `${next.name}/shop_pages`);
    t.notMatch(await next.docker(["volume", "ls", "-q"]), /shop_pages/);
  });

  await t.test("a volume moves with all its users, and arrives the same", async t => {
    const target = otherWorker(first);
    t.match(await swarmd(m1, ["volume", "move", "shop_db", "m1", "--yes"]), {
      code: 1,
      stderr: /node m1 cannot run the tasks \(scheduling constraints/,
    });
    t.match(await swarmd(m1, ["volume", "move", "shop_db"]), {
      code: 2,
      stdout: new RegExp(
        `shop_db \\(.*\\) from ${first.name} to ${target.name}.\n.*shop_backup, shop_db run`,
      ),
      stderr: /add --yes/,
    });
    await must(m1, "volume", "move", "--yes", "shop_db", target.name);
    t.equal((await hostOf("db", first)).name, target.name);
    t.equal((await hostOf("backup", first)).name, target.name);
    t.equal(await inFolder(target, "shop_db", DESCRIBE_FILES), files);
    t.match(
      await must(m1, "volume", "ls"),
      new RegExp(`shop_db +${first.name} +shop_db +1 +Left\n`),
    );
    const labels = await target.docker(["volume", "inspect", "-f", "{{.Labels}}", "shop_db"]);
    t.match(labels, "com.docker.stack.namespace:shop");
    await until(
      "no stage is left",
      async () => !/stage/.test(await target.docker(["volume", "ls"])),
    );
  });

  await t.test("kept data waits for its drained node, or goes with it", async t => {
    const home = await hostOf("db");
    const wiki = await hostOf("wiki");
    await must(m1, "volume", "move", "--yes", "shop_pages", wiki.name === "m1" ? first.name : "m1");
    t.match(
      (await swarmd(m1, ["node", "drain", "--yes", "--wait", home.name])).stderr,
      /shop_db will wait/,
    );
    t.match(
      await errors("db"),
      `waits for node ${home.name} (drained), because it has volume shop_db`,
    );
    t.strictSame(await containers("db"), []);
    await activate(home);
    await hostOf("db");
    await must(m1, "node", "drain", "--move-data", "--wait", home.name);
    t.equal((await hostOf("db", home)).name, first.name);
    t.equal(await inFolder(first, "shop_db", DESCRIBE_FILES), files);
    t.equal(await inFolder(await hostOf("wiki"), "shop_pages", 'cat "$1/page"'), "text\n");
    await activate(home);
  });

  await t.test("an archive has the whole volume, and a bad one changes nothing", async t => {
    t.match(await shell("swarmd volume export shop_db >db.tar"), { code: 0, stderr: /^$/ });
    t.match(await shell("swarmd volume import m1/shop_copy <db.tar"), { code: 0 });
    t.equal(await inFolder(m1, "shop_copy", DESCRIBE_FILES), files);
    t.match(await shell("swarmd volume export shop_db >/dev/full"), {
      code: 1,
      stderr: /^cannot write the output: ENOSPC.*\n$/,
    });
    t.match(await shell("swarmd volume import shop_db </dev/zero"), {
      code: 1,
      stderr: /stop it first/,
    });
    t.match(await shell("head -c 5120 db.tar | swarmd volume import shop_copy"), {
      code: 1,
      stderr: /the archive was not imported/,
    });
    t.equal(await inFolder(m1, "shop_copy", DESCRIBE_FILES), files);
    const { stdout } = await shell("swarmd volume import m1/shop_copy <db.tar");
    const [, replaced = ""] = /swarmd volume rm m1\/(shop_copy\.before-\S+)$/m.exec(stdout) ?? [];
    t.equal(
      await inFolder(m1, replaced, DESCRIBE_FILES),
      files,
      "an import keeps the earlier data",
    );
    await must(m1, "volume", "rm", `m1/${replaced}`);
    await eventually(async () => !/stage/.test(await m1.docker(["volume", "ls"])), {
      what: "the stages are removed",
    });
  });

  await t.test("an export fails if the data changes meanwhile", async t => {
    const [one] = await containers("db");
    await first.docker([
      "exec",
      "-d",
      one?.id ?? "",
      "sh",
      "-c",
      "while :; do date >/data/log; done",
    ]);
    await until("the log", () => inFolder(first, "shop_db", 'ls "$1/log"'));
    t.match(await shell("swarmd volume export shop_db >partial.tar"), {
      code: 1,
      stderr: /do not use the archive: .* changed during the export/,
    });
  });

  await t.test("a kept volume outlives the entry of its node", async t => {
    await must(first, "leave");
    await until("the entry is removed", () => must(m1, "node", "rm", first.name));
    await until("the reason", async () => (await errors("db")).includes(`${first.name} (removed)`));
    t.strictSame(await containers("db"), []);
    const token = (await must(m1, "join-token", "-q", "worker")).trim();
    await must(first, "join", "--token", token, m1.addr);
    t.equal((await hostOf("db")).name, first.name);
  });
});
