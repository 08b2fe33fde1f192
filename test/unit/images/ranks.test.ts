import t from "tap";
import { surplusOf } from "../../../src/images/core/ranks.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

const image = (version: number): string => `web:${version}@sha384:${String(version).repeat(96)}`;
const names = (...versions: number[]): string[] => versions.map(image).map(nameOnNode);

async function afterSevenReleases(): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  for (let version = 1; version <= 7; version += 1) {
    await cluster.up({ web: { image: image(version) } });
    cluster.pass(15);
  }
  return cluster;
}

t.test(
  "a host keeps the images of its tasks, then the release before, then the others",
  async t => {
    const cluster = await afterSevenReleases();
    const { view } = cluster.store;
    const all = names(7, 6, 5, 4, 3, 1);
    const running = [...view.table("tasks").all()].find(({ status }) => status.state === "running");
    const lower = { unneeded: names(1), old: names(3, 4, 5) };
    t.strictSame(surplusOf(view, running?.nodeId ?? "", all), { ...lower, spare: names(6) });
    t.strictSame(surplusOf(view, "idle", all), { ...lower, spare: names(7, 6) });
    await cluster.up({ web: { image: "web:bad" } });
    cluster.pass(20);
    t.strictSame(
      surplusOf(view, "idle", all).spare,
      names(7, 6),
      "a failed release does not count",
    );
  },
);

t.test("a rollback to a release without its image is refused", async t => {
  const cluster = await afterSevenReleases();
  const [{ id } = { id: "" }] = cluster.store.view.table("nodes").all();
  cluster.store.put({
    op: "create",
    table: "members",
    row: { id, nodeId: id, raftId: 1, addr: id },
  });
  cluster.missing.add(image(3));
  await t.rejects(
    cluster.rollBack(3),
    /cannot return to release 3: no running manager has .* for \w+_web/,
  );
  t.match(await cluster.rollBack(4), { returnsTo: 4 });
});
