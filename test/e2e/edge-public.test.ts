import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { HEALTH_PATH } from "../../src/model/state/edge.ts";
import { PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { delayHost } from "../lab/delay.ts";
import { clientAddr } from "../lab/plan.ts";
import { isInstalled } from "../lab/preflight.ts";
import { programsUnavailable } from "../lab/programs.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import {
  census,
  disturbances,
  labUnavailable,
  must,
  startLab,
  swarmd,
  until,
} from "../support/e2e.ts";
import { CurlVisitor } from "../support/edge/curl-visitor.ts";
import { deployWildcardStack } from "../support/edge/wildcard-stack.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** A cluster whose hosts share only the internet, with the small MTU of a VPN. */

const missing = ["tcpdump", "wirefilter", "vde_plug"].find(name => !isInstalled(name));
const skip =
  labUnavailable() ?? programsUnavailable() ?? (missing ? `${missing} is missing` : false);
const [SHOP, WWW, ANY] = ["shop.example.com", "www.shop.example.com", "any.example.org"];
const MARK = "card-number-4111";
const LARGE_BYTES = 1_000_000;
/** Each takes two round trips, so that all take about ten election time-outs. */
const SLOW_READS = 40;
t.setTimeout(NO_TIMEOUT);

t.test("a site on hosts with public addresses", { skip }, async t => {
  const options = { managers: 3, workers: 0, network: PUBLIC_NETWORK, isUnencrypted: true };
  const lab = await startLab(t, "edge-public", options);
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const place = {
    addr: m1.addr,
    dir: join(m1.paths.dir, "acme"),
    command: m1.execCommand.bind(m1),
  };
  const authority = await AcmeAuthority.start(place, m1.addr);
  t.teardown(() => authority.stop());
  for (const host of lab.hosts()) {
    await host.exec(["ip", "link", "set", "eth0", "mtu", "1280"]);
    await host.exec(["sh", "-c", `echo "${m1.addr} ${SHOP} ${WWW}" >>/etc/hosts`]);
  }
  await lab.asClient(["ip", "route", "replace", PUBLIC_NETWORK, "dev", "br0", "mtu", "1280"]);
  /** Asks m1, and returns the body and the status. The task runs on m3. */
  const get = async (url: string, ...flags: string[]): Promise<string> => {
    const curl = [
      "curl",
      "-s",
      "-m",
      "20",
      "--cacert",
      authority.issuingRoot,
      "-w",
      " %{http_code}",
    ];
    return (await lab.asClient([...curl, "--connect-to", `::${m1.addr}:`, ...flags, url])).stdout;
  };
  const answers = (url: string, expected: RegExp, ...flags: string[]) =>
    until(`${url} answers ${expected}`, async () => expected.test(await get(url, ...flags)));
  await must(m1, "edge", "on", ...authority.flags);
  await must(
    m1,
    ...[
      "service",
      "create",
      "--name",
      "shop",
      "--constraint",
      "node.hostname==m3",
      "-p",
      "0.0.0.0:8080:80",
    ],
    ...["--label", `swarmd.host=${SHOP},*.example.org`, "--label", `swarmd.host.redirect=${WWW}`],
    "swarmd/web:1",
  );
  const containers = await census([m3]);
  const page = `echo ${MARK} >/www/mark; head -c ${LARGE_BYTES} /dev/zero >/www/large`;
  await m3.docker(["exec", containers[0]?.id ?? "", "sh", "-c", page]);
  const served = new RegExp(`^${MARK}\n 200$`);

  await t.test("www leads to the site, and both have certificates", async () => {
    await answers(`https://${WWW}/mark?a=b`, served, "--location");
  });

  await t.test("lego renews a wildcard certificate on a schedule", async t => {
    t.match(await must(m1, "edge", "ls"), "swarmd edge import '*.example.org'");
    await deployWildcardStack(m1, authority, "example.org");
    const serials = new Set<string>();
    for (const count of [1, 2]) {
      await until(
        "a run starts",
        async () => (await swarmd(m1, ["cron", "run", "wildcard_renew"])).code === 0,
      );
      await until(`certificate ${count} is served`, async () => {
        const answer = await get(`https://${ANY}/mark`, "-w", "%{certs}");
        const [, serial] = /Serial Number:(\S+)/.exec(answer) ?? [];
        return (
          serial !== undefined && answer.startsWith(MARK) && serials.add(serial).size === count
        );
      });
    }
  });

  await t.test("after --encrypt-all, no packet between the hosts shows a page", async t => {
    const urls = [`https://${SHOP}/mark`, `http://${m1.addr}:8080/mark`];
    const isReadable = async (url: string): Promise<boolean> => {
      const file = join(m3.paths.dir, "packets");
      const capture = ["tcpdump", "-Z", "root", "-i", "eth0", "--immediate-mode", "-U", "-w", file];
      const [program = "", ...args] = m3.execCommand(capture);
      const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"], detached: true });
      await once(child.stderr, "data");
      await answers(url, served);
      // All earlier packets are in the file when this one is.
      await m1.exec(["bash", "-c", `echo the-last-one >/dev/udp/${m3.addr}/9`]);
      await until("the capture", async () => (await readFile(file)).includes("the-last-one"));
      process.kill(-(child.pid ?? Number.NaN), "SIGTERM");
      await once(child, "close");
      return (await readFile(file)).includes(MARK);
    };
    for (const url of urls) t.ok(await isReadable(url), `${url} is readable before`);
    t.match(await swarmd(m1, ["update", "--encrypt-all"]), {
      stdout: /pause/,
      stderr: /add --yes/,
    });
    await must(m1, "update", "--encrypt-all", "--yes");
    for (const url of urls) {
      t.notOk(await isReadable(url), `${url} is not readable`);
      const large = await get(
        url.replace("mark", "large"),
        "-o",
        "/dev/null",
        "-w",
        "%{size_download}",
      );
      t.equal(large, `${LARGE_BYTES}`, "a container that has the former MTU sends a large file");
      t.match(
        await get(url, "-H", `Cookie: ${"x".repeat(4_000)}`),
        served,
        "and gets a large request",
      );
    }
    const visitor = new CurlVisitor(m1.execCommand.bind(m1), SHOP, [m1.addr]);
    await m1.kill();
    await m1.start();
    await until(
      "m1 is back",
      async () => (await swarmd(m1, ["network", "rotate-keys"])).code === 0,
    );
    t.strictSame(
      new Set(await visitor.stop()),
      new Set(["200"]),
      "a restart and new keys lose no request",
    );
    await must(m1, "network", "create", "later");
    t.match(await must(m1, "network", "inspect", "--pretty", "later"), /Encrypted:\s+true/);
  });

  await t.test("a password, maintenance, and the counts of errors", async t => {
    const url = `https://${SHOP}/mark`;
    await must(m1, "service", "update", "--label-add", "swarmd.host.users=staff", "shop");
    const { stdout, stderr } = await swarmd(m1, ["edge", "ls"]);
    t.match(stdout + stderr, /publishes port 80 .* no password/);
    await answers(url, /unavailable.* 503$/);
    t.match(
      await must(m2, "edge", "ls"),
      /shop:80 +1\/1 .* \d+ +\d+% +closed, because secret staff/,
    );
    await m1.exec(["swarmd", "secret", "create", "staff", "-"], { input: "ann:secret\n" });
    await answers(url, / 401$/);
    t.match(await get(url, "--user", "ann:secret"), served);
    const file = join(m1.paths.dir, "soon.html");
    await writeFile(file, "<h1>Back soon");
    await must(m1, "edge", "maintenance", SHOP, "on", "--page", file);
    await answers(url, /^<h1>Back soon 503$/);
    await must(m1, "edge", "maintenance", SHOP, "off");
    await answers(url, served, "--user", "ann:secret");
    t.strictSame(await disturbances(lab, containers), [], "the task was never touched");
  });

  await t.test("a balancer is trusted, and learns of a drain", async t => {
    await must(
      m1,
      "edge",
      "on",
      "--trusted",
      `cloudflare,${clientAddr(PUBLIC_NETWORK)}`,
      "--proxy-protocol",
    );
    const health = `http://${m1.addr}${HEALTH_PATH}`;
    await answers(health, /^ok\n 200$/, "--haproxy-protocol");
    // The first trusted proxy causes a reload, which empties the log.
    const log = await until("the log has the visitor", async () => {
      await get(`https://${ANY}/`, "--haproxy-protocol", "-H", "X-Forwarded-For: 192.0.2.7");
      const lines = await must(m2, "edge", "logs", ANY);
      return lines.includes("192.0.2.7") ? lines : null;
    });
    t.match(log, / m1 192\.0\.2\.7 GET \/ 401 /);
    await must(m1, "node", "update", "--availability", "drain", "m1");
    await answers(health, / 503$/, "--haproxy-protocol");
  });

  await t.test("with 100 ms between the managers, there is no election", async t => {
    for (const { name } of lab.hosts()) t.teardown(await delayHost(lab.dir, name, 50));
    const logs = () => Promise.all(lab.hosts().map(({ logPath }) => readFile(logPath, "utf8")));
    const elections = async () => (await logs()).join().match(/"term":\d+/g);
    const before = await elections();
    const time = await get(
      `http://${m1.addr}:8080/mark`,
      "-o",
      "/dev/null",
      "-w",
      "%{time_connect}",
    );
    t.ok(Number(time) >= 0.3, `the delay exists: ${time} s through m1 to m3 and back`);
    for (let i = 0; i < SLOW_READS; i += 1) await m2.request("GET", "/nodes");
    t.ok(before !== null);
    t.strictSame(await elections(), before);
    t.equal((await must(m1, "node", "ls")).match(/Ready/g)?.length, 3);
  });
});
