import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab, type LabHost } from "../lab/lab.ts";
import { isInstalled } from "../lab/preflight.ts";
import { importProgram } from "../lab/programs.ts";
import { must } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { api, serviceOf } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";

const HELP = `usage: npm run bench -- edge [--peer] [--rounds N] [--seconds N] [--lab DIR]

Three hosts on this machine, as root: one receives visitors, one has the containers, and one runs the
visitors (Debian package wrk). Shows requests a second over kept TLS connections with their latency, and
requests that each open a TLS connection. Then it adds names, and measures the edge again.

  --peer       HAProxy and Caddy as services of the same cluster, in turn with the edge
  --rounds N   how often each figure is taken; the middle one is shown (3)
  --seconds N  length of one measurement (5)
  --clients N  connections at a time (50)
  --names N    how many names the edge has in the end (1000)
  --lab DIR    folder of the lab it makes and removes (${join(tmpdir(), "swarmd-edge-bench")})
`;
const NAME = "shop.example.com";
const OTHERS = "*.example.com";
const NAMES_PER_SERVICE = 50;
const NEW_NAMES = 9;
const EDGE_PORT = 443;
const REPLICAS = 2;
const US_PER_TICK = 10_000;
const MS_PER_S = 1_000;
const START_TIMEOUT_MS = 120_000;

/** The containers answer from memory, so that the proxies decide the figures. */
const WEB = `defaults
  mode http
  timeout client 60s
frontend web
  bind :80
  http-request return status 200 content-type text/plain string "hello from the shop"
`;

/** As HAProxy's and Caddy's own pages show it for services of a swarm. */
const PEERS = {
  haproxy: {
    port: 8443,
    config: `defaults
  mode http
  timeout client 60s
  timeout server 60s
  timeout connect 3s
resolvers docker
  nameserver dns 127.0.0.11:53
  hold valid 10s
frontend https
  bind :443 ssl crt /site.pem alpn h2,http/1.1
  http-request set-header X-Forwarded-For %[src]
  default_backend web
backend web
  server-template web ${REPLICAS} tasks.web:80 check resolvers docker init-addr none
`,
    command: ["haproxy", "-W", "-db", "-f", "/config"],
  },
  caddy: {
    port: 9443,
    config: `{
  admin off
  auto_https off
}
https://${NAME} {
  tls /site.pem /site.pem
  reverse_proxy web:80
}
`,
    command: ["caddy", "run", "--config", "/config", "--adapter", "caddyfile"],
  },
} as const;
type Peer = keyof typeof PEERS;

/** Runs the benchmark; returns the exit code. */
export async function benchEdge(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      peer: { type: "boolean", default: false },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "5" },
      clients: { type: "string", default: "50" },
      names: { type: "string", default: "1000" },
      lab: { type: "string", default: join(tmpdir(), "swarmd-edge-bench") },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help || !isInstalled("wrk")) {
    console.log(values.help ? HELP : "wrk is missing: apt-get install wrk");
    return values.help ? 0 : 1;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  const dir = await mkdtemp(join(tmpdir(), "swarmd-site-"));
  try {
    await lab.up({ managers: 1, workers: 2, swarmdBin: await buildSwarmd() });
    const entry = lab.host("m1");
    const visitors = lab.host("w2");
    console.log(Object.values(await readMachine("of the lab")).join("; "));
    await serve(lab, entry, dir);
    const ports = new Map([["swarmd", EDGE_PORT]]);
    if (values.peer) {
      for (const name of ["haproxy", "caddy"] as const) {
        await startPeer(entry, name, dir);
        ports.set(name, PEERS[name].port);
      }
    }
    const [seconds = 0, clients = 0, rounds = 0] = [
      values.seconds,
      values.clients,
      values.rounds,
    ].map(Number);
    const load = { seconds, clients, rounds };
    await visitors.exec(["sh", "-c", `echo "${entry.addr} ${NAME}" >>/etc/hosts`]);
    await measure(visitors, ports, load);
    await measureWrongPasswords(entry, visitors, load);
    await measureNewName(entry, "the first names");
    await addNames(entry, Number(values.names));
    await measureNewName(entry, `${values.names} names`);
    ports.delete("caddy");
    await measure(visitors, ports, load);
  } finally {
    await lab.down();
    await rm(dir, { recursive: true, force: true });
  }
  return 0;
}

