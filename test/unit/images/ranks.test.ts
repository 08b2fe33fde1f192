import t from "tap";
import { imagesToArchive, surplusOf } from "../../../src/images/core/ranks.ts";
import { withMounts } from "../../../src/model/service/edit-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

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
    /cannot return to release 3: its image or files for shop_web are lost/,
  );
  cluster.missing.add(image(6));
  await t.rejects(cluster.rollBack(), /cannot return to release 6/, "also the one before");
  t.strictSame(await cluster.call("stack.lostImages", { name: "shop" }), {
    3: ["shop_web"],
    6: ["shop_web"],
  });
  t.match(await cluster.rollBack(4), { returnsTo: 4 });
});

t.test("the images that no running container protects get an archive", async t => {
  const cluster = new ProjectCluster();
  const files = (digit: number): string =>
    `shop_conf:swarmd-files@sha384:${String(digit).repeat(96)}`;
  const labels = { "swarmd.cron": "0 0 * * *" };
  for (const version of [1, 2, 3]) {
    const web = { ...projectSpec("web", { image: image(version) }), Name: "shop_web" };
    const Services = [
      withMounts(web, [{ Type: "image", Source: files(version), Target: "/conf" }]),
      projectSpec("mail", { image: image(version), labels }),
      projectSpec("report", { image: image(version + 5), labels }),
    ];
    await cluster.up({}, { Services });
    cluster.pass(15);
  }
  const mounts = [{ Type: "image", Source: files(9), Target: "/in" }] as const;
  const run = asOneOff(withMounts(projectSpec("web-run-1"), mounts), true);
  await cluster.up({}, { Services: [run] });
  t.strictSame(imagesToArchive(cluster.store.view), [files(3), files(2), image(8)]);
});
