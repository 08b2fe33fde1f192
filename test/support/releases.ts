import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { must, run } from "../lab/run.ts";

/**
 * Lists the releases, and builds their programs from the repository's history. Tests of upgrades build
 * only the last one. What the others have stored is in test/stored.
 */

const CHECKOUT = resolve(import.meta.dirname, "../..");
const INSTALL_TIMEOUT_MS = 300_000;
const BUILD_TIMEOUT_MS = 120_000;

export interface Release {
  readonly name: string;
  readonly commit: string;
}

/**
 * All releases, the oldest first. Add each new release when it is published, and record its fixture.
 * Two builds call themselves 0.1.0.
 */
export const RELEASES: readonly Release[] = [
  { name: "0.1.0 (9a3f0da)", commit: "9a3f0da5028d83203f2872fc9893c259b0b01bbb" },
  { name: "0.1.0 (4a7aa2c)", commit: "4a7aa2c49d4d12bd94082406b32967a681411244" },
  { name: "0.2.0 (edb29d6a)", commit: "edb29d6ac4f907daec88e96ffd7acf488ca22a9f" },
  { name: "0.3.0 (c40efcaf)", commit: "c40efcafc417d2e1f3b9708e99b72f81bbb24611" },
  { name: "0.4.0 (01b62a6c)", commit: "01b62a6c3dbf5b3d8b3e0b7a0499658bd7536a50" },
  { name: "0.5.0 (1a867a7b)", commit: "1a867a7bf7d353e9517b1fd332787fd8555a9c59" },
  { name: "0.6.0 (6bb1350a)", commit: "6bb1350af1f6539e62052e9dd2174f727190a2fe" },
  { name: "0.7.0 (b357362c)", commit: "b357362c52d64621111e5a54e7e893b34ecb28a9" },
  { name: "0.8.0 (6fdbae04)", commit: "6fdbae049efe09ed1afc050f5b0f1b6b16bee925" },
];

/** Returns why the release cannot be built here, or null. A shallow clone lacks its commit. */
export async function releaseUnavailable({ name, commit }: Release): Promise<string | null> {
  const { code } = await run(["git", "-C", CHECKOUT, "cat-file", "-e", `${commit}^{tree}`]);
  return code === 0 ? null : `the history of this checkout does not reach back to release ${name}`;
}

/** Puts the release's source into a new folder, with the packages that it was released with. */
async function unpackRelease(commit: string, dir: string): Promise<void> {
  await mkdir(dir, { recursive: true });
  const unpack = 'git -C "$1" archive "$2" | tar -x -C "$3"';
  await must("unpack", ["sh", "-c", unpack, "sh", CHECKOUT, commit, dir]);
  const install = [
    "npm",
    "ci",
    "--prefix",
    dir,
    "--ignore-scripts",
    "--prefer-offline",
    "--no-audit",
  ];
  // npm needs the user's settings, such as the address of a mirror.
  await must("install", install, { env: process.env, timeoutMs: INSTALL_TIMEOUT_MS });
}

/** Builds the release in a new folder, and returns the path of its program. */
export async function buildRelease(
  { commit }: Pick<Release, "commit">,
  dir: string,
): Promise<string> {
  await unpackRelease(commit, dir);
  // Releases up to 0.8 run their scripts with tsx.
  const flags = existsSync(join(dir, "node_modules/tsx")) ? ["--import=tsx"] : [];
  const command = [process.execPath, ...flags, "scripts/build.ts"];
  await must("build", command, { cwd: dir, timeoutMs: BUILD_TIMEOUT_MS });
  return join(dir, "dist/swarmd.js");
}
