import t from "tap";
import { unsavedData } from "../../../../src/features/backups/core/coverage.ts";
import {
  sharedDataProblems,
  unmountedDataProblems,
} from "../../../../src/features/volumes/core/problems.ts";
import type { ContainerSpec, Mount, ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import { databaseDirectories } from "../../../../src/model/service/database-servers.ts";
import { asOneOff } from "../../../../src/model/service/one-off.ts";
import { STACK_LABEL, stackOf } from "../../../../src/model/state/stack-names.ts";
import { normalizeServiceSpec } from "../../../../src/model/validation/service.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";

/** Who may have a directory or a volume, and where the volumes of a project go. */

const Target = "/var/lib/postgresql/data";
const SECOND = /would run a second database server/;
const EXTERNAL: Mount = { Type: "volume", Source: "pgdata", Target };
const declared = (stack: string): Mount => ({
  ...EXTERNAL,
  VolumeOptions: { Labels: { [STACK_LABEL]: stack } },
});
const withOptions = (Source: string, Options: Record<string, string>): Mount => ({
  ...EXTERNAL,
  Source,
  VolumeOptions: { DriverConfig: { Name: "local", Options } },
});

function server(
  Name: string,
  mount: Mount,
  container: ContainerSpec = {},
  more: ServiceSpec = {},
): ServiceSpec {
  const Labels = {
    [STACK_LABEL]: Name.split("_")[0] ?? "",
    "swarmd.compose": "true",
    "swarmd.data": "keep",
  };
  return {
    Name,
    Labels,
    Mode: { Replicated: {} },
    TaskTemplate: { ContainerSpec: { Image: "postgres:17", Mounts: [mount], ...container } },
    ...more,
  };
}

function up(cluster: ProjectCluster, spec: ServiceSpec) {
  const request = { Services: [spec] };
  return cluster.call("stack.deploy", {
    name: stackOf(spec.Labels),
    id: cluster.newId(),
    request,
    isPlan: false,
    takesOver: false,
  });
}

async function production(mount = declared("shop")): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await up(cluster, server("shop_db", mount));
  return cluster.pass(5);
}

const replicas = (Replicas: number): ServiceSpec => ({ Mode: { Replicated: { Replicas } } });

t.test("a server is told from its clients", async t => {
  const cases: readonly (readonly [ContainerSpec, string, string | null])[] = [
    [{}, Target, "pgdata"],
    [{ Args: ["-c", "fsync=on"] }, "/var/lib/postgresql", "pgdata"],
    [
      { Image: "own", Args: ["sh", "-c", "init && exec docker-entrypoint.sh postgres"] },
      Target,
      "pgdata",
    ],
    [{ Env: ["PGDATA=/srv/one"] }, "/srv", "pgdata/one"],
    [{ Image: "own", Command: ["/usr/sbin/mariadbd", "--datadir=/srv/db"] }, "/srv", "pgdata/db"],
    [{ Image: "docker.io/library/redis:7" }, "/data", "pgdata"],
    [{ Image: "app" }, "/data", null],
    [{}, "/var/lib/postgresql/archive", null],
    [{ Args: ["psql", "-U", "postgres"] }, Target, null],
    [{ Args: ["postgres", "--version"] }, Target, null],
  ];
  for (const [container, path, place] of cases) {
    const found = databaseDirectories(server("a_db", { ...EXTERNAL, Target: path }, container));
    t.equal(
      found.find(one => one.isCertain)?.place ?? null,
      place,
      `${JSON.stringify(container)} ${path}`,
    );
  }
});

t.test("no deployment starts a second server on a directory", async t => {
  const cluster = await production();
  const own = declared("shop");
  for (const spec of [
    server("staging_db", EXTERNAL),
    server("staging_db", EXTERNAL, { Image: "own", Args: ["/start"] }),
    server("shop_other", own),
    server("shop_db", own, {}, replicas(2)),
    server("shop_db", own, {}, { UpdateConfig: { Order: "start-first" } }),
    asOneOff(server("shop_db-run-1", own), false),
  ])
    await t.rejects(up(cluster, spec), SECOND);
  await up(cluster, asOneOff(server("shop_db-run-2", own, { Args: ["psql"] }), false));
  await up(cluster, server("tools_backup", EXTERNAL, { Image: "pgbackrest" }));
  t.strictSame(sharedDataProblems(cluster.store.view), []);

  const bind: Mount = { Type: "bind", Source: "/srv/pg", Target };
  const nfs = { type: "nfs", o: "addr=files.test", device: ":/pg" };
  for (const [first, second] of [
    [bind, bind],
    [bind, withOptions("b", { type: "none", o: "bind", device: "/srv/pg" })],
    [withOptions("a", nfs), withOptions("b", nfs)],
  ] as const)
    await t.rejects(up(await production(first), server("staging_db", second)), SECOND);
  await up(await production(bind), server("staging_db", { ...bind, Source: "/srv/pg2" }));
});

t.test("a stopped server lends its directory, and cannot start until it is back", async t => {
  const cluster = await production();
  await up(cluster, server("shop_db", declared("shop"), {}, replicas(0)));
  await t.rejects(up(cluster, server("new_db", EXTERNAL)), SECOND, "it is still stopping");
  await up(cluster.pass(5), server("new_db", EXTERNAL));
  await t.rejects(up(cluster, server("shop_db", declared("shop"))), SECOND);
});

t.test("another project's volume must be external, also after its removal", async t => {
  const cluster = await production();
  const copy = server("staging_files", declared("staging"), { Image: "app" });
  await t.rejects(up(cluster, copy), /volume pgdata has the data of shop_db, of another project/);
  await cluster.call("service.remove", { ref: "shop_db" });
  await t.rejects(up(cluster.pass(10), copy), /of another project/);
  await up(cluster, server("shop_db", declared("shop")));
});

