import t from "tap";
import { namespaceOf } from "../../src/overlay/core/names.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  type Container,
  containersOf,
  httpGet,
  labUnavailable,
  must,
  serviceOf,
  tasksOf,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import {
  askUdp,
  ENOUGH_REQUESTS,
  requestMany,
  requestsDuring,
  startUdpEcho,
} from "../support/load.ts";
import { type Attached, HEALTHY, overlayRig, PAGE } from "../support/overlay-rig.ts";

/**
 * Tests overlay networks with real packets: containers, names, virtual addresses and published
 * ports.
 */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** The audit runs every 3 s. The rest is for busy machines. */
const REPAIR_TIMEOUT_MS = 40_000;
/** More than the 64 source ports of tunnels to and from both other hosts. */
const MANY = 400;

t.test("overlay networks", { skip }, async t => {
  const rig = await overlayRig(t, "overlay", { managers: 1, workers: 2 });
  const { lab, hosts, m1, create, serving, containers, inside, one, fetch, fetchEach, addressOf } =
    rig;
  const network = (name: string, ...args: string[]): Promise<string> =>
    m1.swarmDocker(["network", "create", "-d", "overlay", ...args, name]);
  const lookUp = (where: Container, name: string): Promise<string[]> =>
    rig.lookUp(where, name, "a");

  await network("blue");
  await network("green");
  await create("web", "--replicas", "4", "--network", "blue", "swarmd/web:1");
  await create("app", "--mode", "global", "--network", "blue", "swarmd/web:2");
  await serving("web", 4);
  await serving("app", hosts.length);
  const all = [...(await containers("web")), ...(await containers("app"))];
  const addresses = await Promise.all(all.map(container => addressOf(container, "blue")));
  const pages = addresses.map(address => `http://${address}${PAGE}`);
  const client = await one("app");
  await until(
    "every task answers",
    async () => !(await fetchEach(client, pages)).includes("FAILED"),
  );

  await t.test("containers reach each other across hosts at the addresses of the API", async t => {
    const [from, ...others] = await containers("app");
    if (from === undefined) throw new Error("app runs");
    for (const to of others) {
      const address = await addressOf(to, "blue");
      const answer = await fetch(from, `http://${address}${PAGE}`);
      t.equal(answer.trim(), `${to.id.slice(0, 12)} v2 ${await addressOf(from, "blue")}`);
    }
    const tasks = await tasksOf(m1, "app");
    const stated = tasks.flatMap(
      task => (task as Attached).NetworksAttachments?.[0]?.Addresses ?? [],
    );
    const real = await Promise.all([from, ...others].map(where => addressOf(where, "blue")));
    t.strictSame(stated.map(text => text.split("/")[0]).sort(), real.sort());
  });

  await t.test("hosts track tunnels, not each connection inside", async t => {
    const [from, to] = await containers("app");
    if (from === undefined || to === undefined) throw new Error("app runs");
    const url = `http://${await addressOf(to, "blue")}${PAGE}`;
    t.notOk((await fetchEach(from, Array(MANY).fill(url))).includes("FAILED"));
    const tunnels = ["conntrack", "-L", "-p", "udp", "--dport", "4790"];
    const entries = (await lab.host(from.host).exec(tunnels)).trim().split("\n").length;
    t.ok(entries > 0 && entries < MANY, `${MANY} connections take ${entries} entries`);
  });

  await t.test("a service has one name and one address for all its tasks", async t => {
    const from = await one("app");
    t.equal((await lookUp(from, "web")).length, 1);
    t.equal((await lookUp(from, "tasks.web")).length, 4);
    t.equal((await lookUp(from, "WEB.blue")).length, 1);
    const answers = await fetchEach(from, Array(60).fill(`http://web${PAGE}`));
    const served = new Set(answers.map(answer => answer.split(" ")[0]));
    t.strictSame(
      [...served].sort(),
      (await containers("web")).map(({ id }) => id.slice(0, 12)).sort(),
    );
    const self = await one("web");
    const own = await fetchEach(self, Array(20).fill(`http://web${PAGE}`));
    t.notOk(own.includes("FAILED"), "a task reaches all tasks of its own service, also itself");
    const [target] = await containers("web");
    if (target === undefined) throw new Error("web runs");
    t.strictSame(await lookUp(from, target.name), [await addressOf(target, "blue")]);
    const reverse = (await addressOf(target, "blue")).split(".").reverse().join(".");
    const ptr = `nslookup -type=ptr ${reverse}.in-addr.arpa 127.0.0.11 || true`;
    t.match(await inside(from, "sh", "-c", ptr), target.name);
  });

  await t.test("with dnsrr, the name leads to the tasks", async t => {
    await create(
      "rr",
      "--replicas",
      "3",
      "--network",
      "blue",
      "--endpoint-mode",
      "dnsrr",
      "swarmd/web:3",
    );
    await serving("rr", 3);
    const from = await one("app");
    const addresses = await Promise.all((await containers("rr")).map(c => addressOf(c, "blue")));
    await until("the name has all three", async () => (await lookUp(from, "rr")).length === 3);
    t.strictSame(await lookUp(from, "rr"), addresses.sort());
    await must(m1, "service", "rm", "rr");
    await until("the name is gone", async () => (await lookUp(from, "rr")).length === 0);
  });

  await t.test("networks are isolated, unless a task is on both", async t => {
    await create("far", "--network", "green", "swarmd/web:3");
    await create("both", "--network", "blue", "--network", "green", "swarmd/web:1");
    await serving("far", 1);
    await serving("both", 1);
    const [far, both, app] = [await one("far"), await one("both"), await one("app")];
    t.strictSame(
      await lookUp(app, "far"),
      [],
      "a name of a network that the task is not on stays unknown",
    );
    const address = await addressOf(far, "green");
    t.equal(
      await fetch(app, `http://${address}${PAGE}`),
      "FAILED",
      "an address of a network that the task is not on is out of reach",
    );
    t.match(await fetch(both, `http://far${PAGE}`), / v3 /);
    t.match(await fetch(both, `http://web${PAGE}`), / v1 /);
    t.match(await fetch(far, `http://both${PAGE}`), / v1 /);
    await must(m1, "service", "rm", "far", "both");
    const namespaces = async (host: LabHost): Promise<string[]> =>
      (await host.exec(["ip", "netns"])).split("\n").filter(line => line.startsWith("swarmd-"));
    await until("green is on no host any more", async () => {
      const left = await Promise.all(hosts.map(async host => (await namespaces(host)).length));
      const engines = await Promise.all(
        hosts.map(host => host.docker(["network", "ls", "-q", "--filter", "name=green"])),
      );
      return left.every(count => count === 1) && engines.every(text => text === "");
    });
  });

  await t.test("a published port answers on every host and keeps the client's address", async t => {
    await create(
      "site",
      "--replicas",
      "2",
      "-p",
      "8080:80",
      "--network",
      "blue",
      ...HEALTHY,
      "swarmd/web:2",
    );
    await create("echo", "--replicas", "1", "-p", "7007:7/udp", "swarmd/web:1");
    await serving("site", 2);
    await serving("echo", 1);
    const udp = await startUdpEcho(lab, await one("echo"));
    t.teardown(() => udp.stop());
    for (const host of hosts) {
      const url = `http://${host.addr}:8080${PAGE}`;
      await until(`${host.name} answers`, async () => (await httpGet(lab, url)).code === 0);
      const { answers } = await requestMany(lab, [url], ENOUGH_REQUESTS);
      t.equal(
        new Set(answers.map(text => text.split(" ")[0])).size,
        2,
        `both tasks answer at the port of ${host.name}`,
      );
      t.strictSame([...new Set(answers.map(text => text.split(" ")[2]))], ["10.77.0.254"]);
      t.equal(
        await askUdp(lab, host.addr, 7007),
        "10.77.0.254",
        `the UDP port of ${host.name} answers, and the task sees the client's address`,
      );
      for (const own of ["127.0.0.1", host.addr]) {
        const local = await host.tryExec([
          "busybox",
          "wget",
          "-q",
          "-O",
          "-",
          `http://${own}:8080${PAGE}`,
        ]);
        t.match(
          local.stdout,
          / v2 /,
          `${host.name} reaches the published port at its own address ${own}`,
        );
      }
    }
    const app = await one("app");
    t.match(
      await fetch(app, `http://${m1.addr}:8080${PAGE}`),
      / v2 /,
      "a container reaches the published port",
    );
    const site = await one("site");
    const ownHost = lab.host(site.host).addr;
    t.match(
      await fetch(site, `http://${ownHost}:8080${PAGE}`),
      / v2 /,
      "a task reaches the published port of its own host",
    );
    t.match(
      await fetch(site, `http://web${PAGE}`),
      / v1 /,
      "a task reaches a service by a network that both are on",
    );
    await must(m1, "service", "rm", "echo");
  });

  await t.test("a task can have ports of its host and published ports", async t => {
    await create(
      ...(["mix", "--replicas", "1", "-p", "8082:80"] as const),
      ...["-p", "mode=host,published=8092,target=80", "swarmd/web:1"],
    );
    await serving("mix", 1);
    const own = lab.host((await one("mix")).host);
    const published = hosts.map(host => `http://${host.addr}:8082${PAGE}`);
    const urls = [...published, `http://${own.addr}:8092${PAGE}`];
    const { failed, answers, errors } = await requestMany(lab, urls, urls.length * 2);
    t.equal(failed, 0, errors.join(", "));
    t.strictSame([...new Set(answers.map(text => text.split(" ")[2]))], ["10.77.0.254"]);
    await must(m1, "service", "rm", "mix");
  });

  await t.test("a plain container joins an attachable network", async t => {
    await network("open", "--attachable");
    await create("on", "--network", "open", "--constraint", "node.hostname==w1", "swarmd/web:3");
    await serving("on", 1);
    await m1.swarmDocker(["run", "-d", "--name", "plain", "--network", "open", "swarmd/web:1"]);
    await m1.swarmDocker(["run", "-d", "--name", "late", "swarmd/web:2"]);
    await m1.swarmDocker(["network", "connect", "open", "late"]);
    const inPlain = (...words: string[]): Promise<string> => m1.docker(["exec", "plain", ...words]);
    const get = ["timeout", "5", "wget", "-q", "-O", "-"];
    t.match(
      await inPlain(...get, `http://on${PAGE}`),
      / v3 /,
      "a plain container reaches a service by its name",
    );
    const format = '{{(index .NetworkSettings.Networks "open").IPAddress}}';
    const addresses = await Promise.all(
      ["plain", "late"].map(async name =>
        (await m1.docker(["inspect", "-f", format, name])).trim(),
      ),
    );
    const on = await one("on");
    t.match(
      await fetch(on, `http://${addresses[0]}${PAGE}`),
      / v1 /,
      "a task reaches the plain container at its address",
    );
    t.match(
      await fetch(on, `http://${addresses[1]}${PAGE}`),
      / v2 /,
      "a task reaches a container that was connected later",
    );
    t.equal(
      new Set([...addresses, await addressOf(on, "open")]).size,
      3,
      "all three containers have different addresses",
    );
    await m1.swarmDocker(["rm", "-f", "plain", "late"]);
    await must(m1, "service", "rm", "on");
    const w1 = lab.host("w1");
    const id = (await m1.swarmDocker(["network", "inspect", "-f", "{{.Id}}", "open"])).trim();
    const isThere = async (): Promise<boolean> =>
      (await w1.exec(["ip", "netns"])).includes(namespaceOf(id));
    await until("the network has left the worker", async () => !(await isThere()));
    await w1.swarmDocker(["run", "-d", "--name", "far", "--network", "open", "swarmd/web:1"]);
    t.ok(await isThere(), "a worker's Engine gets the network when a container asks for its name");
    await w1.docker(["stop", "-t", "0", "far"]);
    await until("the network has left it again", async () => !(await isThere()));
    await w1.docker(["start", "far"]);
    t.ok(await isThere(), "the Engine gets the network again when it starts the container");
    await w1.swarmDocker(["rm", "-f", "far"]);
    await until("the network can be removed", async () => {
      const removed = await m1.swarmDocker(["network", "rm", "open"]).catch(() => null);
      return removed !== null;
    });
    t.pass();
  });

  await t.test("a rolling update loses no request", async t => {
    await must(m1, "service", "scale", "-d", "site=6");
    await serving("site", 6);
    const urls = hosts.map(host => `http://${host.addr}:8080${PAGE}`);
    const load = await requestsDuring(lab, urls, async () => {
      const pace = ["--update-parallelism", "2", "--image", "swarmd/web:3"];
      await must(m1, "service", "update", "-d", ...pace, "site");
      await until("the update is done", async () => {
        return (await serviceOf(m1, "site")).UpdateStatus?.State === "completed";
      });
    });
    t.equal(load.failed, 0, load.errors.join(", "));
    const versions = new Set(load.answers.map(text => text.split(" ")[1]));
    t.strictSame([...versions].sort(), ["v2", "v3"], "both versions answered during the update");
    const { answers } = await requestMany(lab, urls, ENOUGH_REQUESTS);
    t.ok(
      answers.every(answer => / v3 /.test(answer)),
      "after the update only the new version answers",
    );
  });

  await t.test("rules that somebody removes are repaired", async t => {
    const from = await one("app");
    const host = lab.host(from.host);
    const name = (await host.exec(["ip", "netns"]))
      .split("\n")
      .map(line => line.split(" ")[0] ?? "");
    for (const ns of name.filter(one => one.startsWith("swarmd-"))) {
      await host.exec(["nsenter", `--net=/run/netns/${ns}`, "nft", "flush", "ruleset"]);
      await host.exec(["ip", "-n", ns, "route", "flush", "dev", "vx0"]);
    }
    await host.exec(["nft", "delete", "table", "ip", "swarmd"]);
    await until(
      "names, addresses and ports work again",
      async () => {
        const answer = await fetch(from, `http://web${PAGE}`);
        const url = `http://${host.addr}:8080${PAGE}`;
        return / v1 /.test(answer) && (await httpGet(lab, url)).code === 0;
      },
      REPAIR_TIMEOUT_MS,
    );
    const spaces = name.filter(one => one.startsWith("swarmd-")).sort();
    for (const ns of spaces) await host.exec(["ip", "netns", "del", ns]);
    await until("the namespaces are back", async () => {
      const now = (await host.exec(["ip", "netns"])).split("\n").map(line => line.split(" ")[0]);
      return spaces.every(ns => now.includes(ns));
    });
    await until("with the containers in them", async () => {
      const url = `http://${host.addr}:8080${PAGE}`;
      const answers = await Promise.all([
        fetch(from, `http://web${PAGE}`),
        fetch(from, `http://${from.name}${PAGE}`),
      ]);
      return !answers.includes("FAILED") && (await requestMany(lab, [url], 20)).failed === 0;
    });
    t.pass();
  });

  await t.test("a task that loses its network is replaced; leaving a swarm costs none", async t => {
    const from = await one("app");
    const host = lab.host(from.host);
    const addresses = ["--advertise-addr", "127.0.0.1", "--listen-addr", "127.0.0.1:2379"];
    await host.docker(["swarm", "init", ...addresses, "--data-path-port", "7789"]);
    await host.docker(["swarm", "leave", "--force"]);
    t.match(await fetch(from, `http://web${PAGE}`), / v1 /);
    await host.docker(["network", "disconnect", "blue", from.id]);
    const failed = await until("the task fails", async () =>
      (await tasksOf(m1, "app")).find(({ Status }) => Status.State === "failed"),
    );
    t.match(failed?.Status.Err, /disconnected from one of its networks/);
    await serving("app", hosts.length);
  });

  await t.test("packets pass while swarmd is away, and names return with it", async t => {
    const from = await one("app");
    const host = lab.host(from.host);
    const [vip = ""] = await lookUp(from, "web");
    await host.kill();
    const answers = await fetchEach(from, Array(10).fill(`http://${vip}${PAGE}`));
    t.strictSame([...new Set(answers.map(answer => answer.split(" ")[1]))], ["v1"]);
    await host.start();
    await until("names are answered", async () => (await lookUp(from, "web")).length === 1);
    t.match(await fetch(from, `http://web${PAGE}`), / v1 /);
  });

  await t.test("a host that lost its power returns", async t => {
    const w2 = lab.host("w2");
    const from = (await containers("app")).find(({ host }) => host !== "w2");
    if (from === undefined) throw new Error("app runs on every host");
    await w2.poweroff();
    await until("nobody is sent there", async () => {
      const all = await fetchEach(from, Array(12).fill(`http://web${PAGE}`));
      return !all.includes("FAILED");
    });
    await w2.poweron();
    await serving("app", hosts.length);
    const url = `http://${w2.addr}:8080${PAGE}`;
    await until("its port answers", async () => (await httpGet(lab, url)).code === 0);
    // The managers may not have noticed the loss, so the earlier task may still count as running.
    const back = await until(
      "a container runs on w2",
      async () => (await containersOf(w2)).find(({ running }) => running) ?? null,
    );
    await until("its containers reach others", async () =>
      / v1 /.test(await fetch(back, `http://web${PAGE}`)),
    );
    t.pass();
  });

  await t.test("a published port disappears with its service", async t => {
    await must(m1, "service", "rm", "site");
    const urls = hosts.map(host => `http://${host.addr}:8080${PAGE}`);
    await until(
      "nobody answers",
      async () => (await requestMany(lab, urls, urls.length)).failed === urls.length,
    );
    for (const host of hosts) {
      const rules = await host.tryExec(["nft", "list", "table", "ip", "swarmd"]);
      t.notMatch(rules.stdout, /8080/);
    }
  });
});
