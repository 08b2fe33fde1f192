import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { AcmeAuthority, BINDING } from "../support/acme-authority.ts";
import { labUnavailable, leaderOf, must, startLab, swarmd, until } from "../support/e2e.ts";
import { CurlVisitor } from "../support/edge/curl-visitor.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Tests host names with HTTPS on real hosts, with HAProxy and a certificate authority. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a service at its host name", { skip }, async t => {
  const lab = await startLab(t, "edge", { managers: 3, workers: 0 });
  const hosts = lab.hosts();
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const place = {
    addr: m3.addr,
    dir: join(m3.paths.dir, "acme"),
    command: m3.execCommand.bind(m3),
  };
  const authority = await AcmeAuthority.start(place, m2.addr, true);
  t.teardown(() => authority.stop());
  const names = "shop.example.com api.example.com";
  for (const host of hosts) {
    await host.exec(["sh", "-c", `echo "${m2.addr} ${names}" >>/etc/hosts`]);
  }
  const get = (host: LabHost, url: string, ...flags: string[]): Promise<string> =>
    host.tryExec(["curl", "-sk", "-m", "20", ...flags, url]).then(({ stdout }) => stdout);
  const on = ["edge", "on", ...authority.flags];

  await t.test("it answers with a certificate on every host", async t => {
    t.match(await swarmd(m2, on), { code: 1, stderr: /requires external account binding/ });
    const bound = ["swarmd", ...on, "--eab-kid", BINDING.id, "--eab-key-file", "-"];
    t.match(await m2.tryExec(bound, { input: "AAAA\n" }), { code: 1, stderr: /authority refuses/ });
    t.match(await m2.exec(bound, { input: `${BINDING.key}\n` }), /The edge is on/);
    const label = ["--label", "swarmd.host=shop.example.com"];
    await must(
      m1,
      "service",
      "create",
      "--name",
      "shop",
      "--replicas",
      "2",
      ...label,
      "swarmd/web:1",
    );
    for (const { addr } of hosts) {
      const there = ["--resolve", `shop.example.com:443:${addr}`];
      await until(`${addr} answers`, async () =>
        / v1 /.test(await get(m1, "https://shop.example.com/", ...there)),
      );
    }
    t.match(
      await must(m1, "edge", "ls"),
      /https:\/\/shop\.example\.com +shop:80 +2\/2 +5 years +\d+ +\S+ *\n/,
    );
    t.match(
      await get(m1, "http://shop.example.com/a?b", "-i"),
      /^HTTP\/1.1 308 .*location: https:\/\/shop.example.com\/a\?b/s,
    );
    t.match(await get(m1, "https://shop.example.com/", "-H", "Host: other"), /no service has/);
    await get(m1, "https://shop.example.com/cart?token=secret");
    const log = await must(m2, "edge", "logs", "shop.example.com");
    t.match(log, / m2 [0-9.]+ GET \/cart 404 /);
    t.notMatch(log, /secret/);
  });

  await t.test("the port behind the edge answers only at its own address of the host", async t => {
    const map = await m2.exec(["cat", join(m2.paths.dir, "edge/routes.map")]);
    const [, address = "", port] = /^shop\S+ ([\d.]+)\/(\d+)/m.exec(map) ?? [];
    const ask = (host: LabHost, at: string) =>
      host.tryExec(["curl", "-s", "-m", "5", `http://${at}:${port}/`]);
    t.match(await ask(m2, address), { code: 0, stdout: / v1 / });
    t.match(await ask(m1, m2.addr), { code: 7 }, "another host is refused");
    t.match(await ask(m2, "127.128.0.0"), { code: 7 }, "so is an outdated route");
    await must(
      m1,
      "service",
      "create",
      "-q",
      "--name",
      "taker",
      "-p",
      `${port}:80`,
      "swarmd/web:2",
    );
    await until("a user has published the port", async () =>
      / v2 /.test((await ask(m2, m2.addr)).stdout),
    );
    t.match(await ask(m2, address), { code: 7 }, "the old route does not lead there");
    t.match(await get(m1, "https://shop.example.com/"), / v1 /);
    await must(m1, "service", "rm", "taker");
  });

  await t.test("an update of HAProxy's package reaches the running process", async t => {
    const program = "/usr/sbin/haproxy";
    const copy = join(m3.paths.dir, "haproxy");
    await m3.exec(["sh", "-c", `cp ${program} ${copy} && mount --bind ${copy} ${program}`]);
    const inode = await m3.exec(["stat", "-c", "%i", copy]);

    const running = "for pid in $(pgrep -x haproxy); do stat -L -c %i /proc/$pid/exe; done";
    await until("only the new program runs", async () => {
      const inodes = new Set((await m3.exec(["sh", "-c", running])).trim().split("\n"));
      return inodes.size === 1 && inodes.has(inode.trim());
    });
    const there = ["--resolve", `shop.example.com:443:${m3.addr}`];
    t.match(await get(m1, "https://shop.example.com/", ...there), / v1 /);
  });

  await t.test("no request fails during an update, and while the leader dies", async t => {
    const visitor = new CurlVisitor(m1.execCommand.bind(m1), "shop.example.com", [m2.addr]);
    await until("requests are answered", () => visitor.answers.length > 20);
    await must(m1, "service", "update", "--image", "swarmd/web:2", "shop");
    const leader = await leaderOf(lab);
    await leader.kill();
    const other = hosts.find(host => host.name !== leader.name) ?? m2;
    const more = ["--label-add", "swarmd.host=shop.example.com,api.example.com"];
    await must(other, "service", "update", ...more, "shop");
    await until("the new leader gets a certificate", async () =>
      / v2 /.test(await get(other, "https://api.example.com/")),
    );
    await leader.start();
    const answers = await visitor.stop();
    t.strictSame(
      answers.filter(code => code !== "200"),
      [],
      `all ${answers.length} requests succeed`,
    );
  });

  await t.test("names that cannot work are explained", async t => {
    const taken = ["service", "create", "--label", "swarmd.host=api.example.com", "swarmd/web:1"];
    // The manager may just have started again.
    await until("the owner of the name is named", async () =>
      /api.example.com belongs to service shop/.test((await swarmd(m1, taken)).stderr),
    );
    const lost = ["--name", "lost", "--label", "swarmd.host=lost.example.com", "swarmd/web:1"];
    await must(m1, "service", "create", ...lost);
    await until("the missing address is named", async () =>
      /lost.example.com .*the name has no address/.test(await must(m1, "edge", "ls")),
    );
    const wrong = ["--label", "swarmd.host=shop.example.com:81/wrong,weak.example.com"];
    await must(m1, "service", "create", "--name", "wrong", ...wrong, "swarmd/web:1");
    await until("the wrong port is named", async () =>
      /nothing listens on port 81 of the containers/.test(await must(m1, "edge", "ls")),
    );
    t.match(await must(m1, "ps", "wrong"), /wrong: nothing listens on port 81/);
    const weak = join(m1.paths.dir, "weak");
    await m1.exec([
      ...["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:1024", "-subj", "/CN=weak"],
      ...["-addext", "subjectAltName=DNS:weak.example.com", "-days", "9"],
      ...["-keyout", `${weak}.key`, "-out", `${weak}.pem`],
    ]);
    const files = ["--cert", `${weak}.pem`, "--key", `${weak}.key`];
    await must(m1, "edge", "import", "weak.example.com", ...files);
    await until("the weak certificate is named", async () =>
      /weak.example.com .*HAProxy refuses the certificate/.test(await must(m1, "edge", "ls")),
    );
    t.match(await get(m1, "https://shop.example.com/"), / v2 /, "other names go on");
    t.match(await must(m1, "edge", "off"), /off/);
    await until(
      "the ports are free again",
      async () => (await m1.tryExec(["curl", "-s", "-m", "5", `http://${m2.addr}/`])).code === 7,
    );
  });
});
