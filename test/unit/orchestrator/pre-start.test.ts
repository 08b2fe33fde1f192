import t from "tap";
import { recreated } from "../../../src/model/service/edit-spec.ts";
import { PRE_START_LABEL } from "../../../src/model/service/options/pre-start.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { isEnding } from "../../../src/orchestrator/core/nodes.ts";
import { isStarted } from "../../../src/orchestrator/core/slot-home.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../support/project-cluster.ts";

/** A service `web` with two hooks. `shared` is what all three have. */
function project(
  [web, first, second]: readonly [string, string, string],
  shared: ServiceForm = { volume: "shop_data" },
  ofWeb: ServiceForm = {},
): Record<string, ServiceForm> {
  const hook = { ...shared, isJob: true, labels: { [PRE_START_LABEL]: "shop_web" } } as const;
  return {
    first: { ...hook, image: `first:${first}` },
    second: { ...hook, image: `second:${second}`, after: "first:completed" },
    web: { ...shared, ...ofWeb, image: `web:${web}`, after: "second:completed" },
  };
}

async function deployed(shared?: ServiceForm, ofWeb?: ServiceForm): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up(project(["1", "1", "1"], shared, ofWeb));
  return cluster.pass();
}

/** Lets a minute pass. Returns which images may have had a process, each time that this has changed. */
function timeline(cluster: ProjectCluster): readonly string[] {
  const { view } = cluster.store;
  const seen: string[] = [];
  const look = (): void => {
    const images = view
      .table("tasks")
      .unordered()
      .filter(task => task.nodeId !== "" && (isStarted(task) || isEnding(view, task)))
      // A prepared task that must end has never had a process.
      .filter(task => isStarted(task) || task.runningSinceMs > 0)
      .map(task => readService(specOfTask(view, task)?.spec).image);
    const line = [...new Set(images)].sort().join(" + ");
    if (line !== "" && line !== seen.at(-1)) seen.push(line);
  };
  look();
  cluster.pass(60, () => {
    cluster.settle();
    look();
  });
  return seen;
}

function tasksOfWeb({ store: { view } }: ProjectCluster) {
  return view.tasksOfService(view.serviceByName("shop_web")?.id ?? "");
}

t.test("the first deployment needs one task of the service", async t => {
  const cluster = await deployed();
  t.strictSame(cluster.started, ["first:1", "second:1", "web:1"]);
  t.equal(tasksOfWeb(cluster).length, 1);
});

for (const ofWeb of [{}, { replicas: 3 }, { startsFirst: true }, { restart: "none" }] as const) {
  t.test(`no container runs during or between the hooks: ${JSON.stringify(ofWeb)}`, async t => {
    const cluster = await deployed(undefined, ofWeb);
    await cluster.up(project(["2", "2", "2"], undefined, ofWeb));
    t.strictSame(timeline(cluster), ["web:1", "first:2", "second:2", "web:2"]);
    t.match((await cluster.history()).at(-1), /^2 compose up, deployed/);
  });
}

t.test("the service keeps running if no mount with data is shared", async t => {
  const shared = { bind: "/etc/localtime" };
  const cluster = await deployed(shared);
  await cluster.up(project(["2", "2", "2"], shared));
  const withHook = timeline(cluster).filter(line => !line.startsWith("web:"));
  t.strictSame(withHook, ["first:2 + web:1", "second:2 + web:1"]);
});

t.test("the service keeps running if the image of a hook is missing", async t => {
  const cluster = await deployed();
  cluster.missing.add("first:2");
  await cluster.up(project(["2", "2", "2"]));
  t.strictSame(timeline(cluster), ["web:1"]);
  t.equal(tasksOfWeb(cluster).length, 1);
});

t.test("a long stop of the service does not count against the deadline of its hook", async t => {
  const cluster = await deployed();
  cluster.busy.add("web:1");
  await cluster.up(project(["2", "2", "2"]));
  cluster.pass(900).busy.clear();
  t.strictSame(timeline(cluster), ["web:1", "first:2", "second:2", "web:2"]);
});

