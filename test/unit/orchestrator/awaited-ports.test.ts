import t from "tap";
import { readTaskStatus } from "../../../src/model/node/node-report.ts";
import { EXPOSE_LABEL } from "../../../src/model/service/options/exposed-ports.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { compareByAge } from "../../../src/model/state/task-age.ts";
import { exactly } from "../../support/exactly.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../support/project-cluster.ts";
import { aNetwork, aStatus } from "../../support/rows.ts";

const WEB = { port: 8080, startsFirst: true } as const;
const NEXT = { ...WEB, image: "app:2" };
const exposing = (ports: string) => ({ Exposed: { shop_web: ports } });

async function deployed(more = {}, ports = [80, 3000, 9001, 41234]): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
  cluster.store.put({ op: "create", table: "networks", row: aNetwork({ id: "ingress", spec }) });
  cluster.listening.set("app:1", ports);
  await cluster.up({ web: WEB }, more);
  return cluster.pass(10);
}

function newest(cluster: ProjectCluster): Task | undefined {
  cluster.settle();
  return cluster.store.view.table("tasks").unordered().toSorted(compareByAge).at(-1);
}

t.test("a new task awaits the ports that it declares and the old one listens on", async t => {
  const awaited = async (web: ServiceForm, exposed = "") => {
    const cluster = await deployed();
    await cluster.call("edge.on", { front: { noCertificates: true } });
    await cluster.up({ web: { ...web, image: "app:2" } }, exposing(exposed));
    return newest(cluster)?.awaitedPorts;
  };
  t.strictSame(await awaited(WEB, "443,9000-9003"), [80, 9001]);
  t.strictSame(
    await awaited({ startsFirst: true, labels: { "swarmd.host": "a.test:3000" } }),
    [3000],
  );
  t.strictSame(await awaited({ port: 8080 }), [80], "stop-first");
  t.equal(await awaited({ ...WEB, labels: { "swarmd.ready": "tcp://:81" } }), undefined, "a check");
});

t.test("a release that never listens fails, and the old task stays all the time", async t => {
  const cluster = await deployed();
  const old = newest(cluster)?.id;
  await cluster.up({ web: { ...NEXT, labels: { "swarmd.update.deadline": "20s" } } });
  cluster.pass(10).changeLeader();
  cluster.pass(30);
  const { releases } = await cluster.call("stack.history", { name: "shop" });
  t.equal(releases.at(-1)?.state, "rolled back");
  t.match(JSON.stringify(releases.at(-1)), /does not listen on port 80,/);
  t.equal(cluster.store.view.table("tasks").get(old ?? "")?.desiredState, "running");
  t.strictSame(cluster.runs(), ["web app:1"]);
});

t.test("a rollback waits too, but not for a port that its version never opened", async t => {
  const cluster = await deployed(exposing("443"));
  cluster.listening.set("app:2", [80, 443]);
  await cluster.up({ web: NEXT }, exposing("443"));
  await cluster.pass(15).rollBack();
  t.strictSame(newest(cluster)?.awaitedPorts, [80]);
  t.strictSame(cluster.pass(15).runs(), ["web app:1"]);
});

t.test("a version that was replaced during its start may still open its ports", async t => {
  const awaitedAfter = async (seconds: number) => {
    const cluster = await deployed({}, []);
    cluster.listening.set("app:2", [80]);
    await cluster.pass(seconds).up({ web: NEXT });
    await cluster.pass(15).rollBack();
    return newest(cluster)?.awaitedPorts;
  };
  t.strictSame([await awaitedAfter(10), await awaitedAfter(130)], [[80], undefined]);
});

t.test("exposed ports change no project of 0.3, and wait for its managers", async t => {
  const cluster = await deployed();
  const label = () => cluster.store.view.serviceByName("shop_web")?.spec.Labels?.[EXPOSE_LABEL];
  const changes = async (web: ServiceForm, more = {}) => (await cluster.up({ web }, more)).changes;
  t.strictSame(await changes(WEB, exposing("3000")), []);
  await changes(NEXT, exposing("3000"));
  t.equal(label(), "3000");
  t.strictSame(await changes(NEXT), [], "a client of 0.3");
  t.strictSame(await changes(NEXT, exposing("")), ["web: exposed ports"]);
});

