import t from "tap";
import { census, httpGet, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { inBackground, NAME_SERVER } from "../support/mock-servers.ts";
import { PAGE } from "../support/overlay-rig.ts";

/** Tests with packets that private ports and internal services are closed. */

const SITE = "shop.test";

function server(port: number, options: object): object {
  return {
    image: "swarmd/web:1",
    pull_policy: "never",
    environment: { PORT: port },
    deploy: { placement: { constraints: ["node.hostname==m1"] } },
    ...options,
  };
}

function project(dns: string, hostIp?: string): string {
  const site = (name: string, networks: readonly string[]): object =>
    server(80, { labels: { "swarmd.host": `${name}.${SITE}` }, networks, dns });
  return JSON.stringify({
    name: "shop",
    services: {
      db: server(5432, { ports: ["5432:5432", "0.0.0.0:15432:5432"] }),
      cache: server(6379, {
        ports: [{ mode: "host", published: 6379, target: 6379, host_ip: hostIp }],
      }),
      inner: site("inner", ["back"]),
      outer: site("outer", ["back", "default"]),
    },
    networks: { back: { internal: true } },
  });
}

t.setTimeout(NO_TIMEOUT);

t.test("closed ports", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "closed", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  await w1.exec(inBackground(process.execPath, "-e", NAME_SERVER, w1.addr, "192.0.2.9"));
  const up = (hostIp?: string): Promise<unknown> =>
    m1.exec(["swarmd", "compose", "-f", "-", "up"], { input: project(w1.addr, hostIp) });
  const get = (place: string): readonly string[] => [
    "timeout",
    "5",
    "busybox",
    "wget",
    "-qO-",
    `http://${place}${PAGE}`,
  ];
  const answers = async (host: typeof m1, place: string): Promise<boolean> =>
    (await host.tryExec(get(place))).code === 0;
  const isPublic = async (port: number): Promise<boolean> =>
    (await httpGet(lab, `http://${m1.addr}:${port}${PAGE}`)).code === 0;
  await must(m1, "edge", "on", "--no-certificates");
  await up();

  await t.test("a database answers only on its hosts", async t => {
    await until("the opened port answers", () => isPublic(15_432));
    await until("also by IPv6", () => answers(w1, `[${m1.addr6}]:15432`));
    await until("each host has the port", () => answers(w1, "127.0.0.1:5432"));
    t.equal(await answers(m1, "127.0.0.1:6379"), true);
    for (const port of [5_432, 6_379]) {
      t.equal(await isPublic(port), false, `port ${port}`);
      t.equal(await answers(w1, `[${m1.addr6}]:${port}`), false, `port ${port} by IPv6`);
    }
  });

  await t.test("an internal service answers visitors, and has no way out", async t => {
    const inside = async (service: string, ...command: readonly string[]): Promise<boolean> => {
      const { id = "none" } =
        (await census([m1])).find(({ name }) => name.startsWith(`shop_${service}.`)) ?? {};
      return /^0$/m.test(
        await m1.docker([
          "exec",
          id,
          "sh",
          "-c",
          '"$@" >/dev/null 2>&1; echo $?',
          "sh",
          ...command,
        ]),
      );
    };
    for (const { addr } of [m1, w1]) {
      const visit = [
        "curl",
        "-sf",
        "-m",
        "5",
        "-H",
        `Host: inner.${SITE}`,
        `http://${addr}${PAGE}`,
      ];
      await until(`${addr} serves the site`, async () => (await lab.asClient(visit)).code === 0);
    }
    const ways = [
      get(`${m1.addr}:15432`),
      get(`${w1.addr}:15432`),
      get(`[${w1.addr6}]:15432`),
      ["busybox", "nslookup", "-type=a", "outside.test."],
      ["busybox", "ping", "-c1", "-W3", w1.addr],
    ];
    for (const way of ways) {
      await until(`a usual service can ${way.join(" ")}`, () => inside("outer", ...way));
      t.equal(await inside("inner", ...way), false, way.join(" "));
    }
    t.equal(await inside("inner", ...get("outer")), true, "its own network works");
  });

  await t.test("0.0.0.0 opens a host port, and its removal closes it", async t => {
    await up("0.0.0.0");
    await until("the port is open", () => isPublic(6_379));
    await up();
    await until("the new container answers", () => answers(m1, "127.0.0.1:6379"));
    t.equal(await isPublic(6_379), false);
    t.notMatch(await must(m1, "status"), /every address|outside/);
  });
});