/** Starts the service behind all proxies, and gives it its name on the edge. */
async function serve(lab: Lab, entry: LabHost, dir: string): Promise<void> {
  await importProgram("haproxy", lab.hosts(), ["haproxy:1"]);
  const [key, certificate, site, web] = ["key.pem", "cert.pem", "site.pem", "web.cfg"].map(name =>
    join(dir, name),
  ) as [string, string, string, string];
  await must("certificate", [
    ...["openssl", "req", "-x509", "-nodes", "-subj", `/CN=${NAME}`, "-days", "2"],
    ...["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"],
    ...["-addext", `subjectAltName=DNS:${NAME},DNS:${OTHERS}`, "-keyout", key, "-out", certificate],
  ]);
  await must("certificate", ["sh", "-c", 'cat "$1" "$2" >"$3"', "sh", certificate, key, site]);
  await writeFile(web, WEB);
  const swarmd = (...args: string[]): Promise<string> => entry.exec(["swarmd", ...args]);
  await swarmd("edge", "on", "--no-certificates", "--nodes", "node.hostname==m1");
  await swarmd("edge", "import", OTHERS, "--cert", certificate, "--key", key);
  await swarmd("network", "create", "-d", "overlay", "shops");
  await swarmd("config", "create", "web", web);
  await swarmd("secret", "create", "site", site);
  await swarmd(
    ...["service", "create", "--name", "web", "--replicas", `${REPLICAS}`, "--network", "shops"],
    ...["--constraint", "node.hostname==w1", "--config", "source=web,target=/config"],
    ...["--label", `swarmd.host=${NAME}`, "haproxy:1", ...["haproxy", "-db", "-f", "/config"]],
  );
}

/** A flood of them must cost no more than a flood of other requests. */
async function measureWrongPasswords(entry: LabHost, visitors: LabHost, load: Load): Promise<void> {
  const name = OTHERS.replace("*", "locked");
  const users = Array.from({ length: 1_000 }, (_, i) => `user${i}:password${i}\n`);
  await entry.exec(["swarmd", "secret", "create", "users", "-"], { input: users.join("") });
  await createIdle(entry, "locked", { "swarmd.host": name, "swarmd.host.users": "users" });
  await untilSecure(entry, name);
  const headers = [`Host: ${name}`, `Authorization: Basic ${btoa("user999:wrong")}`];
  const { cpuUs } = await wrk(visitors, EDGE_PORT, load, ...headers);
  console.log(`CPU for a wrong password, µs: ${cpuUs.toFixed(1)}`);
}

async function createIdle(entry: LabHost, Name: string, Labels: object): Promise<void> {
  const TaskTemplate = { ContainerSpec: { Image: "haproxy:1" } };
  const Mode = { Replicated: { Replicas: 0 } };
  await api(entry, "POST", "/services/create", { Name, Labels, TaskTemplate, Mode });
}

/** Each has a certificate of its own in HAProxy. */
async function addNames(entry: LabHost, count: number): Promise<void> {
  const names = Array.from({ length: count - 1 }, (_, i) => OTHERS.replace("*", `site${i}`));
  for (let first = 0; first < names.length; first += NAMES_PER_SERVICE) {
    const some = names.slice(first, first + NAMES_PER_SERVICE);
    await createIdle(entry, `sites${first}`, { "swarmd.host": some.join() });
  }
  await untilSecure(entry, names.at(-1) ?? NAME);
}

/** The time from the update of a service until its new name has a certificate on the host. */
async function measureNewName(entry: LabHost, title: string): Promise<void> {
  const setNames = async (names: string): Promise<number> => {
    const { ID, Version, Spec } = await serviceOf(entry, "web");
    const beganMs = performance.now();
    const spec = { ...Spec, Labels: { "swarmd.host": names } };
    await api(entry, "POST", `/services/${ID}/update?version=${Version.Index}`, spec);
    return beganMs;
  };
  const names = [NAME];
  const times: number[] = [];
  for (let i = 0; i < NEW_NAMES; i += 1) {
    const name = OTHERS.replace("*", `new${i}`);
    names.push(name);
    const beganMs = await setNames(names.join());
    await untilSecure(entry, name);
    times.push(performance.now() - beganMs);
  }
  await setNames(NAME);
  console.log(`a new name with ${title}, ms: ${quantile(times, 0.5).toFixed(0)}`);
}

/** Port 80 redirects a name as soon as it has a certificate. */
async function untilSecure(entry: LabHost, name: string): Promise<void> {
  const script = `until exec 3<>/dev/tcp/127.0.0.1/80 && printf 'HEAD / HTTP/1.0\\r\\nHost: ${name}\\r\\n\\r\\n' >&3 &&
    read -r _ status _ <&3 && [ "$status" = 308 ]; do sleep 0.002; done`;
  await entry.exec(["bash", "-c", script], { timeoutMs: START_TIMEOUT_MS });
}

