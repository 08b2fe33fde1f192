import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab, type LabHost } from "../lab/lab.ts";
import { isInstalled } from "../lab/preflight.ts";
import { importProgram } from "../lab/programs.ts";
import { must } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";

const HELP = `usage: npm run bench -- edge [--peer] [--rounds N] [--seconds N] [--lab DIR]

Three hosts on this machine, as root: one receives visitors, one has the containers, and one runs the
visitors (Debian package wrk). Shows requests a second over kept TLS connections with their latency, and
requests that each open a TLS connection.

  --peer       HAProxy and Caddy as services of the same cluster, in turn with the edge
  --rounds N   how often each figure is taken; the middle one is shown (3)
  --seconds N  length of one measurement (5)
  --clients N  connections at a time (50)
  --lab DIR    folder of the lab it makes and removes (${join(tmpdir(), "swarmd-edge-bench")})
`;
const NAME = "shop.example.com";
const EDGE_PORT = 443;
const REPLICAS = 2;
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
    const load = { seconds: Number(values.seconds), clients: Number(values.clients) };
    await measure(visitors, entry.addr, ports, { ...load, rounds: Number(values.rounds) });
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
    ...["-addext", `subjectAltName=DNS:${NAME}`, "-keyout", key, "-out", certificate],
  ]);
  await must("certificate", ["sh", "-c", 'cat "$1" "$2" >"$3"', "sh", certificate, key, site]);
  await writeFile(web, WEB);
  const swarmd = (...args: string[]): Promise<string> => entry.exec(["swarmd", ...args]);
  await swarmd("edge", "on", "--nodes", "node.hostname==m1");
  await swarmd("edge", "import", NAME, "--cert", certificate, "--key", key);
  await swarmd("network", "create", "-d", "overlay", "shops");
  await swarmd("config", "create", "web", web);
  await swarmd("secret", "create", "site", site);
  await swarmd(
    ...["service", "create", "--name", "web", "--replicas", `${REPLICAS}`, "--network", "shops"],
    ...["--constraint", "node.hostname==w1", "--config", "source=web,target=/config"],
    ...["--label", `swarmd.host=${NAME}`, "haproxy:1", ...["haproxy", "-db", "-f", "/config"]],
  );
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
  addr: string,
  ports: ReadonlyMap<string, number>,
  load: Load,
): Promise<void> {
  await visitors.exec(["sh", "-c", `echo "${addr} ${NAME}" >>/etc/hosts`]);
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

interface Answered {
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly failed: number;
}

async function wrk(
  visitors: LabHost,
  port: number,
  { seconds, clients }: Load,
  ...headers: readonly string[]
): Promise<Answered> {
  const flags = ["-t1", `-c${clients}`, `-d${seconds}s`, "--timeout", "20s", "--latency"];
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
    perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(text)?.[1]),
    p99Ms: Number(p99) * { us: 1 / MS_PER_S, ms: 1, s: MS_PER_S, "": Number.NaN }[unit as "ms"],
    failed: refused + (errors.match(/\d+/g) ?? []).reduce((sum, count) => sum + Number(count), 0),
  };
}
