import t from "tap";
import {
  type Container,
  httpGet,
  labUnavailable,
  must,
  serviceOf,
  tasksOf,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import {
  askUdp,
  ENOUGH_REQUESTS,
  requestMany,
  requestsDuring,
  startUdpEcho,
} from "../support/load.ts";
import { type Attached, HEALTHY, overlayRig, PAGE, SEEN_RULES } from "../support/overlay-rig.ts";

/** Tests IPv6 in overlay networks and at published ports with real packets. The hosts use IPv4. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const CLIENT = "fd77::fe";
const REPAIR_TIMEOUT_MS = 40_000;
/** 1390 bytes without the headers of IPv6 and ICMP. */
const LARGEST_PING = "1342";
interface Inspected {
  readonly EnableIPv6: boolean;
  readonly IPAM: { readonly Config: readonly { readonly Subnet: string }[] };
}

t.test("IPv6", { skip }, async t => {
  const rig = await overlayRig(t, "ipv6", { managers: 1, workers: 2 });
  const { lab, hosts, m1, create, serving, containers, inside, one, page: fetch } = rig;
  const lookUp = (where: Container, name: string): Promise<string[]> =>
    rig.lookUp(where, name, "aaaa");
  const addressOf = (where: Container, net: string): Promise<string> =>
    rig.addressOf(where, net, "ipv6");
  const inspected = async (name: string): Promise<Inspected> => {
    const text = await m1.swarmDocker(["network", "inspect", name]);
    const [network] = JSON.parse(text) as Inspected[];
    if (network === undefined) throw new Error(`no network ${name}`);
    return network;
  };
  const subnetsOf = async (name: string): Promise<string[]> =>
    (await inspected(name)).IPAM.Config.map(({ Subnet }) => Subnet);

  await t.test("a network has the requested subnets, or subnets of the cluster", async t => {
    const make = (name: string, ...args: string[]): Promise<string> =>
      m1.swarmDocker(["network", "create", "-d", "overlay", ...args, name]);
    await make("blue", "--ipv6", "--subnet", "10.30.0.0/24", "--subnet", "fd00:30::/64");
    await make("auto", "--ipv6", "--attachable");
    t.strictSame(await subnetsOf("blue"), ["10.30.0.0/24", "fd00:30::/64"]);
    const [, own = ""] = await subnetsOf("auto");
    t.match(own, /^fd[0-9a-f]{2}:.*::\/64$/);
    t.equal((await inspected("auto")).EnableIPv6, true);
    await t.rejects(make("odd", "--subnet", "fd00:31::/64"), /add --ipv6/);
    await t.rejects(make("odd", "--ipv6", "--subnet", "fd00:30::/56"), /overlaps/);
  });

  await create("web", "--mode", "global", "--network", "blue", "swarmd/web:1");
  await serving("web", 3);
  const client = await one("web");
  const addresses = await Promise.all((await containers("web")).map(to => addressOf(to, "blue")));
  const pages = addresses.map(address => `http://[${address}]${PAGE}`);
  await until(
    "every task answers",
    async () => !(await rig.fetchEach(client, pages)).includes("FAILED"),
  );

  await t.test("containers reach each other across hosts at the addresses of the API", async t => {
    const [from, ...others] = await containers("web");
    if (from === undefined) throw new Error("web runs");
    const own = await addressOf(from, "blue");
    for (const to of others) {
      const answer = await fetch(from, `[${await addressOf(to, "blue")}]`);
      t.equal(answer.trim(), `${to.id.slice(0, 12)} v1 ${own}`);
      const ping = ["ping", "-c", "1", "-W", "2", "-s"];
      const address = await addressOf(to, "blue");
      t.match(await inside(from, ...ping, LARGEST_PING, address), / 0% packet loss/);
      t.match(
        await inside(from, ...ping, "4000", address),
        / 0% packet loss/,
        "a packet that needs fragments arrives",
      );
    }
    const stated = (await tasksOf(m1, "web")).flatMap(
      task => (task as Attached).NetworksAttachments?.[0]?.Addresses?.[1] ?? [],
    );
    const real = await Promise.all([from, ...others].map(where => addressOf(where, "blue")));
    t.strictSame(stated.sort(), real.map(addr => `${addr}/64`).sort());
  });

  await t.test("a service has one name and addresses of both families", async t => {
    const from = await one("web");
    const format = "{{json .Endpoint.VirtualIPs}}";
    const text = await m1.swarmDocker(["service", "inspect", "-f", format, "web"]);
    const vips = (JSON.parse(text) as { Addr: string }[]).map(({ Addr }) => Addr.split("/")[0]);
    t.match(vips, exactly([/^10\.30\.0\./, /^fd00:30::/]));
    const shown = await must(m1, "network", "inspect", "--pretty", "blue");
    t.match(shown, `${vips[0]}/24, ${vips[1]}/64`);
    await until("every node says it has what it should", async () => {
      const words = await must(m1, "network", "inspect", "-f", "{{.DataPath.inStep}}", "blue");
      return words.trim() === "true";
    });
    t.strictSame(await lookUp(from, "web"), [vips[1]]);
    t.strictSame((await lookUp(from, "tasks.web")).length, 3);
    const answers = await rig.fetchEach(from, Array(30).fill(`http://[${vips[1]}]${PAGE}`));
    t.notOk(answers.includes("FAILED"), "the task reaches all tasks of its service, also itself");
    t.equal(new Set(answers.map(answer => answer.split(" ")[0])).size, 3, "all three tasks answer");
    const [to] = await containers("web");
    if (to === undefined) throw new Error("web runs");
    const reverse = `nslookup -type=ptr ${arpaOf(await addressOf(to, "blue"))} 127.0.0.11`;
    t.match(await inside(from, "sh", "-c", `${reverse} || true`), to.name);
    await create(
      ...(["rr", "--replicas", "2", "--network", "blue"] as const),
      ...["--endpoint-mode", "dnsrr", "swarmd/web:3"],
    );
    await serving("rr", 2);
    const tasks = await Promise.all((await containers("rr")).map(c => addressOf(c, "blue")));
    await until("dnsrr gives both", async () => (await lookUp(from, "rr")).length === 2);
    t.strictSame(await lookUp(from, "rr"), tasks.sort());
    await must(m1, "service", "rm", "rr");
  });

  await t.test("a published port answers on every host and keeps the client's address", async t => {
    await create("site", "--replicas", "2", "-p", "8080:80", ...HEALTHY, "swarmd/web:2");
    await create("echo", "--replicas", "1", "-p", "7007:7/udp", "swarmd/web:1");
    await serving("site", 2);
    await serving("echo", 1);
    const udp = await startUdpEcho(lab, await one("echo"));
    t.teardown(() => udp.stop());
    for (const host of hosts) {
      const url = `http://[${host.addr6}]:8080${PAGE}`;
      const answered = async (): Promise<boolean> => (await httpGet(lab, url)).code === 0;
      await until(`${host.name} answers`, answered);
      const { answers } = await requestMany(lab, [url], ENOUGH_REQUESTS);
      t.equal(
        new Set(answers.map(text => text.split(" ")[0])).size,
        2,
        `both tasks answer at the port of ${host.name}`,
      );
      t.strictSame([...new Set(answers.map(text => text.split(" ")[2]))], [CLIENT]);
      t.equal(
        await askUdp(lab, host.addr6, 7007),
        CLIENT,
        `the UDP port of ${host.name} answers, and the task sees the client's address`,
      );
      for (const own of ["::1", host.addr6]) {
        const ask = ["busybox", "wget", "-q", "-O", "-", `http://[${own}]:8080${PAGE}`];
        t.match(
          (await host.tryExec(ask)).stdout,
          / v2 /,
          `${host.name} reaches the published port at its own address ${own}`,
        );
      }
    }
    await must(m1, "service", "rm", "echo");
  });

  await t.test("a task can have ports of its host and published ports", async t => {
    await create(
      ...(["mix", "--replicas", "1", "-p", "8082:80"] as const),
      ...["-p", "mode=host,published=8092,target=80", "swarmd/web:1"],
    );
    await serving("mix", 1);
    const urls = hosts.map(host => `http://[${host.addr6}]:8082${PAGE}`);
    const { failed, answers, errors } = await requestMany(lab, urls, urls.length * 2);
    t.equal(failed, 0, errors.join(", "));
    t.strictSame([...new Set(answers.map(text => text.split(" ")[2]))], [CLIENT]);
    await must(m1, "service", "rm", "mix");
  });

  await t.test("a rolling update loses no request", async t => {
    await must(m1, "service", "scale", "-d", "site=6");
    await serving("site", 6);
    const urls = hosts.map(host => `http://[${host.addr6}]:8080${PAGE}`);
    const update = ["--update-parallelism", "2", "--image", "swarmd/web:3"];
    const load = await requestsDuring(lab, urls, async () => {
      await must(m1, "service", "update", "-d", ...update, "site");
      await until("the update is done", async () => {
        return (await serviceOf(m1, "site")).UpdateStatus?.State === "completed";
      });
    });
    t.equal(load.failed, 0, load.errors.join(", "));
    const versions = new Set(load.answers.map(text => text.split(" ")[1]));
    t.strictSame([...versions].sort(), ["v2", "v3"], "both versions answered during the update");
  });

  await t.test("rules that somebody removes are repaired", async t => {
    const from = await one("web");
    const host = lab.host(from.host);
    const works = async (): Promise<boolean> => {
      const [vip = ""] = await lookUp(from, "web").catch(() => []);
      const answers = await rig.fetchEach(from, Array(6).fill(`http://[${vip}]${PAGE}`));
      const url = `http://[${host.addr6}]:8080${PAGE}`;
      return !answers.includes("FAILED") && (await requestMany(lab, [url], 6)).failed === 0;
    };
    await until("it works", works);
    const spaces = (await host.exec(["ip", "netns"]))
      .split("\n")
      .map(line => line.split(" ")[0] ?? "")
      .filter(name => name.startsWith("swarmd-"));
    for (const ns of spaces) {
      const enter = ["nsenter", `--net=/run/netns/${ns}`];
      await host.exec([...enter, "nft", "delete", "table", "ip6", await tableIn(ns)]);
      await host.exec(["ip", "-6", "-n", ns, "route", "flush", "dev", "vx0"]);
      await host.exec(["ip", "-6", "-n", ns, "neigh", "flush", "dev", "vx0", "nud", "permanent"]);
    }
    async function tableIn(ns: string): Promise<string> {
      const enter = ["nsenter", `--net=/run/netns/${ns}`];
      return (
        /table ip6 (\w+)/.exec(await host.exec([...enter, "nft", "list", "tables"]))?.[1] ?? ""
      );
    }
    await host.exec(["nft", "delete", "table", "ip6", "swarmd"]);
    await until("rules and routes are back", works, REPAIR_TIMEOUT_MS);
    for (const ns of spaces) await host.exec(["ip", "netns", "del", ns]);
    await until("containers are in new namespaces", works, REPAIR_TIMEOUT_MS);
    t.pass();
  });

  await t.test("a plain container gets addresses of both families", async t => {
    await create("on", "--network", "auto", "--constraint", "node.hostname==w1", "swarmd/web:3");
    await serving("on", 1);
    await m1.swarmDocker(["run", "-d", "--name", "plain", "--network", "auto", "swarmd/web:1"]);
    const get = ["timeout", "5", "wget", "-q", "-O", "-"];
    const on = await one("on");
    const target = `http://[${await addressOf(on, "auto")}]${PAGE}`;
    const answer = await m1.docker(["exec", "plain", ...get, target]);
    const format = '{{(index .NetworkSettings.Networks "auto").GlobalIPv6Address}}';
    const own = (await m1.docker(["inspect", "-f", format, "plain"])).trim();
    t.equal(answer.trim().split(" ")[2], own);
    t.match(
      await fetch(on, `[${own}]`),
      / v1 /,
      "the plain container is reached at its address on the network",
    );
    await m1.swarmDocker(["rm", "-f", "plain"]);
    await must(m1, "service", "rm", "on");
    await until("the network can be removed", async () => {
      const removed = await m1.swarmDocker(["network", "rm", "auto"]).catch(() => null);
      return removed !== null;
    });
  });

  await t.test("an encrypted network hides all packets", async t => {
    await must(m1, "service", "rm", "web", "site");
    const rules = await lab.asClient(["nft", "-f", "-"], { input: SEEN_RULES });
    t.equal(rules.code, 0, rules.stderr);
    const seen = async (name: string): Promise<number> => {
      const { stdout } = await lab.asClient(["nft", "list", "counter", "bridge", "seen", name]);
      return Number(/packets (\d+)/.exec(stdout)?.[1]);
    };
    const options = ["-d", "overlay", "--ipv6", "--opt", "encrypted"];
    await m1.swarmDocker(["network", "create", ...options, "secret"]);
    await create("dark", "--mode", "global", "--network", "secret", "swarmd/web:1");
    await serving("dark", 3);
    const [from, to] = await containers("dark");
    if (from === undefined || to === undefined) throw new Error("dark runs");
    const target = `[${await addressOf(to, "secret")}]`;
    await until("the hosts have met", async () => / v1 /.test(await fetch(from, target)));
    const [before, plain] = [await seen("sealed"), await seen("plain")];
    for (let i = 0; i < 5; i += 1) t.match(await fetch(from, target), / v1 /);
    t.ok((await seen("sealed")) - before >= 20, "the ping goes through the encrypted tunnel");
    t.equal(await seen("plain"), plain);
  });
});

/** Returns the name in the PTR query for an address. */
function arpaOf(address: string): string {
  const [head = "", tail = ""] = address.split("::");
  const groups = (text: string): string[] => (text === "" ? [] : text.split(":"));
  const missing = 8 - groups(head).length - groups(tail).length;
  const all = [...groups(head), ...Array.from({ length: missing }, () => "0"), ...groups(tail)];
  const digits = all.map(group => group.padStart(4, "0")).join("");
  return `${[...digits].reverse().join(".")}.ip6.arpa`;
}
