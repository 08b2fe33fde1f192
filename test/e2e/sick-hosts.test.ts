import t from "tap";
import { HEALTH_PATH } from "../../src/model/state/edge.ts";
import { formCluster } from "../lab/cluster.ts";
import type { LabHost } from "../lab/lab.ts";
import { bootClone, SICKNESSES } from "../lab/sickness.ts";
import {
  httpGet,
  labUnavailable,
  leaderOf,
  must,
  nodeOf,
  runningOf,
  startLab,
  swarmd,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Hosts that fail half-way, as a user and a load balancer see them. */

t.setTimeout(NO_TIMEOUT);

t.test(
  "hosts that fail half-way",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "sick-hosts", {
      managers: 3,
      workers: 1,
      mode: "bare",
      daemonArgs: ["--http-addr=127.0.0.1:9323"],
    });
    const [m1, m2, m3, spare] = [lab.host("m1"), lab.host("m2"), lab.host("m3"), lab.host("w1")];
    await Promise.all([m1.useOwnDisk(), spare.poweroff()]);
    await formCluster([m1, m2, m3]);
    await must(m1, "edge", "on", "--no-certificates");
    const site = [
      "--name",
      "web",
      "--replicas",
      "3",
      "--label",
      "swarmd.host=web.test",
      "--update-parallelism",
      "3",
    ];
    await must(m1, "service", "create", ...site, "--no-resolve-image", "swarmd/web:1");
    const says = (text: string) =>
      until(`status says "${text}"`, async () => {
        const { stdout } = await swarmd(m2, ["status"]);
        if (!stdout.includes(text)) throw new Error(stdout);
        return stdout;
      });
    const isHealthy = async ({ addr }: LabHost) =>
      (await httpGet(lab, `http://${addr}${HEALTH_PATH}`)).code === 0;
    const page = async ({ addr }: LabHost) =>
      (await lab.asClient(["curl", "-s", "-m", "5", "-H", "Host: web.test", `http://${addr}/`]))
        .stdout;
    const update = (...flags: string[]) =>
      must(m2, "service", "update", "--no-resolve-image", ...flags, "web");

    t.comment(`the disk of m1 hangs, and the proxy of m3; ${(await leaderOf(lab)).name} leads`);
    await SICKNESSES["hung-disk"].cause(m1);
    await SICKNESSES["hung-proxy"].cause(m3);
    t.notMatch(await says("The disk of m1 takes no writes"), /is down/);
    t.match(
      await must(m1, "node", "ls"),
      /m1 +Ready \(disk takes no writes\) +Active +Unreachable/,
    );
    t.match(await m1.exec(["curl", "-s", "127.0.0.1:9323/readyz"]), "disk takes no writes");
    t.match(
      await m2.exec(["curl", "-s", "127.0.0.1:9323/metrics"]),
      /node_condition\{node="m1".*"disk"\} 1/,
    );
    t.match((await swarmd(m2, ["node", "demote", "m3"])).stderr, /quorum/);
    await update("--image", "swarmd/web:2");
    const sickId = (await nodeOf(m2, "m1")).ID;
    t.strictSame(
      (await runningOf(m2, "web")).map(task => task.NodeID === sickId),
      [false, false, false],
    );
    await until("the proxy of m3 is replaced", () => isHealthy(m3));
    t.notOk(await isHealthy(m1), "a balancer sends visitors elsewhere");
    t.match(await page(m1), "v2", "those who come all the same get the new release");
    await SICKNESSES["hung-disk"].cure(m1);
    await says("No problems.");
    await until("m1 takes visitors again", () => isHealthy(m1));

    t.comment("a clone of m3 boots while m3 has no daemon");
    await bootClone(m3, spare);
    await m3.kill();
    await says(`The server at ${spare.addr} is a clone of m3`);
    await update("--constraint-add", "node.hostname==m1");
    await says("Host m3 is down");
    // Its own replicas still answer, but a single check may try only the others.
    await until("the health path of m3 passes without its daemon", () => isHealthy(m3));
    await m3.exec(["sh", "-c", "kill -KILL $(pidof httpd)"]);
    await until(
      "the health path of m3 fails with its outdated routes",
      async () => !(await isHealthy(m3)),
    );
    await must(spare, "leave", "--force");
    await m3.start();
    await until("m3 takes visitors again", () => isHealthy(m3));
    t.match(await nodeOf(m2, "m3"), {
      Status: { Addr: m3.addr },
      ManagerStatus: { Addr: `${m3.addr}:` },
    });

    t.comment("the path to m3 drops large packets");
    await SICKNESSES["small-mtu"].cause(m3);
    // The path passes 1,400 bytes, and WireGuard pads its packets in steps of 16.
    const mtu = "1388";
    await until("the MTU is named", async () =>
      (await says("Large packets are lost between m3 and m1; m2")).includes(
        `set the MTU to ${mtu}`,
      ),
    );
    await until("/readyz names it", async () =>
      (await m3.exec(["curl", "-s", "127.0.0.1:9323/readyz"])).includes("packets are lost"),
    );
    for (const host of [m1, m2, m3]) await host.exec(["ip", "link", "set", "eth0", "mtu", mtu]);
    await says("No problems.");

    t.comment("the only host that can run the site has no daemon, and then no power");
    await m1.kill();
    await says("start swarmd there");
    await until("the site answers through another host", async () =>
      (await page(m2)).includes("v2"),
    );
    await m1.poweroff();
    await says("Next: swarmd node ps m1");
  },
);
