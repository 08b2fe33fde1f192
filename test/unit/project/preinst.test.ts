import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import t from "tap";

t.test("the package replaces a much older daemon only if the command has checked that", async t => {
  const dir = t.testdir({ systemctl: "#!/bin/sh\n", timeout: "#!/bin/sh\n" });
  for (const name of ["systemctl", "timeout"]) chmodSync(`${dir}/${name}`, 0o755);
  const script = readFileSync("packaging/debian/preinst", "utf8")
    .replaceAll("@PREVIOUS_VERSION@", "0.8")
    .replaceAll("@PAUSE_FILE@", `${dir}/paused`);
  const upgradeFrom = (version: string, more = {}) => {
    const env = { PATH: `${dir}:${process.env["PATH"]}`, ...more };
    return spawnSync("sh", ["-c", script, "preinst", "upgrade", version], { env }).status;
  };
  t.equal(upgradeFrom("0.8.0"), 0);
  t.equal(upgradeFrom("0.7.0"), 1);
  t.equal(upgradeFrom("0.7.0", { SWARMD_HAS_CHECKED: "1" }), 0);
});