t.test("what an earlier release has accepted keeps deploying, and is a problem", async t => {
  const cluster = await production();
  await up(cluster, server("staging_db", { ...EXTERNAL, Source: "own" }));
  const { view } = cluster.store;
  const spec = normalizeServiceSpec(server("staging_db", declared("staging")));
  cluster.store.put({
    op: "patch",
    table: "services",
    id: view.serviceByName(spec.Name)?.id ?? "",
    fields: { spec },
  });
  for (const stack of ["shop", "staging"])
    await up(cluster, server(`${stack}_db`, declared(stack), { Image: "postgres:17.1" }));
  t.match(
    sharedDataProblems(view).find(one => one.owner === "shop_db"),
    { level: "urgent", text: /on volume pgdata, beside staging_db/ },
  );
});

t.test("the new volumes of a project go to one host, while that takes tasks", async t => {
  const cluster = new ProjectCluster();
  const hostsAfter = async (...names: string[]): Promise<readonly string[]> => {
    await cluster.up(Object.fromEntries(names.map(name => [name, { volume: `shop_${name}` }])));
    return [
      ...new Set(
        cluster
          .pass(10)
          .store.view.table("volumes")
          .unordered()
          .map(one => one.nodeId),
      ),
    ];
  };
  const [id = "", ...others] = await hostsAfter("a", "b");
  t.strictSame(others, []);
  t.strictSame(await hostsAfter("c"), [id]);
  cluster.store.put({
    op: "patch",
    table: "nodes",
    id,
    fields: { spec: { Role: "worker", Availability: "pause" } },
  });
  t.equal((await hostsAfter("d", "e")).length, 2);
});

t.test("services without volumes do not use up the standbys", async t => {
  const cluster = new ProjectCluster();
  const labels = { "swarmd.data": "standby" };
  const names = Array.from({ length: 50 }, (_, i) => `s${i}`);
  await cluster.up(Object.fromEntries(names.map(name => [name, { labels }])));
  await cluster.up({ db: { labels, volume: "shop_db" } });
  await t.rejects(
    cluster.up(Object.fromEntries(names.map(name => [name, { labels, volume: `shop_${name}` }]))),
    /at most 50 services/,
  );
});

const IN_STACK = { Labels: { [STACK_LABEL]: "shop" } };

t.test("a stack's database without a volume is a problem, and has no backup", async t => {
  const at = (Target: string, more: Mount = {}): Mount[] => [{ ...EXTERNAL, Target, ...more }];
  const found = async (container: ContainerSpec, more: ServiceSpec = {}) => {
    const cluster = new ProjectCluster();
    const spec = server("shop_db", {}, { Mounts: [], ...container }, { ...IN_STACK, ...more });
    await up(cluster, spec);
    const { view } = cluster.pass(5).store;
    return [
      ...unmountedDataProblems(view).map(({ level }) => level),
      ...unsavedData(view)
        .map(({ place }) => place)
        .filter(place => !place.startsWith("/")),
    ];
  };
  const scripts = at("/docker-entrypoint-initdb.d", { Type: "bind", Source: "/srv/init" });
  const settings = at("/etc/mysql/conf.d", { Type: "bind", Source: "/srv/conf", ReadOnly: true });
  for (const container of [
    {},
    { Mounts: at(Target, { Source: "" }) },
    { Image: "bitnami/mariadb", Mounts: scripts },
    { Image: "mysql:9", Mounts: at("/var/lib/mysqld") },
    { Image: "mongo", Mounts: at("/data/mongo") },
  ])
    t.strictSame(await found(container), ["warning", "the database of shop_db"]);
  for (const container of [
    { Mounts: at(Target) },
    { Mounts: at(Target, { Type: "tmpfs", Source: "" }) },
    { Args: ["pg_dump"] },
    { Image: "postgres:18", Mounts: at("/var/lib/postgresql") },
    { Image: "mongo", Mounts: at("/data") },
    { Image: "redis:8" },
    { Image: "valkey/valkey", Args: ["valkey-server", "--dir", "/tmp"] },
    { Image: "example/mysql", Mounts: at("/srv/db") },
    { Image: "mysql:9", Mounts: [...at("/srv/db"), ...settings] },
  ])
    t.strictSame(await found(container), [], JSON.stringify(container));
  const Labels = { ...IN_STACK.Labels, "swarmd.data": "disposable" };
  t.strictSame(await found({}, { Labels }), []);
});

t.test("a second replica does not end the keeping of a stack's database", async t => {
  const scaled = async (container: ContainerSpec, more: ServiceSpec = {}, from = 1) => {
    const cluster = new ProjectCluster();
    await up(cluster, server("shop_db", EXTERNAL, container, { ...IN_STACK, ...replicas(from) }));
    await cluster.pass(5).update("db", spec => ({ ...spec, ...replicas(from + 1), ...more }));
  };
  await t.rejects(scaled({}), /second replica of shop_db .* backups of volume pgdata/);
  const data = [{ ...EXTERNAL, Target: "/data" }];
  for (const container of [
    { Image: "redis:8", Mounts: data },
    { Image: "app", Mounts: data },
    { Image: "mongo:8", Args: ["--replSet", "rs"], Mounts: data },
    { Image: "example/postgres" },
    { Mounts: [{ ...EXTERNAL, Source: "pgdata-{{.Task.Slot}}" }] },
  ])
    await t.resolves(scaled(container), JSON.stringify(container));
  await t.resolves(scaled({}, { Labels: { ...IN_STACK.Labels, "swarmd.data": "disposable" } }));
  await t.resolves(scaled({}, {}, 2), "it was not kept before");
});