t.test("managers take only ports from a node's report", async t => {
  const said = { ...aStatus("running"), listening: [80, "x", -1, 443] };
  t.strictSame(readTaskStatus("running", said).listening, [80, 443]);
});

t.test("an added replica awaits the ports of the others", async t => {
  const cluster = await deployed();
  const Services = [{ ...projectSpec("web", WEB), Mode: { Replicated: { Replicas: 2 } } }];
  await cluster.up({}, { Services });
  t.match(newest(cluster), { slot: 2, awaitedPorts: exactly([80]) });
  t.strictSame(cluster.pass(10).runs(), ["web app:1", "web app:1"]);
});

t.test("so does its successor, if an update comes before it listens", async t => {
  const cluster = await deployed();
  const site = { ...NEXT, labels: { "swarmd.host": "a.test:80" } };
  cluster.listening.set("app:2", [80]);
  await cluster.call("edge.on", { front: { noCertificates: true } });
  await cluster.up({ web: site });
  cluster.pass(15);
  const two = (web: ServiceForm) => ({
    Services: [{ ...projectSpec("web", web), Mode: { Replicated: { Replicas: 2 } } }],
  });
  cluster.listening.set("app:2", []);
  await cluster.up({}, two(site));
  await cluster.pass(2).up({}, two({ ...site, image: "app:3" }));
  const tasks = cluster.pass(2).store.view.table("tasks").unordered();
  t.strictSame(
    tasks.filter(({ slot }) => slot === 2).map(task => task.awaitedPorts),
    [[80], [80]],
  );
  t.match(newest(cluster), { slot: 2, awaitedAnswers: exactly([{ host: "a.test" }]) });
});

t.test(
  "with stop-first, the return from a release that never listens waits for the port too",
  async t => {
    const cluster = await deployed();
    await cluster.up({ web: { port: 8080 } });
    await cluster
      .pass(10)
      .up({ web: { port: 8080, image: "app:2", labels: { "swarmd.update.deadline": "20s" } } });
    t.strictSame(cluster.pass(15).runs(), []);
    t.strictSame(cluster.pass(30).runs(), ["web app:1"]);
    t.strictSame(newest(cluster)?.awaitedPorts, [80]);
  },
);

t.test("a task with data may open its port after the deadline", async t => {
  const cluster = await deployed();
  const labels = { "swarmd.update.deadline": "20s" };
  await cluster.up({ web: { port: 8080, image: "app:2", volume: "shop_data", labels } });
  t.strictSame(cluster.pass(60).runs(), []);
  cluster.listening.set("app:2", [80]);
  t.match((await cluster.pass(15).history()).at(-1), "2 compose up, deployed");
});

t.test("a service that others depend on awaits undeclared ports too", async t => {
  const awaited = async (web: ServiceForm, others: Record<string, ServiceForm>) => {
    const cluster = new ProjectCluster();
    cluster.listening.set("app:1", [9000, 9229, 41234]);
    await cluster.up({ web, ...others });
    await cluster.pass(10).up({ web: { ...web, image: "app:2" }, ...others });
    return newest(cluster)?.awaitedPorts;
  };
  const front = { image: "front:1", after: "web" };
  t.strictSame(await awaited({ startsFirst: true }, { front }), [9000]);
  t.equal(await awaited({ startsFirst: true }, {}), undefined, "nobody calls it");
  t.equal(await awaited({}, { front }), undefined, "stop-first");
});

t.test("the status of a project has the ports that its services were seen to open", async t => {
  const status = await (await deployed()).call("stack.status", {
    name: "shop",
    release: 0,
    withSpecs: true,
  });
  t.strictSame(status.services[0]?.listening, [80, 3000, 9001]);
});
