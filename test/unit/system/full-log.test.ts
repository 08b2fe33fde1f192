import { spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import t from "tap";

const LOGGER = new URL("../../../src/system/logger.ts", import.meta.url);

t.test("a log on a full disk does not end the process", async t => {
  const full = openSync("/dev/full", "w");
  t.teardown(() => closeSync(full));
  const script = `const { newLogger } = await import("${LOGGER}");
    const logger = newLogger({ level: () => "info" });
    for (const text of ["one", "two"]) logger.info(text);`;
  const args = ["--import=tsx", "--input-type=module", "-e", script];
  t.equal(spawnSync(process.execPath, args, { stdio: ["ignore", "ignore", full] }).status, 0);
});
