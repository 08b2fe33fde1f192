import { spawnSync } from "node:child_process";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeNpmPackage, NPM_FILE_NAME } from "../packaging/npm.ts";

/** Installs the npm package of the current build. scripts/install.sh makes that build first. */

await using folder = await mkdtempDisposable(join(tmpdir(), "swarmd-install-"));
const file = join(folder.path, NPM_FILE_NAME);
await makeNpmPackage(file, "fast");
const { status, error } = spawnSync("npm", ["install", "--global", file], { stdio: "inherit" });
if (error !== undefined) throw error;
process.exitCode = status ?? 1;
