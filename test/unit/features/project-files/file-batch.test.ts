import { readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { Directory } from "../../../../src/features/project-files/host/directory.ts";
import {
  FEW_FILES,
  forEachFile,
  type Step,
} from "../../../../src/features/project-files/host/file-batch.ts";
import { writeProject } from "../../../support/project-files.ts";

const makeDirectory: Step<{ readonly path: string }, string> = async (calls, place, { path }) => {
  await calls.mkdir(place, 0o700);
  return path;
};

for (const [size, padding] of Object.entries({ small: 0, large: FEW_FILES })) {
  const others = Array.from({ length: padding }, (_, i) => `other${i}`);
  const run = (root: string, paths: readonly string[]) =>
    Directory.use(root, dir =>
      forEachFile(
        dir,
        [...paths, ...others].map(path => ({ path })),
        makeDirectory,
      ),
    );

  t.test(`a ${size} batch follows no link`, async t => {
    const root = writeProject(t, { "a/b/": "", file: "", "outside/": "" });
    symlinkSync("../outside", join(root, "a/link"));
    const paths = ["a/b/1", "a/link/2", "a/3", "a/b/1/4", "file/5", "gone/6", "7"];
    const made = ["a/b/1", null, "a/3", "a/b/1/4", null, null, "7"];
    t.strictSame(await run(root, paths), [...made, ...others]);
    t.strictSame(readdirSync(join(root, "a/b/1")), ["4"]);
    t.strictSame(readdirSync(join(root, "outside")), []);
  });

  t.test(`a ${size} batch fails with the error of its step`, async t => {
    const root = writeProject(t, { "a/": "" });
    await t.rejects(run(root, ["a"]), { code: "EEXIST" });
    await t.rejects(run(root, ["a/../b"]), /invalid path/);
  });
}
