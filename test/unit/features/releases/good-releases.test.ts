import assert from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import { errorMessage } from "../../../../src/base/errors.ts";
import { started, stopped } from "../../../../src/model/service/stopped-spec.ts";
import { NO_TIMEOUT } from "../../../support/eventually.ts";
import { ProjectCluster, type ServiceForm } from "../../../support/project-cluster.ts";
import { assertProperty, type ValueOf } from "../../../support/properties.ts";

/** Whatever a release changes, it ends, and starts each replica at most once, with the new image. */

const SERVERS = ["db", "web", "worker"] as const;
/** The leader refuses this before any change. */
const REFUSAL = /each would wait for the other/;

const volume = fc.constantFrom("", "shop_a", "shop_b");
const version = fc.constantFrom(1, 2);
const server = (...dependencies: string[]) =>
  fc.record({
    version,
    volume,
    replicas: fc.constantFrom(1, 2, 1, 0),
    startsFirst: fc.boolean(),
    after: fc.constantFrom("", ...dependencies),
  });
const release = fc.record({
  services: fc.record(
    {
      db: server(),
      job: fc.record({ version, volume, after: fc.constantFrom("", "db") }),
      web: server("db", "job:completed"),
      worker: server("db", "web"),
    },
    { requiredKeys: ["db", "job", "web"] },
  ),
  isForced: fc.constantFrom(false, false, true),
  afterwards: fc.array(
    fc.tuple(fc.constantFrom(...SERVERS), fc.constantFrom("stop", "start", "restart")),
    { maxLength: 2 },
  ),
});
type Release = ValueOf<typeof release>;
type Volume = ValueOf<typeof volume>;

function withWeb(version: 1 | 2, web: Partial<Release["services"]["web"]>): Release {
  const db = { version: 1, volume: "", replicas: 1, startsFirst: false, after: "" } as const;
  const job = { version, volume: "shop_a", after: "" } as const;
  const services = { db, job, web: { ...db, version, after: "job:completed", ...web } };
  return { services, isForced: false, afterwards: [] };
}

/** Two services with two replicas have these volumes, and start first. */
function withPair(ofWeb: Volume, ofWorker: Volume, version: 1 | 2 = 1): Release {
  const { services, ...rest } = withWeb(version, { volume: ofWeb, startsFirst: true, replicas: 2 });
  const worker = { ...services.web, volume: ofWorker, after: "" } as const;
  return { ...rest, services: { ...services, job: { ...services.job, volume: "" }, worker } };
}

/** `web` starts after `db`. */
function withDatabase(ofDb: Volume, replicas: 0 | 1, ofWeb: Volume): Release {
  const { services, ...rest } = withWeb(1, { volume: ofWeb, after: "db" });
  const db = { ...services.db, volume: ofDb, replicas };
  return { ...rest, services: { ...services, job: { ...services.job, volume: "" }, db } };
}

/** `web` starts first, and after `db` by way of a job that does not run again. */
function withCompletedJob(replicas: 0 | 1, ofWeb: Volume): Release {
  const { services, ...rest } = withWeb(1, { volume: ofWeb, startsFirst: true });
  const db = { ...services.db, volume: "shop_a", replicas } as const;
  const job = { ...services.job, volume: "", after: "db" } as const;
  return { ...rest, services: { ...services, job, db } };
}

const EXAMPLES: [Release[]][] = [
  [[withWeb(1, { volume: "shop_a" }), withWeb(2, {})]],
  [[withWeb(1, {}), withWeb(2, { replicas: 2 })]],
  [[withWeb(1, {}), withWeb(2, { volume: "shop_b", startsFirst: true })]],
  [[withPair("shop_a", "shop_b"), withPair("shop_b", "shop_a")]],
  [[withPair("shop_a", "shop_b"), withPair("shop_b", "shop_a", 2)]],
  [
    [
      withDatabase("shop_b", 1, "shop_b"),
      withDatabase("shop_a", 0, "shop_a"),
      withDatabase("shop_a", 1, ""),
    ],
  ],
  [[withCompletedJob(0, "shop_a"), withCompletedJob(1, "shop_b")]],
];

function formsOf({ services }: Release): Record<string, ServiceForm> {
  // The releases change volumes at random, which needs consent.
  const labels = { "swarmd.data.leave": "a,b" };
  const forms = Object.entries(services).map(([name, one]) => [
    name,
    { ...one, image: `${name}:${one.version}`, node: "n1", isJob: name === "job", labels },
  ]);
  return Object.fromEntries(forms);
}

function settle(cluster: ProjectCluster): void {
  cluster.pass(25, () => {
    for (const { nodeId, name } of cluster.store.view.table("volumes").unordered())
      cluster.volumes.set(nodeId, new Map(cluster.volumes.get(nodeId)).set(name, 1));
  });
}

async function deploy(cluster: ProjectCluster, one: Release): Promise<void> {
  const forms = formsOf(one);
  const Recreate = one.isForced ? Object.keys(forms).map(name => `shop_${name}`) : [];
  cluster.started.length = 0;
  try {
    await cluster.up(forms, { Recreate, Remove: "worker" in forms ? [] : ["shop_worker"] });
  } catch (error) {
    return assert.match(errorMessage(error), REFUSAL);
  }
  settle(cluster);
  const wanted = Object.entries(forms).flatMap(([name, { image, replicas = 1 }]) =>
    Array<string>(replicas).fill(`${name} ${image}`),
  );
  assert.deepEqual(cluster.runs(), wanted.filter(task => !task.startsWith("job")).sort());
  assert.match((await cluster.history()).findLast(line => /^\d/.test(line)) ?? "", /, deployed:/);
  for (const image of cluster.started) {
    const count = (all: readonly string[]): number => all.filter(it => it.endsWith(image)).length;
    assert.ok(count(cluster.started) <= count(wanted), `started ${cluster.started.join(", ")}`);
  }
  for (const [name, verb] of one.afterwards.filter(([name]) => name in forms)) {
    if (verb === "restart") cluster.restart(name);
    else await cluster.update(name, { stop: stopped, start: started }[verb]);
    settle(cluster);
  }
}

t.setTimeout(NO_TIMEOUT);

t.test("good releases end, and start nothing twice", async t => {
  const property = fc.property(fc.array(release, { minLength: 2, maxLength: 4 }), async all => {
    const cluster = new ProjectCluster();
    for (const one of all) await deploy(cluster, one);
  });
  await t.resolves(
    assertProperty(property, { examples: EXAMPLES, numRuns: 25, endOnFailure: true }),
  );
});

t.test("a swap of volumes stops no more replicas than it must", async t => {
  const least = async (worker: ServiceForm): Promise<number> => {
    const cluster = new ProjectCluster();
    const up = (ofWeb: string, ofWorker: string, image: string) =>
      cluster.up({
        job: { node: "n1", isJob: true, image },
        web: { node: "n1", volume: ofWeb, replicas: 3 },
        worker: { node: "n1", volume: ofWorker, ...worker },
      });
    await up("shop_a", "shop_b", "job:1");
    settle(cluster);
    cluster.busy.add("job:2");
    await up("shop_b", "shop_a", "job:2");
    const counts: number[] = [];
    cluster.pass(25, () => counts.push(cluster.runs().filter(one => one.startsWith("web")).length));
    return Math.min(...counts);
  };
  t.equal(await least({}), 2, "the other service stops by itself");
  t.equal(await least({ replicas: 2, after: "job:completed" }), 2, "it waits for its migration");
});
