import t, { type Test } from "tap";
import type { Seen } from "../../../cli/compose/core/project.ts";
import { translate } from "../../../cli/compose/core/translate.ts";
import { withReorders } from "../../../cli/compose/core/update-order.ts";
import { seenPorts } from "../../../src/model/service/listening.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { FROM_DISK, inspectPath, readIn, writeProject } from "../../support/project-files.ts";
import { aStatus, aTask } from "../../support/rows.ts";

const CALLER = "web: {image: web, expose: [80], depends_on: [app]}";
const CHECK = "healthcheck: {test: curl localhost}";

function stopping(listening?: readonly number[]): Seen {
  return { startsFirst: false, listening };
}

function starting(listening?: readonly number[]): Seen {
  return { startsFirst: true, listening };
}

/** The order of `app` with its present tasks and with new ones, and why the plan names it. */
async function orders(t: Test, services: readonly string[], seen?: Seen): Promise<string> {
  const text = `services: {${services.join(", ")}}\nvolumes: {aa: {}, bb: {}}`;
  const read = await readIn(writeProject(t, { "compose.yaml": text }), {});
  const name = `${read.name}_app`;
  const project = { ...read, seen: new Map(seen && [[name, seen]]) };
  const { request, reorders, notes } = translate(project, inspectPath, new Map(), FROM_DISK);
  const [now, next] = [request, withReorders(request, reorders)].map(({ Services = [] }) => {
    const { UpdateConfig, RollbackConfig } = Services.find(({ Name }) => Name === name) ?? {};
    return [...new Set([UpdateConfig?.Order, RollbackConfig?.Order])].join("/");
  });
  const note = notes.stopping.find(({ service }) => service === "app");
  return `${now === next ? now : `${now}, then ${next}`}${note ? `: ${note.why}` : ""}`;
}

t.test("a service starts first once it is seen to listen, if another depends on it", async t => {
  const app = "app: {build: .}";
  t.equal(await orders(t, [app, CALLER]), "stop-first", "it is new");
  t.equal(await orders(t, [app, CALLER], stopping([9000])), "stop-first, then start-first");
  t.equal(await orders(t, [app, CALLER], starting([9000])), "start-first");
  t.equal(await orders(t, [app, CALLER], stopping([])), "stop-first", "a worker");
  t.equal(await orders(t, [app], stopping([8000])), "stop-first", "a scheduler with metrics");
  const companion = 'exporter: {image: e, network_mode: "service:app"}';
  t.equal(await orders(t, [app, companion], stopping([8000])), "stop-first", "a companion");
  const route = 'traefik.enable: "true", traefik.http.routers.a.rule: "Host(`a.test`)"';
  const port = "traefik.http.services.a.loadbalancer.server.port: 80";
  t.equal(
    await orders(t, [`app: {build: ., labels: {${route}, ${port}}}`], stopping([80])),
    "stop-first, then start-first",
  );
});

t.test("the order stays while the tasks show nothing, but follows the file", async t => {
  t.equal(await orders(t, ["app: {build: .}", CALLER], starting()), "start-first");
  t.equal(await orders(t, ["app: {build: .}"], starting([9000])), "stop-first", "no dependant");
  t.equal(
    await orders(t, ['app: {build: ., volumes: ["aa:/data"]}', CALLER], starting([9000])),
    "stop-first: writes to a volume at /data",
  );
  const own = (config: string) =>
    orders(t, [`app: {build: ., deploy: {${config}: {order: stop-first}}}`, CALLER], stopping([1]));
  t.equal(await own("update_config"), "stop-first");
  t.equal(await own("rollback_config"), "stop-first, then start-first/stop-first");
});

t.test("what the file declares needs no running task", async t => {
  for (const form of [
    'ports: ["80:80"]',
    "expose: [80]",
    "labels: {swarmd.host: a.test:80}",
    `${CHECK}, deploy: {replicas: 2}`,
  ])
    t.equal(await orders(t, [`app: {image: app, ${form}}`]), "start-first", form);
  t.equal(await orders(t, ["app: {image: app, deploy: {replicas: 2}}"]), "stop-first");
});

t.test("a health check shows no requests, but keeps the order that it once gave", async t => {
  const app = `app: {build: ., ${CHECK}}`;
  t.equal(await orders(t, [app]), "stop-first");
  t.equal(
    await orders(t, [app], stopping([80])),
    "stop-first: listens on a port, but no service names it in depends_on",
  );
  t.equal(await orders(t, [app], starting([80])), "start-first");
  t.equal(await orders(t, [app], starting([])), "start-first, then stop-first", "a worker");
});

t.test("two caches or brokers do not run side by side", async t => {
  for (const [form, port] of [
    ["image: memcached", 11211],
    ["image: unknown", 7700],
    ["build: .", 5672],
    ["build: ., command: redis-server --port 7000", 7000],
  ] as const)
    t.equal(
      await orders(t, [`app: {${form}}`, CALLER], stopping([port])),
      "stop-first: may keep data in its memory",
      form,
    );
  const pulled = ["app: {image: shop, depends_on: [db]}", "db: {image: db}", CALLER];
  t.equal(await orders(t, pulled, stopping([9000])), "stop-first, then start-first");
});

t.test("two tasks share a volume of files that a server in front of them serves", async t => {
  const project = (target: string, mode = ":ro"): readonly string[] => [
    `app: {build: ., volumes: ["aa:${target}", "bb:/storage"]}`,
    'queue: {build: ., command: work, volumes: ["bb:/storage"]}',
    `web: {image: nginx, expose: [80], depends_on: [app], volumes: ["aa:/www${mode}"]}`,
  ];
  const seen = stopping([9000]);
  t.equal(await orders(t, project("/www/public"), seen), "stop-first, then start-first");
  t.equal(await orders(t, project("/data"), seen), "stop-first: writes to a volume at /data");
  t.equal(
    await orders(t, project("/public", ""), seen),
    "stop-first: writes to a volume at /public",
  );
  t.equal(await orders(t, project("/data"), stopping([])), "stop-first", "nobody waits for it");
});

t.test("tasks show their ports also after their end, and their silence only in time", async t => {
  const task = (state: TaskState, ...listening: number[]) => ({
    ...aTask({ id: "a", runningSinceMs: 1, status: aStatus(state, { listening }) }),
    version: 1,
    createdAtMs: 0,
    updatedAtMs: 0,
  });
  t.strictSame(seenPorts([task("failed", 9000), task("running")], 600_000), [9000]);
  t.strictSame(seenPorts([task("running", 9229, 41_234)], 600_000), []);
  t.strictSame(seenPorts([task("running", 50_051)], 1), [50_051]);
  t.equal(seenPorts([task("running")], 60_000), null);
  t.equal(seenPorts([task("failed")], 600_000), null);
});
