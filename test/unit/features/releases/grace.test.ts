import t from "tap";
import { isTerminal } from "../../../../src/model/state/task-state.ts";
import { refused } from "../../../support/control-calls.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";

const shop = (web: string, replicas = 2) => ({
  db: { image: "db:1", replicas },
  web: { image: `web:${web}`, replicas: 2 },
});

class Shop extends ProjectCluster {
  give(seconds: number): Promise<unknown> {
    return this.call("stack.grace", { name: "shop", services: ["shop_db", "shop_web"], seconds });
  }

  /** The live tasks that have a grace period of their own, such as `web.1 5000`. */
  given(): readonly string[] {
    return this.store.view
      .table("tasks")
      .unordered()
      .filter(({ grace, status }) => grace && !isTerminal(status.state))
      .map(({ serviceName, slot, grace }) => `${serviceName.slice(5)}.${slot} ${grace?.ms}`)
      .sort();
  }
}

async function deployed(): Promise<Shop> {
  const cluster = new Shop();
  await cluster.up(shop("1"));
  return cluster.pass(40);
}

t.test("a grace period stays only with the tasks that the next change ends", async t => {
  const cluster = await deployed();
  cluster.busy.add("web:1").add("db:1");
  await cluster.give(5);
  await cluster.up(shop("2", 1));
  const ending = ["db.2 5000", "web.1 5000", "web.2 5000"];
  t.strictSame(cluster.pass(1).given(), ending);
  t.strictSame(cluster.pass(90).given(), ending, "also one that still waits for its turn");
});

t.test("a grace period ends if its command changes nothing", async t => {
  const cluster = await deployed();
  await cluster.give(0);
  t.equal(cluster.pass(30).given().length, 4);
  t.strictSame(cluster.pass(31).given(), []);
});

t.test("a grace period is refused if it is too long, or if a node would ignore it", async t => {
  const cluster = await deployed();
  t.match(await refused(cluster.give(999_999_999)), /must be 0 to 604800 seconds/);
  setVersion(cluster.store, "0.7.0");
  t.match(await refused(cluster.give(1)), /node .* runs an older swarmd/);
  t.strictSame(cluster.given(), []);
});
