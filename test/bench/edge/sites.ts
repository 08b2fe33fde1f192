import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Lab, type LabHost } from "../../lab/lab.ts";
import { importProgram } from "../../lab/programs.ts";
import { must } from "../../lab/run.ts";
import { buildSwarmd } from "../../support/build.ts";
import { catalogPage } from "../../support/edge/catalog-page.ts";
import { eventually } from "../../support/eventually.ts";

export const NAME = "shop.example.com";
/** The site with a password. */
export const LOCKED = "locked.example.com";
/** The site with a large page. */
export const CATALOG = "catalog.example.com";
const OTHERS = "*.example.com";
export const [USER, PASSWORD] = ["ann", "secret"];
export const EDGE_PORT = 443;
export const REPLICAS = 2;
const START_TIMEOUT_MS = 120_000;
const USERS = 1_000;

/** The containers answer from memory, so that the proxies decide the figures. */
const WEB = `defaults
  mode http
  timeout client 60s
frontend web
  bind :80
  option http-buffer-request
  http-request return status 200 content-type text/plain string "hello from the shop"
`;

/** HAProxy can return only a file that fits its buffer. */
const CATALOG_WEB = `global
  tune.bufsize 400000
  maxconn 100
defaults
  mode http
  timeout client 60s
frontend web
  bind :80
  http-request return status 200 content-type text/html file /page
`;

export interface SiteHosts {
  /** Runs the proxies. A third host has the containers. */
  readonly entry: LabHost;
  readonly visitors: LabHost;
}

/** Calls `work` while a lab in this folder serves the sites. */
export async function withSites(
  folder: string,
  work: (hosts: SiteHosts) => Promise<void>,
): Promise<void> {
  const lab = Lab.open(folder);
  await lab.down();
  const dir = await mkdtemp(join(tmpdir(), "swarmd-site-"));
  try {
    await lab.up({ managers: 1, workers: 2, swarmdBin: await buildSwarmd() });
    const [entry, visitors] = [lab.host("m1"), lab.host("w2")];
    await importProgram("haproxy", [entry, lab.host("w1")], ["haproxy:1"]);
    await serve(entry, dir);
    await visitors.exec([
      "sh",
      "-c",
      `echo "${entry.addr} ${NAME} ${LOCKED} ${CATALOG}" >>/etc/hosts`,
    ]);
    await untilServed(visitors, EDGE_PORT);
    await work({ entry, visitors });
  } finally {
    await lab.down();
    await rm(dir, { recursive: true, force: true });
  }
}

/** Waits until the proxy at this port serves both sites, and checks the password. */
export async function untilServed(visitors: LabHost, port: number): Promise<void> {
  for (const [site, status] of [
    [NAME, "200"],
    [`${USER}:${PASSWORD}@${LOCKED}`, "200"],
    [`${USER}:wrong@${LOCKED}`, "401"],
  ]) {
    const url = `https://${site}:${port}/`;
    const ask = ["curl", "-sk", "-m", "5", "-o", "/dev/null", "-w", "%{http_code}", url];
    await eventually(async () => (await visitors.tryExec(ask)).stdout === status, {
      what: `${url} answers with ${status}`,
      timeoutMs: START_TIMEOUT_MS,
    });
  }
}

/** Starts the services behind all proxies, and gives them their names on the edge. */
async function serve(entry: LabHost, dir: string): Promise<void> {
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
  const others = Array.from({ length: USERS - 1 }, (_, i) => `user${i}:password${i}\n`);
  const input = `${others.join("")}${USER}:${PASSWORD}\n`;
  await entry.exec(["swarmd", "secret", "create", "users", "-"], { input });
  const create = (name: string, ...labels: string[]): Promise<string> =>
    swarmd(
      ...["service", "create", "--name", name, "--replicas", `${REPLICAS}`, "--network", "shops"],
      ...["--constraint", "node.hostname==w1", "--config", "source=web,target=/config"],
      ...labels.flatMap(label => ["--label", label]),
      ...["haproxy:1", "haproxy", "-db", "-f", "/config"],
    );
  await entry.exec(["swarmd", "config", "create", "catalog", "-"], { input: CATALOG_WEB });
  await entry.exec(["swarmd", "config", "create", "page", "-"], { input: catalogPage() });
  await Promise.all([
    swarmd(
      ...["service", "create", "--name", "catalog", "--constraint", "node.hostname==w1"],
      ...["--config", "catalog", "--config", "page", "--label", `swarmd.host=${CATALOG}`],
      ...["haproxy:1", "haproxy", "-db", "-f", "/catalog"],
    ),
    create("web", `swarmd.host=${NAME}`),
    create("locked", `swarmd.host=${LOCKED}`, "swarmd.host.users=users"),
  ]);
}
