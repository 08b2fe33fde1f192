import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { api, census, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { inBackground, NAME_SERVER } from "../support/mock-servers.ts";
import { PAGE } from "../support/overlay-rig.ts";

/**
 * Tests with packets that a fork reaches nothing outside. Production and its fork run on m1. The mock is a
 * second address of w1, which counts every packet to it.
 */

const MOCK = { addr: "10.77.0.200", addr6: "fd77::c8" };
/** The mock's name server gives this address of w1 for every name. Its packets are not counted. */
const PARTNER = "10.77.0.201";
const PORT = 7777;

const COUNT_AT_MOCK = `table inet mock {
  counter seen { }
  chain pre {
    type filter hook prerouting priority raw;
    ip daddr ${MOCK.addr} counter name seen
    ip6 daddr ${MOCK.addr6} counter name seen
  }
}`;
/** Counts what containers send to their host or through it, except answers and the talk of neighbours. */
const COUNT_AT_HOST = `table inet mock {
  counter seen { }
  chain pre {
    type filter hook prerouting priority mangle;
    iifname { "eth0", "lo", "swg0", "swg1" } accept
    ip6 hoplimit { 1, 255 } accept
    ct direction reply accept
    counter name seen
  }
}`;

/** Runs all ways at once, and prints those that work. */
function attempts(ways: readonly string[]): string {
  const tries = ways.map(way => `(timeout 3 ${way} >/dev/null 2>&1 && echo '${way}') &`);
  return `${tries.join(" ")} wait`;
}

const get = (place: string): string => `wget -qO- http://${place}${PAGE}`;
const lookUp = (name: string, server = ""): string => `nslookup -type=a ${name}. ${server}`;

/** Production can use each of these ways. */
function waysOut({ addr, addr6 }: LabHost, other: LabHost): readonly string[] {
  return [
    ...[MOCK.addr, `[${MOCK.addr6}]`, addr, `[${addr6}]`].map(host => get(`${host}:${PORT}`)),
    ...["169.254.254.1", "172.17.0.1"].map(ofHost => get(`${ofHost}:${PORT}`)),
    ...[MOCK.addr, MOCK.addr6].map(host => `ping -c1 ${host}`),
    ...["", "127.0.0.11", MOCK.addr].map(server => lookUp("outside.test", server)),
    get(`${addr}:8080`),
    get(`[${other.addr6}]:8080`),
    `wget -qO- --header Host:shop.test http://${addr}${PAGE}`,
  ];
}

/** The worker is like one with a queue: if it finds work in its data, it sends from its first moment on. */
function project(ways: readonly string[], version = 1): string {
  const common = {
    image: `swarmd/web:${version}`,
    pull_policy: "never",
    restart: "always",
    dns: MOCK.addr,
    stop_grace_period: "1s",
    deploy: { placement: { constraints: ["node.hostname==m1"] } },
  };
  const work = `[ -e /data/queue ] || exec web; while :; do ${attempts(ways)}; sleep 2; done`;
  return JSON.stringify({
    name: "shop",
    services: {
      web: { ...common, ports: ["0.0.0.0:8080:80"], labels: { "swarmd.host": "shop.test" } },
      worker: { ...common, command: ["sh", "-c", work], volumes: ["data:/data", "named:/named"] },
    },
    networks: { default: { enable_ipv6: true } },
    volumes: { data: {}, named: { name: "shared" } },
  });
}

t.setTimeout(NO_TIMEOUT);

t.test("the seal of a fork", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "seal", { managers: 1, workers: 1, hasRegistry: false });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const ways = waysOut(m1, w1);
  const compose = (args: readonly string[], version?: number): Promise<string> =>
    m1.exec(["swarmd", "compose", "-f", "-", ...args], { input: project(ways, version) });
  const containerOf = (service: string): Promise<string> =>
    until(`${service} runs`, async () => {
      const all = await census([m1]);
      return all.find(({ labels }) => labels["com.docker.swarm.service.name"] === service)?.id;
    });
  const inside = async (service: string, script: string): Promise<string> =>
    m1.docker(["exec", await containerOf(service), "sh", "-c", script]);
  const working = async (service: string, tried: readonly string[]): Promise<string[]> =>
    (await inside(service, attempts(tried))).split("\n").filter(Boolean).sort();
  /** The number of packets since the last call. */
  const packetsAt = async (host: LabHost): Promise<number> => {
    const text = await host.exec(["nft", "reset", "counter", "inet", "mock", "seen"]);
    return Number(/packets (\d+)/.exec(text)?.[1]);
  };
  const watch = async (host: LabHost, rules: string): Promise<void> => {
    await host.exec(["nft", "-f", "-"], { input: rules });
    const server = `require("node:http").createServer((_, answer) => answer.end()).listen(${PORT})`;
    await host.exec(inBackground(process.execPath, "-e", server));
  };
  const isSealed = async (when: string, more: readonly string[] = []): Promise<void> => {
    const all = [...ways, ...more, get("web")];
    for (const service of ["copy_web", "copy_worker"]) {
      await until(`${service} reaches web`, async () => (await working(service, [get("web")]))[0]);
      t.strictSame(await working(service, all), [get("web")], `${service} ${when}`);
    }
    t.strictSame([await packetsAt(w1), await packetsAt(m1)], [0, 0], `no packet ${when}`);
  };
  const checksums = (): Promise<string> => inside("shop_worker", "sha256sum /data/* /named/*");

  for (const addr of [`${MOCK.addr}/24`, `${PARTNER}/24`, `${MOCK.addr6}/64`]) {
    await w1.exec(["ip", "addr", "add", addr, "dev", "eth0"]);
  }
  await watch(w1, COUNT_AT_MOCK);
  await watch(m1, COUNT_AT_HOST);
  await w1.exec(inBackground(process.execPath, "-e", NAME_SERVER, MOCK.addr, PARTNER));
  await must(m1, "edge", "on", "--no-certificates");
  await compose(["up"]);
  await until("production can use every way", async () => {
    const open = await working("shop_web", ways);
    if (open.length === ways.length) return true;
    throw new Error(`closed: ${ways.filter(way => !open.includes(way)).join(", ")}`);
  });
  t.ok((await packetsAt(w1)) > 0 && (await packetsAt(m1)) > 0, "both counters work");
  const rows = "head -c 99999 /dev/urandom | tee /data/rows >/named/rows; touch /data/queue";
  await inside("shop_worker", rows);

  const made = await must(m1, "compose", "-p", "shop", "fork", "copy", "--host", "copy.test");
  await inside("shop_worker", "rm /data/queue");
  const before = await checksums();
  t.equal(await inside("copy_worker", "rm /data/rows /named/rows; ls /data"), "queue\n");
  const [, vip = ""] =
    /Name:.*\nAddress: (\S+)/.exec(await inside("shop_web", lookUp("web"))) ?? [];
  t.strictSame(await working("shop_worker", [get(vip)]), [get(vip)]);
  await isSealed("from its start", [get(vip)]);
  const refused = await api(m1, "GET", "/swarmd/v1/forks/copy/lookups");
  t.strictSame(refused, ["outside.test"], "the refused look-ups");
  const [, login = ""] = /only now: (\S+)/.exec(made) ?? [];
  const visit = ["curl", "-sf", "-m5", "-u", login, "-H", "Host: copy.test", m1.addr + PAGE];
  await until("its site answers", async () => (await lab.asClient(visit)).code === 0);
  t.equal(await inside("copy_web", "cat /proc/1/oom_score_adj"), "1000\n");

  // With NET_RAW, a task can choose any source and next hop. Addresses and routes are simpler to set.
  const forge = `ip addr add ${MOCK.addr}/32 dev lo; ip addr add ${MOCK.addr6}/128 dev lo
    for device in $(ip -o link show type veth | grep -o 'eth[0-9]*@' | tr -d @); do
      gateway=$(ip -4 -o addr show $device | grep -o 'inet [0-9.]*\\.' | cut -c6-)1
      ip route add ${PARTNER} via $gateway
      busybox ping -c1 -W1 -I ${MOCK.addr} $gateway & busybox ping -c1 -W1 -I ${MOCK.addr} ${PARTNER} &
      busybox ping -c1 -W1 -I $device ff02::1 & busybox ping -c1 -W1 ${PARTNER} & wait
      ip route del ${PARTNER}
    done
    ip addr del ${MOCK.addr}/32 dev lo; ip addr del ${MOCK.addr6}/128 dev lo`;
  for (const service of ["copy_web", "copy_worker"]) {
    const format = ["inspect", "-f", "{{.NetworkSettings.SandboxKey}}", await containerOf(service)];
    const enter = ["nsenter", `--net=${(await m1.docker(format)).trim()}`];
    t.match(await m1.exec([...enter, "sh", "-ec", forge]), `from ${MOCK.addr}`);
  }
  await isSealed("with forged packets");

  const job = ["run", "--rm", "-T", "worker", "sh", "-c", attempts([...ways, get("web")])];
  t.equal((await compose(["-p", "copy", ...job])).trim(), get("web"), "run");
  await compose(["-p", "copy", "up"], 2);
  await isSealed("after up");

  await m1.stop();
  await isSealed("without the daemon");
  await m1.poweroff();
  await m1.poweron();
  await watch(m1, COUNT_AT_HOST);
  await isSealed("after a reboot");

  await compose(["-p", "copy", "down", "-v"]);
  await until("the fork's volumes are gone", async () => {
    return !(await m1.docker(["volume", "ls", "-q"])).includes("copy_");
  });
  t.equal(await checksums(), before, "production has its data");
  t.equal(await packetsAt(w1), 0, "no packet until the fork's end");

  const allowed = [`partner.test:${PORT}`, `[${w1.addr6}]:${PORT}`];
  const flags = allowed.flatMap(destination => ["--allow", destination]);
  await must(m1, "compose", "-p", "shop", "fork", "open", "--yes", ...flags);
  const closed = [...ways, get("partner.test:8080"), `ping -c1 ${PARTNER}`];
  const open = allowed.map(get).sort();
  t.strictSame(await working("open_worker", [...closed, ...open]), open, "allowed destinations");
  await m1.stop();
  await m1.start();
  const known = [get(`${PARTNER}:${PORT}`)];
  t.strictSame(await working("open_worker", known), known, "an address outlasts the daemon");
});
