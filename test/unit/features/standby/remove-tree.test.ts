import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { removeTree } from "../../../../src/system/files/remove-tree.ts";

t.test("a tree goes, whatever its names, and no link is followed", async t => {
  const dir = t.testdir({ "-a $(b)": { sub: { file: "" } }, kept: { file: "" } });
  const tree = join(dir, "-a $(b)");
  execFileSync("ln", ["-s", "../kept", join(tree, "link")]);
  await removeTree(tree);
  t.strictSame([existsSync(tree), existsSync(join(dir, "kept/file"))], [false, true]);
  await t.resolves(removeTree(tree), "it may be missing");
  await t.rejects(removeTree(`${dir}/kept/.`), /refusing to remove/);
});
