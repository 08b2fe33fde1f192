import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { LEASE_MS } from "../../src/model/volumes/standbys.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  census,
  disturbances,
  labUnavailable,
  must,
  startLab,
  swarmd,
  tasksOf,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import {
  missingIn,
  NumberedWriter,
  PATIENCE_MS,
  spanOf,
  untilStandby,
} from "../support/standbys.ts";

/** The life of a compose project with a standby. standby-programs.test.ts has real databases. */

/** It mounts a single file, and shares a volume with a service that has no label. */
const composeFile = (data: string): string => `
services:
  db:
    image: swarmd/web:1
    user: nobody
    environment: { PORT: "8000" }
    ports: ["8080:8000"]
    labels: { swarmd.data: ${data} }
    volumes: ["data:/var/tmp", "./put:/www/cgi-bin/put", "uploads:/uploads"]
  thumbs:
    image: swarmd/app:1
    volumes: ["uploads:/uploads"]
volumes: { data: {}, uploads: {} }
`;
const PUT = `#!/bin/sh
echo "$QUERY_STRING" >>/var/tmp/log && sync /var/tmp/log && printf '\\r\\n%s' "$HOSTNAME"
`;

t.setTimeout(NO_TIMEOUT);

t.test("a project with a standby", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "standby", { managers: 3, workers: 0 });
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "shop");
  await mkdir(dir);
  await writeFile(join(dir, "put"), PUT, { mode: 0o755 });
  const deploy = async (data: string): Promise<string> => {
    await writeFile(join(dir, "compose.yaml"), composeFile(data));
    return m1.exec(["env", "-C", dir, "swarmd", "compose", "up"], { timeoutMs: PATIENCE_MS });
  };
  const writerOn = (host: LabHost, first: number): Promise<NumberedWriter> => {
    const write = `timeout 3 wget -qO- "http://${host.addr}:8080/cgi-bin/put?$n" | grep .`;
    return NumberedWriter.start(host, { image: "busybox", write, first });
  };
  const folderOf = (host: LabHost, name: string): string =>
    `${host.paths.docker}/volumes/${name}/_data`;
  const logOn = (host: LabHost, name = "shop_data") =>
    host.exec(["cat", `${folderOf(host, name)}/log`]);
  const status = async (via: LabHost): Promise<string> => (await swarmd(via, ["status"])).stdout;
  /** Follows the advice after a failover. Returns the names of the saved files. */
  const exportAndRemove = async (via: LabHost): Promise<string> => {
    const [, advice = ""] = /Next: (swarmd volume export .*)/.exec(await status(via)) ?? [];
    const script = `cd "$0" && HOME="$0" && ${advice} && cat *.tar | tar -it`;
    const files = await via.exec(["sh", "-c", script, lab.dir]);
    await must(via, "volume", "rm", ...(advice.match(/\w+\/\S+/g) ?? []));
    return files;
  };
  const hasPool = async (host: LabHost): Promise<boolean> =>
    (await host.tryExec(["test", "-e", `${host.paths.docker}/swarmd-pool.img`])).code === 0;

  const plan = await deploy("standby");
  t.match(
    plan,
    /shop_db: standby on another node; once that is armed, it fails over and loses at most 30 s.*quorum/,
  );
  t.notMatch(plan, "Cannot fail over");
  const first = await untilStandby(lab, m1, "shop_data");
  t.equal((await tasksOf(m1, "shop_db")).length, 1, "a new volume needs no restart");
  await until("status promises the failover", async () =>
    /No problems.*shop_data \(and 2 more\) fails over by itself/s.test(await status(m1)),
  );
  t.equal(
    await first.home.exec(["stat", "-c", "%a", `${first.home.paths.docker}-pool`]),
    "710\n",
    "users of the host cannot read it",
  );
  const outside = await writerOn(first.other, 1);
  let inside = await writerOn(first.home, 1_000_000);
  await Promise.all([outside.next(), inside.next()]);

  await t.test("a daemon that stops in order leaves no gate", async t => {
    const before = await census(lab.hosts());
    await first.home.stop();
    t.match(await swarmd(first.home, ["volume", "lift-gate", "--yes"]), {
      code: 1,
      stderr: /no container of this host has a gate/,
    });
    await first.home.start();
    await untilStandby(lab, first.other, "shop_data");
    t.strictSame(await disturbances(lab, before), []);
  });

  await t.test("without a quorum it falls silent, until the gate is lifted", async t => {
    await Promise.all([first.standby.kill(), first.other.kill()]);
    const isSilent = async () =>
      Date.now() - ((await inside.acknowledged()).at(-1)?.atMs ?? 0) > 5_000;
    await until("the service is silent", isSilent);
    await first.home.kill();
    t.match(
      await must(first.home, "volume", "lift-gate", "--yes"),
      "Lifted the gate of 2 containers",
    );
    await inside.next();
    await Promise.all(lab.hosts().map(host => host.start()));
  });

  await t.test("a home that shuts down loses nothing, and no hour of rest follows", async t => {
    const { answer: server } = await outside.next();
    const { home, standby, other } = await untilStandby(lab, first.other, "shop_data");
    await home.shutdown();
    await outside.next(Date.now(), ({ answer }) => answer !== server);
    const writes = await outside.acknowledged();
    t.strictSame(missingIn(await logOn(standby), writes), []);
    await home.poweron();
    const isAdvised = async () =>
      /without a loss.*?Next: swarmd (volume rm [^\n]*)/s.exec(await status(other));
    const [, advice = ""] = await until("the old data is set aside", isAdvised, PATIENCE_MS);
    await must(other, ...advice.split(" "));
    await untilStandby(
      lab,
      other,
      "shop_data",
      ({ hostname, isArmed }) => isArmed && hostname === home.name,
    );
    inside = await writerOn(standby, 2_000_000);
  });

  const { home, standby, other } = await untilStandby(lab, first.other, "shop_data");
  await t.test("a home that is cut off falls silent before the standby takes over", async t => {
    const { answer: server } = await outside.next();
    await home.cut();
    const taken = await outside.next(Date.now(), ({ answer }) => answer !== server);
    await home.heal();
    const isNamed = async () =>
      /newer data is kept in \w+\/(shop_data\.before-[\d-]+)/.exec(await status(other));
    const [, kept = ""] = await until("the old data is set aside", isNamed, PATIENCE_MS);
    await inside.stop();
    const all = [...(await inside.acknowledged()), ...(await outside.acknowledged())];
    const old = all.filter(({ answer }) => answer === server);
    t.ok(
      old.every(({ atMs }) => atMs < taken.atMs),
      "two copies never acknowledge writes at once",
    );
    const lost = missingIn(await logOn(standby), all);
    t.ok(lost.length > 0 && spanOf(lost) <= LEASE_MS, `${spanOf(lost)} ms of writes are lost`);
    t.strictSame(missingIn(await logOn(home, kept), lost), [], "they stay on the old host");
    t.match(await swarmd(other, ["status"]), {
      code: 1,
      stdout: `failed over to ${standby.name} with the data of`,
    });
    await untilStandby(lab, other, "shop_data", ({ hostname }) => hostname === home.name);
    t.match(await swarmd(other, ["volume", "use", `${home.name}/${kept}`]), {
      code: 1,
      stderr: /no service mounts volume/,
    });
    t.match(await exportAndRemove(other), "./log");
    t.notMatch(await status(other), "failed over to");
  });

  await t.test("a move to the standby loses nothing", async t => {
    t.match(
      (await swarmd(other, ["volume", "use", `${home.name}/shop_data`])).stderr,
      "lacks the last writes",
    );
    const sinceMs = Date.now();
    await must(other, "volume", "move", "--yes", "shop_data");
    await outside.next();
    t.equal((await census([home])).length, 2, "both services have followed");
    const writes = (await outside.acknowledged()).filter(({ atMs }) => atMs > sinceMs - 5_000);
    t.strictSame(missingIn(await logOn(home), writes), []);
  });

  await t.test("within the hour, a person promotes the standby", async t => {
    await untilStandby(lab, other, "shop_data", ({ hostname }) => hostname === standby.name);
    await home.poweroff();
    const isAdvised = async () => /Next: swarmd (volume use --force .*)/.exec(await status(other));
    const [, advice = ""] = await until("status names the command", isAdvised);
    await must(other, ...advice.split(" "));
    await outside.next();
    await home.poweron();
    await until(
      "the pool is mounted after the boot",
      async () => (await status(other)).includes("is kept in"),
      PATIENCE_MS,
    );
    t.match(await must(other, "volume", "ls", "--all"), /shop_data\.before-\S+ +\w+ +\d+ KiB/);
  });

  await t.test("without the label, the volumes leave the pool", async t => {
    const sinceMs = Date.now();
    t.match(await deploy("keep"), "its standby is removed, for which it restarts once");
    await exportAndRemove(other);
    const isGone = async () => !(await Promise.all(lab.hosts().map(hasPool))).includes(true);
    await until("no host has a pool", isGone, PATIENCE_MS);
    await outside.next();
    const writes = (await outside.acknowledged()).filter(({ atMs }) => atMs > sinceMs);
    t.strictSame(missingIn(await logOn(standby), writes), []);
  });

  await t.test("with the label, they enter it while the service runs", async t => {
    const sinceMs = Date.now();
    t.match(await deploy("standby"), "It restarts once for that");
    await untilStandby(lab, other, "shop_data");
    await outside.next();
    const writes = (await outside.acknowledged()).filter(({ atMs }) => atMs > sinceMs);
    t.strictSame(missingIn(await logOn(standby), writes), []);
  });

  await t.test("without its pool, the service does not start empty", async t => {
    const file = `${standby.paths.docker}/swarmd-pool.img`;
    await standby.stop();
    await standby.poweroff();
    await other.exec(["mv", file, `${file}.away`]);
    await standby.poweron();
    const says = async () =>
      (await must(other, "ps", "--no-trunc", "shop_db")).includes("is in the node's pool, but");
    await until("ps names the pool", says, PATIENCE_MS);
    t.strictSame(await census([standby]), []);
    const isAdvised = async () =>
      /has lost the data.*Next: swarmd (volume use \S+ \S+)/s.exec(await status(other));
    const [, advice = ""] = await until("status names the standby", isAdvised);
    t.notOk(await hasPool(standby), "no new pool takes its place");
    await must(other, ...advice.split(" "));
    await outside.next();
  });
});
