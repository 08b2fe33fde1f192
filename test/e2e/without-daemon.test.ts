import t from "tap";
import { labUnavailable, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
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
  const reaches = async (from: typeof db, host = "db") => / v1 /.test(await rig.page(from, host));
  const inNetworks = async (command: string) =>
    w1.exec(["sh", "-c", `ip -all netns exec ${command}`]);

  for (const end of ["stop", "kill"] as const) {
    await t.test(`after a ${end}`, async t => {
      await w1[end]();
      await until("its containers find names", () => reaches(db));
      await until("the node is down", async () =>
        /w1 +Down/.test(await m1.swarmDocker(["node", "ls"])),
      );
      const later = await start(`after-${end}`, "m1");
      const [v4] = await rig.lookUp(later, "db", "a");
      const [v6] = await rig.lookUp(later, "db", "aaaa");
      t.ok(await reaches(later, v4), "it answers a task that it has never heard of");
      t.ok(await reaches(later, `[${v6}]`), "with IPv6 too");

      await w1.start();
      await until("its containers find the new name", () => reaches(db, `after-${end}`));
      await until(
        "the stand-in has left no route",
        async () => !/fwmark/.test(await inNetworks("ip -6 rule")),
      );
      t.notMatch(await inNetworks("nft list tables"), /swback/);
      t.ok(await reaches(later));
      t.equal((await one("db")).id, db.id);
    });
  }
});
