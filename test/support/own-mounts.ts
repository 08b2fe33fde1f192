import { spawnSync } from "node:child_process";

const MARK = "SWARMD_TEST_OWN_MOUNTS";

/**
 * Runs this test file again in a mount namespace of its own, and exits with its result. A lab that starts
 * meanwhile copies the machine's mounts, and would keep the test's disks busy.
 *
 * @param flags - of `unshare`, for further namespaces.
 */
export function restartWithOwnMounts(...flags: readonly string[]): void {
  if (process.env[MARK] !== undefined) return;
  const node = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const env = { ...process.env, [MARK]: "1" };
  const { status, error } = spawnSync("unshare", ["--mount", ...flags, ...node], {
    env,
    stdio: "inherit",
  });
  if (error !== undefined) throw error;
  process.exit(status ?? 1);
}
