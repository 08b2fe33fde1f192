import t from "tap";
import { UPLINK } from "../../src/overlay/core/names.ts";
import type { LabHost } from "../lab/lab.ts";
import { testBoundPrograms } from "../support/bound-programs.ts";
import {
  httpGet,
  labUnavailable,
  must,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { requestsDuring } from "../support/load.ts";
import { PAGE } from "../support/overlay-rig.ts";

/** Tests the addresses of published ports, and blockers in their way. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("published ports", { skip }, async t => {
  // Most hosts of clouds are in this network, which contains the default address pool.
  const lab = await startLab(t, "publish", { managers: 1, workers: 1, network: "10.0.0.0/16" });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const create = (name: string, ...args: string[]): Promise<string> =>
    must(m1, "service", "create", "-d", "--name", name, ...args, "swarmd/web:1");
  const fromOutside = async (host: LabHost, port: number): Promise<boolean> =>
    (await httpGet(lab, `http://${host.addr}:${port}${PAGE}`)).code === 0;
  const onHost = async (host: LabHost, addr: string, port: number): Promise<boolean> => {
    const get = ["timeout", "5", "busybox", "wget", "-q", "-O", "-"];
    return (await host.tryExec([...get, `http://${addr}:${port}${PAGE}`])).code === 0;
  };

  await t.test("reach a compose service that binds to its host name", t =>
    testBoundPrograms(t, lab),
  );

  await t.test("have a network with its own subnet, or that of the hosts by force", async t => {
    const subnet = [
      "network",
      "inspect",
      "--format",
      "{{(index .IPAM.Config 0).Subnet}}",
      "ingress",
    ];
    t.equal((await must(m1, ...subnet)).trim(), "10.1.0.0/24");
    await must(m1, "network", "rm", "ingress");
    const again = ["network", "create", "-d", "overlay", "--ingress", "--ipv6"];
    await must(m1, ...again, "--subnet", "10.0.0.0/24", "ingress");
    t.match(await swarmd(m1, ["network", "doctor"]), {
      code: 1,
      stdout: /w1 .*: the network ingress has the subnet 10\.0\.0\.0\/24, which overlaps with/,
    });
    t.match((await swarmd(w1, ["info"])).stderr, /overlaps with 10\.0\.0\.0\/16 of the host/);
    // From here on, clients have addresses of this subnet.
  });

  await t.test("answer only at the addresses of the label", async t => {
    const label = `swarmd.publish.address=${m1.addr},8081=127.0.0.1,8081=::1`;
    await create("web", "--replicas", "2", "-p", "8080:80", "-p", "8081:80", "--label", label);
    await untilRunning(m1, "web", 2);
    await until("m1 answers", () => fromOutside(m1, 8_080));
    t.equal(
      await fromOutside(w1, 8_080),
      false,
      "the port does not answer at an address that the label leaves out",
    );
    t.equal(await onHost(w1, "127.0.0.1", 8_080), false);
    t.equal(await onHost(m1, m1.addr, 8_080), true);
    for (const host of [m1, w1]) {
      await until(`${host.name} answers itself`, () => onHost(host, "127.0.0.1", 8_081));
      t.equal(
        await fromOutside(host, 8_081),
        false,
        `the port does not answer from outside at ${host.name}`,
      );
    }
    // Around the addresses of the label, by a route to the ingress network of w1.
    await w1.docker(["network", "create", "--ipv6", "--subnet", "fd99::/64", "bridged"]);
    for (const [family, inner, via] of [
      ["-4", UPLINK.innerAddr, w1.addr],
      ["-6", UPLINK.innerAddr6, w1.addr6],
    ] as const) {
      const route = ["ip", family, "route", "add", inner, "via", via];
      t.match(await lab.asClient(route), { code: 0 });
      const addr = family === "-4" ? inner : `[${inner}]`;
      t.equal(await onHost(w1, addr, 8_081), true, "the port answers on the host itself");
      const url = `http://${addr}:8081${PAGE}`;
      t.strictNotSame(
        (await httpGet(lab, url)).code,
        0,
        `a neighbour of the host does not reach ${addr}`,
      );
      for (const network of ["bridge", "bridged"]) {
        const run = ["run", "--rm", "--network", network, "busybox", "timeout", "5"];
        const fetched = w1.docker([...run, "wget", "-q", "-O", "-", url]);
        await t.rejects(fetched, `a container of ${network} does not reach the port`);
      }
    }
    await must(
      m1,
      "service",
      "update",
      "-d",
      "--label-add",
      "swarmd.publish.address=10.0.0.0/16",
      "web",
    );
    await until("the network of all hosts", () => fromOutside(w1, 8_080));
    t.equal(await onHost(w1, "127.0.0.1", 8_080), false);
    await must(m1, "service", "update", "-d", "--label-rm", "swarmd.publish.address", "web");
    await until("everywhere", () => onHost(w1, "127.0.0.1", 8_080));
    const wrong = [
      "service",
      "create",
      "-d",
      "--label",
      "swarmd.publish.address=here",
      "swarmd/web:1",
    ];
    t.match(await swarmd(m1, wrong), { code: 1, stderr: /invalid value 'here'/ });
  });

  await t.test("that are in use are refused with their owner", async t => {
    const taken = ["service", "create", "-d", "--name", "second", "-p", "8080:80", "swarmd/web:1"];
    const refused = await swarmd(m1, taken);
    t.match(refused, { code: 1, stderr: /port '8080' is already in use by service 'web' \(\w+\)/ });
  });

  await t.test("pass a firewall that forwards nothing", async t => {
    for (const host of [m1, w1]) await host.exec(["iptables", "-w", "-P", "FORWARD", "DROP"]);
    await must(m1, "service", "scale", "-d", "web=1");
    await untilRunning(m1, "web", 1);
    for (const host of [m1, w1])
      await until(`${host.name} answers`, () => fromOutside(host, 8_080));
    const close = ["DOCKER-USER", "-p", "tcp", "--dport", "8080", "-j", "REJECT"];
    await w1.exec(["iptables", "-w", "-I", ...close]);
    t.equal(
      await fromOutside(w1, 8_080),
      false,
      "the user's firewall rules can close a published port",
    );
    await w1.exec(["iptables", "-w", "-D", ...close]);
    // Other firewall tools flush all chains.
    await w1.exec(["iptables", "-w", "-F", "FORWARD"]);
    await until("its rule is back", () => fromOutside(w1, 8_080));
  });

  await t.test("recover after a link went down or forwarding was switched off", async t => {
    await w1.exec(["iptables", "-w", "-P", "FORWARD", "ACCEPT"]);
    await w1.exec(["sysctl", "-qw", "net.ipv4.ip_forward=0"]);
    await until("w1 forwards again", () => fromOutside(w1, 8_080));
    const forward = await w1.exec(["iptables", "-w", "-S", "FORWARD"]);
    t.match(
      forward,
      /^-P FORWARD DROP$/m,
      "the Engine's rule for forwarded packets still drops by default",
    );
    await w1.exec(["ip", "link", "set", "swin0", "down"]);
    await until("its link is up again", () => fromOutside(w1, 8_080));
  });

  await t.test("answer while swarmd restarts", async t => {
    const urls = [m1, w1].map(host => `http://${host.addr}:8080${PAGE}`);
    const load = await requestsDuring(lab, urls, async () => {
      for (const host of [m1, w1]) {
        await host.stop();
        await host.start();
      }
      // When the manager's task runs, its tables are in the kernel.
      await must(m1, "service", "scale", "-d", "web=2");
      await untilRunning(m1, "web", 2);
    });
    t.strictSame(
      [load.failed, load.errors],
      [0, []],
      `none of ${load.answers.length} requests fails`,
    );
  });

  await t.test("address pools that overlap and VXLAN ids in use are refused", async t => {
    const network = (...args: string[]): Promise<{ code: number; stderr: string }> =>
      swarmd(m1, ["network", "create", "-d", "overlay", ...args]);
    const vni = ["--opt", "com.docker.network.driver.overlay.vxlanid_list=5001"];
    t.match(await network("--subnet", "10.9.0.0/24", ...vni, "one"), { code: 0 });
    t.match(await network("--subnet", "10.9.0.128/25", "two"), {
      code: 1,
      stderr: /Pool overlaps/,
    });
    t.match(await network(...vni, "three"), { code: 1, stderr: /VXLAN id 5001 is in use/ });
  });

  await t.test("a task names a VXLAN id that its host uses elsewhere", async t => {
    const foreign = ["type", "vxlan", "id", "5001", "local", w1.addr, "dstport", "4790"];
    await w1.exec(["ip", "link", "add", "foreign0", ...foreign]);
    await must(
      m1,
      ...["service", "create", "-d", "--name", "far", "--network", "one"],
      ...["--constraint", "node.hostname==w1", "swarmd/web:1"],
    );
    const [task] = await until("the task is rejected", async () => {
      const tasks = await tasksOf(m1, "far");
      return tasks.some(({ Status }) => Status.State === "rejected") ? tasks : null;
    });
    t.match(task?.Status.Err ?? "", /VXLAN id 5001 is in use on this host by the device foreign0/);
    // Between two attempts, w1 has no task on the network, and so no problem with it.
    await until("the network names the device", async () =>
      /w1: .*foreign0/.test(await must(m1, "network", "inspect", "--pretty", "one")),
    );
    await w1.exec(["ip", "link", "del", "foreign0"]);
    await untilRunning(m1, "far", 1);
  });
});
