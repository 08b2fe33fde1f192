import t from "tap";
import { innerPaths } from "../../../../src/model/node/path-volumes.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";

const [OUTER, INNER] = ["shop_a-000000", "shop_a-sub-000000"];

t.test(
  "the leader asks a volume about the subfolders whose own volumes are not mounted",
  async t => {
    const cluster = new ProjectCluster();
    cluster.projectPaths.set(OUTER, "./a").set(INNER, "./a/sub");
    const occupied = async () => {
      const views = await cluster.pass().call("stack.paths", { name: "shop", content: "" });
      return views.map(one => one.occupied ?? []);
    };
    await cluster.up({ app: { volume: OUTER }, tool: { volume: INNER } });
    t.strictSame(await occupied(), [[], []]);
    await cluster.up({ app: { volume: OUTER }, tool: {} });
    t.strictSame(await occupied(), [["sub"], []]);
  },
);

t.test("inner paths stay inside the outer one", async t => {
  const all = ["./", "./a", "./ab", "./a/b", "../x", "../../y", ""].map(path => ({
    path,
    sinceMs: 0,
  }));
  t.strictSame(
    ["./", "./a", "..", ""].map(outer => innerPaths(outer, all).map(({ path }) => path)),
    [["a", "ab", "a/b"], ["b"], ["x"], []],
  );
});
