import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import t from "tap";
import { formCluster } from "../lab/cluster.ts";
import type { LabHost } from "../lab/lab.ts";
import { labUnavailable, must, nodeOf, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, releaseUnavailable } from "../support/releases.ts";

/** A cluster is upgraded and restores a project. Then it takes the way back of docs/operate/upgrading.md. */

const PRESENT = resolve(import.meta.dirname, "../../dist/swarmd.js");
const COMPOSE_FILE = `name: shop
x-app: &app { image: "swarmd/app:1", restart: always }
services:
  db: { <<: *app, volumes: ["db:/data"], deploy: { placement: { constraints: [node.hostname==m2] } } }
  media: { <<: *app, volumes: ["uploads:/data"], deploy: { placement: { constraints: [node.hostname==w1] } } }
volumes: { db: {}, uploads: {} }
`;
t.setTimeout(NO_TIMEOUT);

async function restartAs(program: string, ...hosts: readonly LabHost[]): Promise<void> {
  process.env["SWARMD_BIN"] = program;
  for (const host of hosts) await host.stop().then(() => host.start());
}

function inTasks(via: LabHost, script: string): Promise<string[]> {
  const run = async (task: string) => (await must(via, "exec", task, "sh", "-c", script)).trim();
  return until("both services run", () => Promise.all(["shop_db.1", "shop_media.1"].map(run)));
}

for (const release of RELEASES.slice(-1)) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`from release ${release.name}, and back`, { skip }, async t => {
    const released = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = released;
    const lab = await startLab(t, "downgrade", { mode: "bare", managers: 2, workers: 1 });
    const [m1, m2, w1] = [lab.host("m1"), lab.host("m2"), lab.host("w1")];
    const path = (name: string) => join(lab.dir, name);
    const present = (...args: string[]) =>
      m1.exec([process.execPath, PRESENT, ...args], { timeoutMs: 300_000 });
    await formCluster(lab.hosts());
    await writeFile(path("shop.yaml"), COMPOSE_FILE);
    await must(m1, "compose", "-f", path("shop.yaml"), "up");
    await mkdir(path("bucket"));
    await must(m1, "bucket", "set", path("bucket"), "--recovery-file", path("shop.recovery"));
    await must(m1, "bucket", "backup");
    await must(m1, "backup", path("cluster.backup"));
    const oldEntries = [await nodeOf(m1, "m1"), await nodeOf(m1, "m2")];

    await restartAs(PRESENT, m2, m1);
    await inTasks(m1, "echo first >/data/word");
    await must(m1, "compose", "-p", "shop", "backup");
    await inTasks(m1, "echo damaged >/data/word");
    const restore = () => present("compose", "-p", "shop", "restore", "--yes");
    await t.rejects(restore, /the cluster's version is still 0\.8/);
    await restartAs(PRESENT, w1);
    await until("the project is restored", restore);
    t.strictSame(
      await inTasks(m1, "cat /data/word"),
      ["first", "first"],
      "with the old node's backup",
    );

    await inTasks(m1, "echo newest >/data/word");
    for (const host of [m1, m2]) await must(host, "leave", "--force");
    await restartAs(released, m1, m2, w1);
    await w1.exec(["sh", "-c", "docker rm -f $(docker ps -aqf label=swarmd.keeps-volumes)"]);
    await must(m1, "restore", path("cluster.backup"), "--advertise-addr", m1.addr);
    const token = (await must(m1, "join-token", "-q", "manager")).trim();
    await must(m2, "join", "--token", token, `${m1.addr}:2377`);
    for (const { ID } of oldEntries)
      await until("the old entry is removed", () => must(m1, "node", "rm", ID));
    await until("the copy is chosen", () => must(m1, "volume", "use", "m2/shop_db"));
    t.strictSame(await inTasks(m1, "cat /data/word"), ["newest", "newest"], "no write is lost");
    await must(m1, "bucket", "resume");
    await must(m1, "bucket", "backup");
    t.match(await swarmd(m1, ["bucket", "check"]), { code: 0 }, "backups continue");
  });
}
