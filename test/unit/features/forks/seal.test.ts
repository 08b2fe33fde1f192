import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { oneOffOf } from "../../../../cli/compose/core/one-off.ts";
import { pathMemory } from "../../../../cli/compose/core/path-memory.ts";
import { planText } from "../../../../cli/compose/core/plan-text.ts";
import { sourcesOf, translate } from "../../../../cli/compose/core/translate.ts";
import { sourceNames } from "../../../../src/features/backups/core/coverage.ts";
import { blockerAtSource, movingWith } from "../../../../src/features/volumes/core/move-plan.ts";
import type { NamedSpec, ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import { whyEscapes } from "../../../../src/model/forks/escapes.ts";
import {
  withContainer,
  withImage,
  withLabel,
  withMounts,
  withNetworks,
  withoutConstraint,
} from "../../../../src/model/service/edit-spec.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { apiSpecOf, stopped } from "../../../../src/model/service/stopped-spec.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { projectSpec } from "../../../support/project-cluster.ts";
import { FROM_DISK, inspectPath, readIn, writeProject } from "../../../support/project-files.ts";
import { aNode } from "../../../support/rows.ts";
import { SealedCluster } from "../../../support/sealed-cluster.ts";

const GOLDEN = join(import.meta.dirname, "../../../golden/forks");
const FORK = "shop-test";
const UNUSED = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
const KEY = { name: "ann", rights: [{ role: "deploy", project: FORK }] } as const;

/** What `swarmd compose -p NAME up` makes of the golden file. */
async function translated(t: Test, name: string) {
  const files = { "compose.yaml": readFileSync(join(GOLDEN, "compose.yaml")) };
  const environment = { TOKEN: "secret", USERS: "boss:production" };
  const project = await readIn(writeProject(t, files), { name, environment });
  const memory = pathMemory([], []);
  const ready = sourcesOf(project, inspectPath, undefined, memory).images.map(
    ({ name: image }) => [image, { image, platforms: [], volumes: [] }] as const,
  );
  return {
    project,
    translation: translate(project, inspectPath, new Map(ready), FROM_DISK, memory),
  };
}

/** The golden file runs in production, and its fork has a copy of one directory. */
async function forked(t: Test) {
  const volumes = [{ from: "shop:/srv/shop/files", bytes: 1, source: { nodeId: "n1" } }];
  const cluster = new SealedCluster({ host: "test.example.com", volumes });
  await cluster.turnEdgeOn();
  // A part of a directory is a subpath of its volume, which Engines have since version 26.
  const { description } = aNode({ id: "n2" });
  const fields = { description: description && { ...description, engineVersion: "26.1.5" } };
  cluster.store.put({ op: "patch", table: "nodes", id: "n2", fields });
  const login = { Name: `${FORK}_site-users`, Data: Buffer.from("team:own").toString("base64") };
  await cluster.call("secret.create", { id: cluster.newId(), spec: login });
  const spec = { Name: "proxy", Driver: "overlay", Attachable: true };
  await cluster.call("network.create", { id: cluster.newId(), spec });
  const { request } = (await translated(t, "shop")).translation;
  await cluster.deploy("shop", request);
  const outcome = await cluster.deploy(FORK, request);
  return { cluster: cluster.pass(), outcome };
}

/** A fork with the one service `web`. */
async function small(form: Parameters<typeof projectSpec>[1] = {}): Promise<SealedCluster> {
  const cluster = new SealedCluster();
  const web = withNetworks({ ...projectSpec("web", form), Name: "shop_web" }, [
    { Target: "shop_default" },
  ]);
  const Networks = [{ Name: "shop_default", Driver: "overlay" }];
  for (const name of ["shop", FORK]) await cluster.deploy(name, { Networks, Services: [web] });
  return cluster.pass();
}

async function update(cluster: SealedCluster, edit: (spec: NamedSpec) => ServiceSpec) {
  const service = await cluster.call("service.get", { ref: `${FORK}_web` });
  const { id: ref, version } = service;
  await cluster.call("service.update", { ref, version, spec: edit(apiSpecOf(service)), ...UNUSED });
}

function create(cluster: SealedCluster, spec: ServiceSpec) {
  return cluster.call("service.create", { id: cluster.newId(), spec, ...UNUSED });
}

function describe(spec: NamedSpec): readonly string[] {
  const { labels, container, networks, mounts, secrets, ports, placement, logDriver, resources } =
    readService(spec);
  const lines = [
    ...Object.entries(labels).map(([key, value]) => `label ${key}=${value}`),
    ...Object.entries(container.Labels ?? {}).map(([key, value]) => `container ${key}=${value}`),
    ...networks.map(({ Target, Aliases }) => `network ${Target} as ${Aliases.join(", ")}`),
    ...mounts.map(({ Target, Source, ReadOnly, VolumeOptions: { Subpath, DriverConfig } = {} }) =>
      ["mount", Target, Source, Subpath, ReadOnly && "ro", DriverConfig?.Options?.["type"]]
        .filter(Boolean)
        .join(" "),
    ),
    ...secrets.map(({ SecretName }) => `secret ${SecretName}`),
    ...ports.map(({ TargetPort }) => `port ${TargetPort}`),
    ...placement.constraintTexts.map(text => `constraint ${text}`),
    ...Object.keys(resources).map(kind => `resources ${kind}`),
    `logs ${logDriver.Name}`,
  ];
  return [spec.Name, ...lines.sort().map(line => `  ${line}`)];
}

t.test("production's request gives the golden fork", async t => {
  const { cluster, outcome } = await forked(t);
  const networks = [...cluster.store.view.table("networks").all()]
    .filter(({ spec }) => spec.Name.startsWith(FORK))
    .map(({ spec }) => JSON.stringify(spec))
    .sort();
  const lines = [...outcome.warnings, ...networks, ...cluster.specsOf(FORK).flatMap(describe)];
  const [path, text] = [join(GOLDEN, "sealed.txt"), `${lines.join("\n")}\n`];
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(path, text);
  t.equal(text, readFileSync(path, "utf8"));
});

t.test("production's unchanged file changes nothing in the fork, and asks nothing", async t => {
  const { cluster } = await forked(t);
  const { project, translation } = await translated(t, FORK);
  const outcome = await cluster.deploy(FORK, translation.request, true);
  t.strictSame([outcome.changes, outcome.objects, outcome.harms], [[], [], []]);
  const shares = { original: "shop", lines: ["volume pgdata"] };
  const facts = { project, translation, outcome, shares, lostHosts: ["test.example.com"] };
  const text = planText(
    { ...facts, sources: [], routine: [], orphans: [], isOneHost: false },
    true,
  );
  t.match(text, /^Project shop-test, a sealed fork of shop, from/);
  t.notMatch(text, /Shared with|Cannot fail over|No longer served|Open on every|backup/);
});

t.test("all tasks run on the fork's node, without schedules and backups", async t => {
  const { cluster } = await forked(t);
  const { view } = cluster.pass(130).store;
  const tasks = view.table("tasks").unordered();
  const own = tasks.filter(({ serviceName }) => serviceName.startsWith(FORK));
  t.strictSame([...new Set(own.map(({ nodeId }) => nodeId))], ["n2"]);
  const hasRun = (name: string): boolean => view.serviceByName(name)?.schedule?.runs.length !== 0;
  t.strictSame([hasRun("shop_mailer"), hasRun(`${FORK}_mailer`)], [true, false]);
  t.ok(view.volumesNamed(`${FORK}_data`).length > 0);
  t.strictSame(
    sourceNames(view).filter(name => name.includes("data")),
    ["pgdata", "shop_data"],
  );
});

t.test("a job of compose run is sealed, whether it comes from the file or the fork", async t => {
  const cluster = await small({ volume: "shop_data" });
  const run = { command: ["sh"], env: [], tty: false, isAttached: false };
  for (const [suffix, model] of [
    ["a", cluster.store.view.serviceByName("shop_web")],
    ["b", cluster.store.view.serviceByName(`${FORK}_web`)],
  ] as const) {
    await cluster.deploy(FORK, { Services: [oneOffOf(model?.spec ?? {}, { ...run, suffix })] });
    const job = readService(cluster.store.view.serviceByName(`${FORK}_web-run-${suffix}`)?.spec);
    const network = cluster.store.view.table("networks").get(job.networks[0]?.Target ?? "");
    t.strictSame(
      [job.forkOf, job.mounts[0]?.Source, network?.spec.Name, job.networks[0]?.Aliases],
      ["shop", `${FORK}_data`, `${FORK}_default`, []],
    );
  }
  await t.rejects(
    cluster.deploy(FORK, { Services: [projectSpec("agent", { bind: "/run/docker.sock" })] }),
    /agent is left out of the fork, because it mounts \/run\/docker.sock of its host/,
  );
});

t.test("a stopped global service stays stopped, and a standby only keeps its data", async t => {
  const cluster = new SealedCluster();
  const agent = stopped({ ...projectSpec("agent"), Mode: { Global: {} } });
  const db = projectSpec("db", { volume: "shop_data", labels: { "swarmd.data": "standby" } });
  const labels = { "swarm.cronjob.enable": "true", "swarm.cronjob.schedule": "* * * * *" };
  await cluster.deploy(FORK, { Services: [agent, db, projectSpec("task", { labels })] });
  const { view } = cluster.pass(130).store;
  const started = view.table("tasks").unordered();
  t.strictSame(
    started.map(({ serviceName }) => serviceName),
    [`${FORK}_db`],
  );
  t.hasStrict(readService(view.serviceByName(`${FORK}_db`)?.spec), {
    hasStandby: false,
    data: "keep",
  });
});

t.test("a service that could escape is named", async t => {
  const base = { ...projectSpec("web"), Name: "shop_web" };
  const bind = (Source: string, ReadOnly = false) =>
    withMounts(base, [{ Type: "bind", Source, Target: "/x", ReadOnly }]);
  const driver = { DriverConfig: { Name: "rexray" } };
  for (const [spec, why] of [
    [withNetworks(base, [{ Target: "host" }]), "uses the host's network"],
    [withNetworks(base, [{ Target: "bridge" }]), "has network bridge"],
    [withLabel(base, "swarmd.privileged", "true"), "has privileged"],
    [withLabel(base, "swarmd.pid", "host"), "has pid=host"],
    [withLabel(base, "swarmd.device", "/dev/sda"), "has device=/dev/sda"],
    [withLabel(base, "swarmd.security-opt", "label=disable"), "has security-opt=label=disable"],
    [withContainer(base, { CapabilityAdd: ["NET_ADMIN"] }), "has capability NET_ADMIN"],
    [
      withMounts(base, [{ Type: "volume", Source: "a", VolumeOptions: driver }]),
      "has a volume of the driver rexray",
    ],
    [bind("/", true), "mounts / of its host"],
    [bind("/srv/../proc/1", true), "mounts /proc/1 of its host"],
    [bind("/var/run/postgresql", true), "mounts /var/run/postgresql of its host"],
    [bind("/var/lib/swarmd", true), "mounts /var/lib/swarmd of its host"],
    [bind("/var/lib/docker/volumes/a", true), "mounts /var/lib/docker/volumes/a of its host"],
    [bind("/srv/shop/app.sqlite"), "mounts /srv/shop/app.sqlite of its host"],
    [bind("/srv/shop"), null],
    [bind("/etc/localtime"), null],
    [withContainer(base, { Sysctls: { "net.core.somaxconn": "1024" } }), null],
  ] as const)
    t.equal(whyEscapes(spec), why);
});

t.test("an update cannot lift the seal", async t => {
  const cluster = await small({ volume: "shop_data" });
  const mounting = (mount: object) => (spec: NamedSpec) =>
    withMounts(spec, [{ Type: "volume", Target: "/data", ...mount }]);
  const nfs = { DriverConfig: { Options: { type: "nfs", device: ":/export" } } };
  const EndpointSpec = { Ports: [{ TargetPort: 80 }] };
  const edits: readonly (readonly [(spec: NamedSpec) => ServiceSpec, RegExp])[] = [
    [spec => withLabel(spec, "swarmd.fork", undefined), /is not sealed/],
    [spec => withLabel(spec, STACK_LABEL, "shop"), /is not sealed/],
    [spec => withNetworks(spec, [{ Target: "shop_default" }]), /joins network shop_default/],
    [spec => withNetworks(spec, []), /has no network of the fork/],
    [
      spec => ({ ...withLabel(spec, "swarmd.compose", undefined), EndpointSpec }),
      /publishes a port/,
    ],
    [spec => withLabel(spec, "swarmd.host", "a.example.com"), /has the host name a.example.com/],
    [spec => withLabel(spec, "traefik.enable", "true"), /has the label traefik.enable/],
    [spec => withLabel(spec, "swarmd.backup", "@daily"), /would get backups/],
    [spec => withoutConstraint(spec, "node.id==n2"), /could leave the fork's node/],
    [spec => withContainer(spec, { CapabilityAdd: ["NET_ADMIN"] }), /has capability NET_ADMIN/],
    [mounting({ Source: "shop_data" }), /uses volume shop_data/],
    [mounting({ Type: "bind", Source: "/srv/shop" }), /shares the storage at \/data/],
    [mounting({ Source: `${FORK}_data`, VolumeOptions: nfs }), /shares the storage at \/data/],
  ];
  for (const [edit, message] of edits) await t.rejects(update(cluster, edit), message);
  await t.resolves(update(cluster, spec => withImage(spec, "app:2")));
});

t.test("nothing unsealed gets a name of the fork, and nothing outside joins it", async t => {
  const cluster = await small({ volume: "shop_data" });
  const plain = withImage({ Name: "spy" }, "app:1");
  for (const [spec, message] of [
    [{ ...plain, Name: `${FORK}_spy` }, /shop-test is a sealed fork of shop/],
    [withLabel(plain, STACK_LABEL, FORK), /shop-test is a sealed fork of shop/],
    [withLabel(plain, "swarmd.fork", "shop"), /cannot have the label swarmd.fork/],
    [withNetworks(plain, [{ Target: `${FORK}_default` }]), /cannot use network shop-test_default/],
    [withLabel(plain, "swarmd.with", `${FORK}_web`), /cannot use service shop-test_web/],
    [
      withMounts(plain, [{ Type: "volume", Source: `${FORK}_data`, Target: "/x" }]),
      /cannot use volume/,
    ],
  ] as const)
    await t.rejects(create(cluster, spec), message);
  const Labels = { [STACK_LABEL]: FORK, "swarmd.fork": "shop" };
  for (const [spec, message] of [
    [{ Name: `${FORK}_out` }, /is not sealed/],
    [{ Name: `${FORK}_out`, Labels }, /is not sealed/],
    [{ Name: `${FORK}_out`, Labels, Internal: true, Attachable: true }, /is not sealed/],
    [{ Name: "out", Labels: { "swarmd.fork": "shop" } }, /cannot have the label/],
  ] as const) {
    const args = { id: cluster.newId(), spec: { ...spec, Driver: "overlay" } };
    await t.rejects(cluster.call("network.create", args), message);
  }
});

t.test("only a fork that has its data takes deployments and rehearsals", async t => {
  const request = { Services: [projectSpec("web")], Rehearses: true };
  const cluster = new SealedCluster({ state: "copying" });
  await t.rejects(cluster.deploy(FORK, request), /fork shop-test does not have its data yet/);
  await t.rejects(cluster.deploy("shop", request), /shop, which is not a fork/);
  t.equal(cluster.store.view.table("services").size, 0);
});

t.test("a rehearsal needs no consent", async t => {
  const cluster = await small({ volume: "shop_data" });
  cluster.volumes.set("n2", new Map([[`${FORK}_data`, 1]]));
  const request = { Services: [projectSpec("web", { volume: "shop_other" })] };
  await t.rejects(cluster.deploy(FORK, request), /would no longer see its data/);
  t.equal((await cluster.deploy(FORK, { ...request, Rehearses: true })).release, 2);
});

t.test("the volumes of a fork do not move", async t => {
  const { view } = (await small({ volume: "shop_data" })).store;
  const group = movingWith(view, "n2", `${FORK}_data`);
  const report = { volumes: [], hasRsync: true, room: { bytes: 1, files: 1 } };
  t.match(blockerAtSource(view, group, report), /belongs to a fork of shop/);
});

t.test("a key for the fork deploys to it, and gets nothing else of production", async t => {
  const imageOf = (name: string, digit: string) =>
    `${name}:swarmd-build@sha384:${digit.repeat(96)}`;
  const image = imageOf("shop_web", "a");
  const cluster = await small({ image });
  const Data = Buffer.from("secret").toString("base64");
  await cluster.deploy("shop", { Secrets: [{ Name: "shop_key", Data }] });
  cluster.person = KEY;
  const deploy = (form: Parameters<typeof projectSpec>[1]) =>
    cluster.deploy(FORK, { Services: [projectSpec("tool", form)] });
  await t.rejects(deploy({ secret: "shop_key" }), /secret not found: shop-test_key/);
  await t.rejects(deploy({ image: imageOf("shop_admin", "b") }), /shop_admin/);
  await deploy({ image, volume: "shop_data", bind: "/srv/shop" });
  const { mounts } = readService(cluster.store.view.serviceByName(`${FORK}_tool`)?.spec);
  t.strictSame(
    mounts.map(({ Type, Source = "" }) => [Type, Source.startsWith(`${FORK}_`)]),
    [
      ["volume", true],
      ["volume", true],
    ],
  );
});
