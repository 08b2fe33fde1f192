import t from "tap";
import { edgeView } from "../../../../src/features/edge/core/edge-view.ts";
import { exposition } from "../../../../src/metrics/core/exposition.ts";
import { siteFamily } from "../../../../src/metrics/core/state-families.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import type { SiteCertificate, TaskStatus } from "../../../../src/model/state/rows.ts";
import { aSpec, create, never, refused } from "../../../support/control-calls.ts";
import { controlRig } from "../../../support/control-rig.ts";
import { exactly } from "../../../support/exactly.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../../support/rows.ts";

const HOST = "shop.example.com";
const NOW = 1_000_000;
const ENDPOINT = { spec: {}, ports: [], virtualIps: [], edge: [{ published: 1, target: 8080 }] };

interface World {
  /** What node w1 says about its proxy; null while it has the edge's constraints against it. */
  readonly edge?: string | null;
  readonly siteFaults?: Readonly<Record<string, string>>;
  readonly certificate?: Partial<SiteCertificate>;
  readonly status?: Partial<TaskStatus>;
  readonly replicas?: number;
  readonly constraints?: readonly string[];
}

function fill(store: MemoryStore, world: World): MemoryStore {
  const { edge = "", siteFaults = {}, certificate = {}, replicas = 1, constraints = [] } = world;
  const settings = { authority: "https://ca.example/dir", authorityRootPem: "", email: "" };
  const account = { accountKeyPem: "KEY", thumbprint: "thumb", accountUrl: "" };
  const row = { id: EDGE_ID, constraints, ...settings, ...account };
  store.put({ op: "create", table: "edge", row });
  const description = readNodeDescription({ hostname: "w1", edge, siteFaults });
  const node = aNode({ id: "w1", description });
  store.put({ op: "create", table: "nodes", row: node });
  const Labels = { "swarmd.host": `${HOST}:8080` };
  const spec = { Name: "shop", Labels, Mode: { Replicated: { Replicas: replicas } } };
  store.put(...createService(aService({ id: "shop", spec, endpoint: ENDPOINT })));
  const status = aStatus("running", { timestampMs: 1, ...world.status });
  const task = aTask({ id: "t", serviceId: "shop", serviceName: "shop", nodeId: "w1", status });
  if (replicas > 0) store.put({ op: "create", table: "tasks", row: task });
  const issued = {
    id: HOST,
    certificatePem: "PEM",
    keyPem: "KEY",
    expiresAtMs: 2 * NOW,
    orderAtMs: 2 * NOW,
    order: null,
    failures: 0,
    problem: "",
    ...certificate,
  };
  store.put({ op: "create", table: "certificates", row: issued });
  return store;
}

function problem(world: World): string {
  const { sites } = edgeView(fill(new MemoryStore(), world).view, NOW);
  return sites.map(site => site.problem).join();
}

t.test("a name that works has no problem", async t => {
  t.equal(problem({}), "");
});

t.test("each reason is said with what to do", async t => {
  const lost = "the name has no address";
  for (const [world, text] of [
    [{ edge: "haproxy is missing" }, /^no host can serve names: w1: haproxy is missing$/],
    [{ constraints: ["node.labels.a == b"] }, /^no node satisfies the constraints of the edge$/],
    [{ certificate: { certificatePem: "", problem: lost } }, /^the name has no address$/],
    [
      { certificate: { problem: "limit reached" } },
      /^the certificate is not renewed: limit reached/,
    ],
    [{ certificate: { imported: true, expiresAtMs: 1 } }, /expired: swarmd edge import shop/],
    [{ certificate: { imported: true } }, /expires soon: swarmd edge import shop/],
    [{ siteFaults: { [HOST]: "certificate" } }, /HAProxy refuses the certificate: swarmd edge im/],
    [{ replicas: 0 }, /^the service has no replicas$/],
    [{ status: { health: "notReady", err: "HTTP 500 from /healthz" } }, /HTTP 500 from \/healthz$/],
    [
      { siteFaults: { [HOST]: "port" } },
      /^nothing listens on port 8080 .*swarmd.host=shop\.ex.*:PORT/,
    ],
    [
      { certificate: { certificatePem: "", problem: lost }, status: { state: "starting" } },
      /^the name has no address; no task is ready: shop.1 on w1 is starting$/,
    ],
  ] as const) {
    t.match(problem(world), text);
  }
});

t.test("a program gets time to listen", async t => {
  const siteFaults = { [HOST]: "port" };
  t.equal(problem({ siteFaults, status: { timestampMs: NOW - 1_000 } }), "");
});

t.test("a site names the ports of a program that listens elsewhere", async t => {
  const others = (listening: readonly number[]) =>
    edgeView(fill(new MemoryStore(), { status: { listening } }).view, NOW).sites[0]?.otherPorts;
  t.strictSame([[3000], [3000, 8080], []].map(others), [[3000], undefined, undefined]);
});

t.test("metrics and the list of tasks have the same reason", async t => {
  const rig = controlRig();
  const certificate = { certificatePem: "", problem: "the name has no address" };
  fill(rig.store, { certificate });
  const metrics = exposition([siteFamily(rig.store.view, NOW)]);
  t.match(
    metrics,
    `swarmd_site_up{site="${HOST}",service="shop",problem="the name has no address"} 0`,
  );
  const tasks = await rig.client.call("task.list", { filters: {} }, never);
  t.match(tasks, exactly([{ siteProblem: `https://${HOST}: the name has no address` }]));
});

t.test("labels of Traefik give names when the cluster understands them", async t => {
  const rig = controlRig();
  const traefik = (name: string, host: string) =>
    aSpec(name, {
      Labels: {
        "traefik.enable": "true",
        [`traefik.http.routers.${name}.rule`]: `Host(\`${host}\`)`,
      },
    });
  const shown = async (): Promise<readonly string[]> => {
    const { sites, traefikNote } = await rig.client.call("edge.get", {}, never);
    return [...sites.map(({ host, service }) => `${host} ${service}`), traefikNote];
  };
  const understand = (...foreign: string[]) =>
    rig.client.call("labels.understand", { foreign }, never);
  await rig.client.call("edge.on", { authority: "https://ca.example/dir" }, never);
  await create(rig, traefik("shop", HOST));
  t.match(await shown(), exactly([/^not in use: swarmd update --foreign-labels traefik$/]));
  const { note } = await understand("traefik");
  t.match(note, /^traefik: .*for name in shop; do swarmd service update --force \$name; done$/);
  t.strictSame(await shown(), [`${HOST} shop`, ""]);
  await create(rig, traefik("twin", HOST));
  const { sites } = await rig.client.call("edge.get", {}, never);
  const twin = sites.find(({ service }) => service === "twin");
  t.equal(twin?.problem, "not served: the name belongs to service shop");
  const own = aSpec("own", { Labels: { "swarmd.host": HOST } });
  t.match(await refused(create(rig, own)), /belongs to service shop/);
  const Mounts = [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/s" }] as const;
  const TaskTemplate = { ContainerSpec: { Image: "traefik:3", Mounts } };
  await create(rig, aSpec("proxy", { TaskTemplate }));
  t.strictSame(await shown(), ["handled by service proxy, which runs Traefik"]);
});
