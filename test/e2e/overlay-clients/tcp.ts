import type { Test } from "tap";
import { must, nodeOf, swarmd, until, untilRunning } from "../../support/e2e.ts";
import type { OverlayRig } from "../../support/overlay-rig.ts";
import { networkOf, startTcpClients, TCP_ECHO, TCP_PORT } from "../../support/tcp-clients.ts";

/** Open connections between containers meet firewalls, and a host that dies. */

/** Both accept only answers and the documented ports. */
const FIREWALLS = `
for rule in "-i lo" "-m conntrack --ctstate ESTABLISHED,RELATED" "-p tcp --dport 2377" \
  "-p udp -m multiport --dports 4789,51820,51821"; do iptables -A INPUT $rule -j ACCEPT; done
iptables -P INPUT DROP
nft 'table inet wall { chain input { type filter hook input priority 0; policy drop; iif lo accept;
  ct state established,related accept; tcp dport 2377 accept; udp dport { 4789, 51820, 51821 } accept; }; }'`;

export async function testTcpClients(t: Test, rig: OverlayRig): Promise<void> {
  const { lab, m1 } = rig;
  const w1 = lab.host("w1");
  await m1.swarmDocker(["network", "create", "-d", "overlay", "--ipv6", "-o", "encrypted", "gray"]);
  const on = (host: string) => ["--init", "--network=gray", `--constraint=node.hostname==${host}`];
  await rig.create(
    "db",
    ...on("w1"),
    "-p",
    `0.0.0.0:${TCP_PORT}:${TCP_PORT}`,
    "busybox",
    ...TCP_ECHO,
  );
  await rig.create("app", ...on("m1"), "busybox", ...TCP_ECHO);
  for (const name of ["db", "app"]) await untilRunning(m1, name, 1);
  const [db, app] = [await rig.one("db"), await rig.one("app")];
  const addrs: string[] = [];
  for (const name of ["db", "tasks.db"]) {
    for (const type of ["a", "aaaa"] as const) {
      addrs.push(await until(name, async () => (await rig.lookUp(app, name, type))[0]));
    }
  }
  const clients = [
    startTcpClients(await networkOf(m1, app.id), addrs),
    startTcpClients(lab.clientCommand([]), [m1.addr]),
  ];
  const reverse = startTcpClients(await networkOf(w1, db.id), [await rig.addressOf(app, "gray")]);
  for (const one of [...clients, reverse]) t.teardown(one.stop);
  const expected: string[] = [];
  const untilAllGet = async (event: string): Promise<void> => {
    expected.push(event);
    for (const [addr, events] of clients.flatMap(one => Object.entries(one.events))) {
      await until(`${event} from ${addr}`, () => events.length >= expected.length);
      t.strictSame(events, expected, addr);
    }
  };
  const isAppConnected = async (): Promise<boolean> =>
    (await rig.inside(app, "netstat", "-tn")).match(`:${TCP_PORT} +\\S+ +ESTABLISHED`) !== null;
  const untilHealthy = () =>
    until("all links work", async () => (await swarmd(m1, ["network", "doctor"])).code === 0);
  await untilAllGet("answer");
  await until("app has a client", () => Object.values(reverse.events).flat().length > 0);

  t.comment("firewalls with the documented ports, and the device of an interrupted probe");
  await w1.exec(["sh", "-ec", FIREWALLS]);
  // The regular probes keep such a device, and the kernel frees that of a removed namespace a little later.
  await w1.stop();
  await w1.tryExec(["ip", "netns", "del", "swdoctor"]);
  const leftover = "ip link add vxdoctor type vxlan id 16777213 dstport 4789".split(" ");
  await until("the device is added", async () => (await w1.tryExec(leftover)).code === 0);
  await w1.start();
  await untilHealthy();

  t.comment("a host that keeps its tasks loses no connection, and is reported");
  const closed = ["INPUT", "-p", "udp", "-j", "DROP"];
  await w1.exec(["iptables", "-I", ...closed]);
  for (const one of clients) one.ask();
  await swarmd(m1, ["network", "doctor"]);
  t.match(await swarmd(m1, ["status"]), { code: 1, stdout: "on w1 cannot be reached from m1" });
  await w1.exec(["iptables", "-D", ...closed]);
  await untilAllGet("answer");
  await untilHealthy();
  // A regular probe from before the repair may end after the doctor's.
  await until("no problem is left", () => must(m1, "status"));

  t.comment("both ends learn that the other one is given up, although they send nothing");
  t.ok(await isAppConnected());
  await w1.cut();
  await until("w1 is down", async () => (await nodeOf(m1, "w1")).Status.State === "down");
  await must(m1, "node", "update", "--availability", "drain", "w1");
  await untilAllGet("ECONNRESET");
  await until("app has lost its client", async () => !(await isAppConnected()));

  await w1.heal();
  await must(w1, "leave");
  t.notMatch(await w1.exec(["sh", "-c", "iptables -S; nft list ruleset"]), "swg");
}