t.test("after a failed hook, the old container runs again", async t => {
  const cluster = await deployed();
  const container = tasksOfWeb(cluster)[0]?.status.containerId;
  await cluster.up(project(["2", "bad", "2"]));
  t.strictSame(timeline(cluster), ["web:1", "first:bad", "web:1"]);
  const running = tasksOfWeb(cluster).find(({ status }) => status.state === "running");
  t.equal(running?.adopts?.containerId, container);
  t.match((await cluster.history()).at(-1), /^2 compose up, rolled back/);
});

t.test("a hook that another client runs stops the service too, even if it fails", async t => {
  const cluster = await deployed();
  await cluster.update("first", recreated);
  t.strictSame(timeline(cluster), ["web:1", "first:1", "web:1"]);
  cluster.crashing.add("second:1");
  await cluster.update("second", recreated);
  t.strictSame(timeline(cluster), ["web:1", "second:1", "web:1"]);
});

t.test("unchanged hooks run when their service gets new containers, and only then", async t => {
  const cluster = await deployed();
  await cluster.up(project(["2", "1", "1"]));
  t.strictSame(timeline(cluster), ["web:1", "first:1", "second:1", "web:2"]);
  t.strictSame((await cluster.up(project(["2", "1", "1"]))).changes, []);
  await cluster.up(project(["2", "1", "1"], undefined, { replicas: 2 }));
  t.strictSame(timeline(cluster), ["web:2"]);
});

t.test("the label cannot stop a service that does not start after the job", async t => {
  const cluster = new ProjectCluster();
  const { first = {} } = project(["1", "1", "1"]);
  const web = { image: "web:1", volume: "shop_data" };
  await cluster.up({ web });
  cluster.pass();
  await cluster.up({ web, first });
  t.strictSame(timeline(cluster), ["web:1", "first:1 + web:1", "web:1"]);
});

const WITHOUT_HOOKS = (tag: string) => ({ web: { volume: "shop_data", image: `web:${tag}` } });

t.test("a release can add the first hooks to a running service", async t => {
  const cluster = new ProjectCluster();
  await cluster.up(WITHOUT_HOOKS("1"));
  await cluster.pass().up(project(["2", "2", "2"]));
  t.strictSame(timeline(cluster), ["web:1", "first:2", "second:2", "web:2"]);
  t.match((await cluster.history()).at(-1), /^2 compose up, deployed/);
});

t.test("a service waits for a running hook that its file no longer has", async t => {
  const cluster = await deployed();
  cluster.busy.add("first:2");
  await cluster.up(project(["2", "2", "2"]));
  const request = { Services: [projectSpec("web", WITHOUT_HOOKS("3").web)] };
  const options = { isPlan: false, takesOver: false, interruptsJobs: true };
  cluster.pass(15);
  await cluster.call("stack.deploy", { name: "shop", id: cluster.newId(), request, ...options });
  t.strictSame(timeline(cluster), ["first:2"]);
  cluster.busy.clear();
  t.strictSame(cluster.pass(60).runs(), ["web web:3"]);
});

t.test("all replicas return if the new version fails after its hooks", async t => {
  const cluster = await deployed(undefined, { replicas: 3 });
  await cluster.up(project(["bad", "2", "2"], undefined, { replicas: 3 }));
  t.strictSame(cluster.pass(120).runs(), ["web web:1", "web web:1", "web web:1"]);
});

t.test("an update by one of Docker's clients says that it runs no hook", async t => {
  const cluster = await deployed();
  const { id: ref, version, spec } = await cluster.call("service.get", { ref: "shop_web" });
  const unused = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
  const next = recreated(spec);
  const { warnings } = await cluster.call("service.update", {
    ref,
    version,
    spec: next,
    ...unused,
  });
  t.match(warnings?.join(), /pre_start hooks of shop_web do not run/);
});
