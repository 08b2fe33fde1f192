import t, { type Test } from "tap";
import type { LabHost } from "../lab/lab.ts";
import {
  api,
  census,
  containersOf,
  disturbances,
  httpGet,
  labUnavailable,
  must,
  nodeOf,
  nodesOf,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PAGE, SEEN_RULES } from "../support/overlay-rig.ts";

/** Tests that a new cluster encrypts, and admits only hosts that can pass encrypted packets. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const CLOSED_PORTS = `table ip firewall {
  chain in { type filter hook input priority -10; udp dport { 51820, 51821 } drop; }
}`;

/** Restarts the daemon with or without the program `wg`. */
async function setWireguard(host: LabHost, isInstalled: boolean): Promise<void> {
  await host.stop();
  await host.exec(
    isInstalled ? ["umount", "/usr/bin/wg"] : ["mount", "-B", "/dev/null", "/usr/bin/wg"],
  );
  await host.start();
}

t.test("hosts with public addresses", { skip }, async t => {
  const options = { managers: 2, workers: 1, mode: "bare", network: "203.0.113.0/24" } as const;
  const lab = await startLab(t, "encrypted-join", options);
  const [m1, m2, w1] = [lab.host("m1"), lab.host("m2"), lab.host("w1")];
  const join = async (host: LabHost) => {
    const token = (await must(m1, "join-token", "-q", host.role)).trim();
    return swarmd(host, ["join", "--token", token, "--advertise-addr", host.addr, m1.addr]);
  };
  const isRefused = async (t: Test, host: LabHost, stderr: RegExp): Promise<void> => {
    const before = (await nodesOf(m1)).length;
    t.match(await join(host), { code: 1, stderr });
    t.equal((await nodesOf(m1)).length, before, "the cluster has no new node");
    t.match(await api(host, "GET", "/info"), { Swarm: { LocalNodeState: "inactive" } });
    t.strictSame(await containersOf(host), [], "no task has started there");
    t.notMatch(await host.exec(["sh", "-c", "ip link; ip netns"]), /swg|swarmd/);
  };
  const answers = (host: LabHost): Promise<boolean> =>
    until(`the port answers at ${host.name}`, async () => {
      return (await httpGet(lab, `http://${host.addr}:8080${PAGE}`)).code === 0;
    });

  await setWireguard(m1, false);
  await must(m1, "init", "--advertise-addr", m1.addr);
  await must(m1, "network", "create", "back");
  const web = ["--name", "web", "--mode", "global", "--network", "back", "-p", "8080:80"];
  await must(m1, "service", "create", "-d", ...web, "swarmd/web:1");
  await untilRunning(m1, "web", 1);
  const first = await census([m1]);

  await t.test("a single server needs no WireGuard, but its first peer does", async t => {
    t.ok(await answers(m1));
    t.match(await must(m1, "network", "doctor"), "nothing is blocked");
    await isRefused(t, w1, /m1 cannot encrypt: missing program: wg \(wireguard-tools\)/);
    await setWireguard(m1, true);
    await until("m1 has reported its key", async () => {
      return (await m1.request("POST", "/swarmd/v1/mesh/encrypt-all", { On: true })).status === 200;
    });
  });

  await t.test("a host without the package is refused", async t => {
    await setWireguard(w1, false);
    await isRefused(t, w1, /w1 cannot encrypt: missing program: wg \(wireguard-tools\)/);
    await setWireguard(w1, true);
  });

  await t.test("a manager with closed ports is refused, and takes no quorum along", async t => {
    await m2.exec(["nft", "-f", "-"], { input: CLOSED_PORTS });
    await isRefused(t, m2, /between m2 \(.*\) and m1 \(.*\): allow UDP ports 51820 and 51821/);
    await m2.exec(["nft", "delete", "table", "ip", "firewall"]);
  });

  await t.test("a host joins, and all its traffic is encrypted", async t => {
    t.match(await lab.asClient(["nft", "-f", "-"], { input: SEEN_RULES }), { code: 0 });
    // A server that has been alone for a day is past its first keys.
    await must(m1, "network", "rotate-keys");
    t.match(await join(w1), { code: 0 });
    t.equal((await nodeOf(m1, "w1")).Spec.Availability, "active");
    await untilRunning(m1, "web", 2);
    const pages = new Set<string>();
    await until("both tasks answer at w1", async () => {
      const { code, stdout } = await httpGet(lab, `http://${w1.addr}:8080${PAGE}`);
      if (code === 0) pages.add(stdout.split(" ")[0] ?? "");
      return pages.size > 1;
    });
    const { stdout } = await lab.asClient(["nft", "list", "counter", "bridge", "seen", "plain"]);
    t.match(stdout, "packets 0 ");
    t.strictSame(await disturbances(lab, first), []);
  });

  await t.test("a host that is down does not keep another out", async t => {
    await w1.poweroff();
    t.match(await join(m2), { code: 0, stdout: /as a manager/ });
    t.ok(await answers(m2));
  });

  await t.test("an undecided cluster has a problem until the admin has chosen", async t => {
    const status = async (): Promise<string> => (await swarmd(m1, ["status"])).stdout;
    t.notMatch(await status(), "not encrypted");
    // This is the state of a cluster from before the default.
    await api(m1, "POST", "/swarmd/v1/mesh/encrypt-all", { On: false, Undo: true });
    t.match(await status(), "Traffic between the hosts is not encrypted");
    await must(m1, "update", "--encrypt-all=false");
    t.notMatch(await status(), "not encrypted");
  });
});
