import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import t from "tap";
import type { MeshStatus } from "../../src/model/answers/data-path-status.ts";
import { attemptsDuring, failed, lookUp } from "../support/attempts.ts";
import { api, labUnavailable, must, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { overlayRig } from "../support/overlay-rig.ts";

/** Tests that a database stays in use while the daemon of its host is away. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a host without its daemon", { skip }, async t => {
  const rig = await overlayRig(t, "away", { managers: 1, workers: 2 });
  const { m1, create, serving, one } = rig;
  const w1 = rig.lab.host("w1");
  await m1.swarmDocker(["network", "create", "-d", "overlay", "--ipv6", "shop"]);
  const start = async (name: string, host: string, ...flags: string[]) => {
    const place = ["--network", "shop", "--constraint", `node.hostname==${host}`];
    await create(name, ...place, ...flags, "swarmd/web:1");
    await serving(name, 1);
    return one(name);
  };
  const db = await start("db", "w1", "--label", "swarmd.data=keep", "--mount", "src=db,dst=/data");
  const mesh = () => api<MeshStatus>(m1, "GET", "/swarmd/v1/mesh");
  const pid = Number(await w1.docker(["inspect", "-f", "{{.State.Pid}}", db.id]));
  const [, server = ""] = (await rig.inside(db, "cat", "/etc/resolv.conf")).split(/\s/);
  const inDb = w1.execCommand(["nsenter", "-t", `${pid}`, "-n", process.execPath]);
  const reaches = async (from: typeof db, host = "db") => / v1 /.test(await rig.page(from, host));
  const inNetworks = async (command: string) =>
    w1.exec(["sh", "-c", `ip -all netns exec ${command}`]);

  await t.test("no look-up fails during a restart", async t => {
    const attempts = await attemptsDuring(inDb, lookUp(server, "db"), async () => {
      await w1.stop();
      await w1.start();
      await until(
        "the stand-in has ended",
        async () => !existsSync(join(dirname(w1.paths.socket), "names.sock")),
      );
    });
    t.strictSame(failed(attempts), []);
  });

  for (const end of ["stop", "kill"] as const) {
    await t.test(`after a ${end}`, async t => {
      await w1[end]();
      await until("its containers find names", () => reaches(db));
      await until("the node is down", async () =>
        /w1 +Down/.test(await m1.swarmDocker(["node", "ls"])),
      );
      await must(m1, "network", "rotate-keys", "--detach");
      const later = await start(`after-${end}`, "m1");
      const [v4] = await rig.lookUp(later, "db", "a");
      const [v6] = await rig.lookUp(later, "db", "aaaa");
      t.ok(await reaches(later, v4), "it answers a task that it has never heard of");
      t.ok(await reaches(later, `[${v6}]`), "with IPv6 too");
      await until("the others have the new keys", async () => (await mesh()).waitingFor.length < 2);
      t.match(await mesh(), {
        settled: false,
        waitingFor: exactly(["w1"]),
        withoutDaemon: exactly(["w1"]),
      });

      await w1.start();
      await until("its containers find the new name", () => reaches(db, `after-${end}`));
      await until(
        "the stand-in has left no route",
        async () => !/fwmark/.test(await inNetworks("ip -6 rule")),
      );
      await until("the rotation ends", async () => (await mesh()).settled);
      t.notMatch(await inNetworks("nft list tables"), /swback/);
      t.ok(await reaches(later));
      t.equal((await one("db")).id, db.id);
    });
  }
});
