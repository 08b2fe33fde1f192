import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fetchPackage } from "../packaging/fetch.ts";
import { ARCHITECTURES, nodePackage } from "../packaging/node.ts";

/**
 * `npm run test:node -- VERSION…` runs the build and the unit tests with other versions of Node.js.
 */
const versions = process.argv.slice(2);
const architecture = ARCHITECTURES.find(known => known === process.arch);
if (versions.length === 0 || architecture === undefined) {
  process.stderr.write(
    "usage, on x64 and arm64: npm run test:node -- VERSION… (for example 26 26.14.0)\n",
  );
  process.exit(2);
}
const failed: string[] = [];
for (const wanted of versions) {
  using folder = mkdtempDisposableSync(join(tmpdir(), "swarmd-node-"));
  const { version } = await fetchPackage(nodePackage(wanted, architecture), folder.path);
  process.stdout.write(`\nNode.js ${version}\n`);
  const PATH = [join(folder.path, "bin"), process.env["PATH"]].join(delimiter);
  const steps = [["scripts/build.ts"], ["scripts/test.ts", "--only", "unit"]];
  const isGood = steps.every(step => {
    const run = spawnSync(join(folder.path, "bin/node"), [...step], {
      stdio: "inherit",
      env: { ...process.env, PATH },
    });
    return run.status === 0;
  });
  if (!isGood) failed.push(version);
}
process.stdout.write(failed.length === 0 ? "\nall passed\n" : `\nfailed on ${failed.join(", ")}\n`);
process.exitCode = failed.length === 0 ? 0 : 1;
