import t from "tap";
import { containerNamesOf, runNameOf } from "../../../../src/model/service/container-names.ts";
import { asOneOff } from "../../../../src/model/service/one-off.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";

/** Deploys the service `db` of a project. Without a name, the request is that of 0.7. */
async function deploy(cluster: ProjectCluster, stack: string, name?: string, image = "db:1") {
  const spec = projectSpec("db", { image });
  const Labels = { ...spec.Labels, "com.docker.stack.namespace": stack };
  const { warnings, release } = await cluster.call("stack.deploy", {
    name: stack,
    id: cluster.newId(),
    request: {
      Services: [{ ...spec, Name: `${stack}_db`, Labels }],
      ...(name !== undefined && { ContainerNames: { [`${stack}_db`]: name } }),
    },
    isPlan: false,
    takesOver: false,
  });
  cluster.pass();
  return { said: warnings.join("\n"), release };
}

const nameIn = (cluster: ProjectCluster, stack: string) =>
  containerNamesOf(cluster.store.view, stack)?.[`${stack}_db`];

t.test("a name stays with the project that had it first", async t => {
  const cluster = new ProjectCluster();
  await deploy(cluster, "shop", "pg");
  t.match((await deploy(cluster, "staging", "pg")).said, /db runs without.*project shop has/);
  await deploy(cluster, "shop", "pg", "db:2");
  await cluster.rollBack();
  await deploy(cluster, "staging", "pg", "db:2");
  t.strictSame([nameIn(cluster, "shop"), nameIn(cluster, "staging")], ["pg", undefined]);
  await deploy(cluster, "shop", "");
  await deploy(cluster, "staging", "pg", "db:2");
  t.strictSame([nameIn(cluster, "shop"), nameIn(cluster, "staging")], [undefined, "pg"]);
});

t.test("after an upgrade, the older project gets the name, without a release", async t => {
  const cluster = new ProjectCluster();
  await deploy(cluster, "shop");
  await deploy(cluster, "staging");
  await deploy(cluster, "staging", "db");
  t.equal(nameIn(cluster, "staging"), undefined);
  t.equal((await deploy(cluster, "shop", "db")).release, 0);
  t.equal(nameIn(cluster, "shop"), "db");
});

t.test("a user's container keeps its name, which only its own project may take over", async t => {
  const cluster = new ProjectCluster();
  const [node] = cluster.store.view.table("nodes").all();
  cluster.namedContainers.set(node?.id ?? "", [{ name: "pg", project: "shop" }]);
  t.match((await deploy(cluster, "staging", "pg")).said, "docker rename pg pg-old, and deploy");
  t.match((await deploy(cluster, "shop", "pg")).said, /docker rename pg pg-old$/m);
  t.strictSame([nameIn(cluster, "shop"), nameIn(cluster, "staging")], ["pg", undefined]);
});

t.test("an invalid name is refused", async t => {
  await t.rejects(deploy(new ProjectCluster(), "shop", "a/b"), /not a valid container name/);
});

t.test("only a one-off job of a project is named by its first alias", async t => {
  const TaskTemplate = { Networks: [{ Target: "net", Aliases: ["dump"] }] };
  const { Labels = {} } = projectSpec("db");
  t.equal(runNameOf(asOneOff({ Labels, TaskTemplate }, false)), "dump");
  t.equal(runNameOf(asOneOff({ TaskTemplate }, false)), undefined);
});