async function startPeer(entry: LabHost, name: Peer, dir: string): Promise<void> {
  const { port, config, command } = PEERS[name];
  await importProgram(name, [entry], [`${name}:1`]);
  const file = join(dir, name);
  await writeFile(file, config);
  await entry.exec(["swarmd", "config", "create", name, file]);
  await entry.exec([
    ...["swarmd", "service", "create", "--name", name, "--network", "shops"],
    ...["--constraint", "node.hostname==m1", "--config", `source=${name},target=/config`],
    ...["--secret", "source=site,target=/site.pem"],
    ...["--publish", `mode=host,target=443,published=${port}`, `${name}:1`, ...command],
  ]);
}

interface Load {
  readonly seconds: number;
  readonly clients: number;
  readonly rounds: number;
}

async function measure(
  visitors: LabHost,
  ports: ReadonlyMap<string, number>,
  load: Load,
): Promise<void> {
  for (const port of ports.values()) {
    const ask = ["curl", "-sk", "-m", "5", `https://${NAME}:${port}/`];
    await eventually(async () => (await visitors.tryExec(ask)).stdout.includes("hello"), {
      what: `an answer at port ${port}`,
      timeoutMs: START_TIMEOUT_MS,
    });
  }
  const figures = new Map<string, number[]>();
  const add = (name: string, value: number): void => {
    figures.set(name, [...(figures.get(name) ?? []), value]);
  };
  for (let round = 0; round < load.rounds; round += 1) {
    for (const [name, port] of ports) {
      const kept = await wrk(visitors, port, load);
      add(`${name}: CPU for a request, µs`, kept.cpuUs);
      add(`${name}: requests a second`, kept.perSecond);
      add(`${name}: latency p99, ms`, kept.p99Ms);
      const fresh = await wrk(visitors, port, load, "Connection: close");
      add(`${name}: new TLS connections a second`, fresh.perSecond);
      const failed = kept.failed + fresh.failed;
      if (failed > 0) console.log(`${name}: ${failed} requests failed`);
    }
  }
  for (const [name, values] of figures) {
    const shown = [...values].sort((a, b) => a - b).map(value => value.toFixed(1));
    console.log(`${name}: ${quantile(values, 0.5).toFixed(1)} (${shown.join(", ")})`);
  }
  console.log(loadNow());
}

/** Unlike a rate, this hardly depends on what else the machine does. */
async function proxyCpuUs(): Promise<number> {
  const pids = (await readdir("/proc")).filter(name => /^\d+$/.test(name));
  // A process may end at any time.
  const stats = await Promise.all(
    pids.map(pid => readFile(`/proc/${pid}/stat`, "utf8").catch(() => "")),
  );
  const ticks = stats
    .filter(stat => /^\d+ \((haproxy|caddy)\)/.test(stat))
    .flatMap(stat => stat.split(" ").slice(13, 15));
  return ticks.reduce((sum, count) => sum + Number(count), 0) * US_PER_TICK;
}

interface Answered {
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly failed: number;
  /** Of the proxy and the containers, for each request. */
  readonly cpuUs: number;
}

async function wrk(
  visitors: LabHost,
  port: number,
  { seconds, clients }: Load,
  ...headers: readonly string[]
): Promise<Answered> {
  const flags = ["-t1", `-c${clients}`, `-d${seconds}s`, "--timeout", "20s", "--latency"];
  const beforeUs = await proxyCpuUs();
  const text = await visitors.exec(
    [
      "env",
      "OPENSSL_CONF=/dev/null",
      "wrk",
      ...flags,
      ...headers.flatMap(header => ["-H", header]),
      `https://${NAME}:${port}/`,
    ],
    { timeoutMs: (seconds + 60) * MS_PER_S },
  );
  const [, p99 = "", unit = ""] = /99%\s+([\d.]+)(us|ms|s)/.exec(text) ?? [];
  const [, errors = ""] = /Socket errors:(.*)/.exec(text) ?? [];
  const refused = Number(/Non-2xx or 3xx responses: (\d+)/.exec(text)?.[1] ?? 0);
  return {
    cpuUs: ((await proxyCpuUs()) - beforeUs) / Number(/(\d+) requests in/.exec(text)?.[1]),
    perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(text)?.[1]),
    p99Ms: Number(p99) * { us: 1 / MS_PER_S, ms: 1, s: MS_PER_S, "": Number.NaN }[unit as "ms"],
    failed: refused + (errors.match(/\d+/g) ?? []).reduce((sum, count) => sum + Number(count), 0),
  };
}
