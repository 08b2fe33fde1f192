import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { labUnavailable, must, startLab, swarmd, until, untilRunning } from "../support/e2e.ts";
import {
  DELEGATED,
  deployDns,
  Outside,
  RESOLVERS,
  startResolvers,
} from "../support/edge/name-servers.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** `examples/dns` on three hosts, asked directly and through real resolvers. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const SITE = "shop.example.com";

t.test("name servers on the hosts", { skip }, async t => {
  const lab = await startLab(t, "dns", { managers: 3, workers: 0 });
  const world = await Outside.open(lab);
  t.teardown(() => world.stop());
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const all = [m1, m2, m3];
  const dig = (server: string, ...words: string[]) => world.run("dig", `@${server}`, ...words);
  const untilAnswer = (server: string, hosts: LabHost[], name = DELEGATED, ...flags: string[]) =>
    until(`${server} answers with ${hosts.map(host => host.name)}`, async () => {
      const text = await dig(server, "+short", ...flags, name, "A", name, "AAAA");
      const found = text.split("\n").filter(line => /^(10\.|fd77)/.test(line));
      const wanted = hosts.flatMap(({ addr, addr6 }) => [addr, addr6.replace("::0", "::")]);
      return found.sort().join() === wanted.sort().join();
    });

  // What systemd-resolved does with port 53.
  const stub = `require("dgram").createSocket("udp4").bind(53, "127.0.0.53");
    require("net").createServer().listen(53, "127.0.0.53")`;
  for (const host of all) {
    await host.exec([
      "setsid",
      "-f",
      "sh",
      "-c",
      'exec "$0" -e "$1" >/dev/null 2>&1',
      process.execPath,
      stub,
    ]);
    await until("the port is taken", async () =>
      /127.0.0.53:53/.test(await host.exec(["ss", "-ltn"])),
    );
  }
  const records = await deployDns(lab, all.map(({ addr, addr6 }) => `${addr},${addr6}`).join(" "));
  const aliases = [SITE, "new.example.com"].map(name => `${name}. CNAME ${DELEGATED}.`);
  await startResolvers(world, [records, ...aliases].join("\n"));

  await t.test("it answers with all hosts while all checks fail, and never recurses", async t => {
    for (const { addr } of all) await untilAnswer(addr, all);
    await untilAnswer(m1.addr6, all, DELEGATED, "+tcp");
    t.match(await dig(m1.addr, "+recurse", "root."), /status: REFUSED/);
    t.match(await dig(m1.addr, DELEGATED), /edge\.example\.com\.\s+10\s+IN\s+A/);
  });

  const place = {
    addr: "10.77.0.254",
    dir: join(lab.dir, "acme"),
    command: lab.clientCommand.bind(lab),
  };
  const authority = await AcmeAuthority.start(place, { resolver: RESOLVERS.unbound });
  t.teardown(() => authority.stop());
  for (const host of all) {
    await host.exec([
      "sh",
      "-c",
      `rm /etc/resolv.conf; echo nameserver ${RESOLVERS.bind} >/etc/resolv.conf`,
    ]);
  }
  await must(m1, "edge", "on", ...authority.flags);
  const site = ["--name", "shop", "--mode", "global", "--label", `swarmd.host=${SITE}`];
  await must(m1, "service", "create", ...site, "swarmd/web:1");
  const serialOf = async (name: string): Promise<string> => {
    const there = ["--resolve", `${name}:443:${m1.addr}`, "--cacert", authority.issuingRoot];
    const certs = await world.run("curl", "-sf", "-w", "%{certs}", ...there, `https://${name}/`);
    return /Serial Number:(.*)/.exec(certs)?.[1] ?? "";
  };
  const serial = await until("the site has a certificate", () => serialOf(SITE));

  await t.test("a drained host leaves the answers, and returns", async t => {
    await must(m1, "node", "update", "--availability", "drain", "m3");
    for (const resolver of Object.values(RESOLVERS)) await untilAnswer(resolver, [m1, m2], SITE);
    t.match(
      await world.run("curl", "-sk", "--resolve", `${SITE}:443:${m3.addr}`, `https://${SITE}/`),
      / v1 /,
    );
    await must(m1, "node", "update", "--availability", "active", "m3");
    await untilAnswer(m3.addr, all);
  });

  await t.test("wrong settings fail, and the servers come back", async t => {
    const file = join(lab.dir, "dns/compose.yaml");
    const up = ["env", "DNS_HOSTS=m1", "swarmd", "compose", "-f", file, "up"];
    const { code, stdout, stderr } = await m1.tryExec(up, { timeoutMs: 600_000 });
    t.equal(code, 1);
    t.match(stdout + stderr, '"m1" in DNS_HOSTS is not an IP address');
    for (const [hosts, error] of [
      ["10.77.0.1,10.77.0.2", /put a space between hosts/],
      ["10.77.0.256", /is not an IP address/],
    ] as const) {
      const env = ["env", `DNS_NAME=${DELEGATED}`, `DNS_HOSTS=${hosts}`];
      const script = join(lab.dir, "dns/start.sh");
      t.match(await m1.tryExec([...env, "sh", script]), { code: 1, stderr: error });
    }
    await untilRunning(m1, "dns_server", 3);
    for (const { addr } of all) await untilAnswer(addr, all);
  });

  await t.test("a dead host leaves the answers, and certificates are still issued", async t => {
    await m3.poweroff();
    for (const resolver of Object.values(RESOLVERS)) await untilAnswer(resolver, [m1, m2], SITE);
    const more = [
      "service",
      "update",
      "-d",
      "--label-add",
      `swarmd.host=${SITE},new.example.com`,
      "shop",
    ];
    await until("a leader takes the name", async () => (await swarmd(m1, more)).code === 0);
    await until("the new name has a certificate", () => serialOf("new.example.com"));
    await must(m1, "edge", "retry", SITE);
    t.ok(await until("the certificate is renewed", async () => (await serialOf(SITE)) !== serial));
  });

  await t.test("it needs neither a quorum nor a daemon", async t => {
    await m2.poweroff();
    await untilAnswer(RESOLVERS.unbound, [m1], SITE);
    await m1.stop();
    t.match(await dig(m1.addr, "+short", DELEGATED), m1.addr);
    await m1.start();
    t.match(await dig(m1.addr, "+short", DELEGATED), m1.addr);
  });
});
