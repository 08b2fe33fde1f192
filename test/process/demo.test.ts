import { spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import t from "tap";
import { labBlockers } from "../lab/preflight.ts";
import { plainEnv } from "../lab/run.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { processLabOf } from "./test-lab.ts";

/** Tests `npm run demo` without the right to make hosts. Root first gives up this right. */

const CHECKOUT = resolve(import.meta.dirname, "../..");
const WITHOUT_NAMESPACES = ["setpriv", "--bounding-set", "-sys_admin"];
const DEMO = [process.execPath, "test/demo/main.ts", "--once", "--fast"];
const TIMEOUT_MS = 10 * 60_000;
t.setTimeout(NO_TIMEOUT);

t.test("the demonstration without the rights to make hosts", async t => {
  const lab = await processLabOf(t, "demo-processes");
  const [program = "", ...args] =
    labBlockers().length === 0 ? [...WITHOUT_NAMESPACES, ...DEMO] : DEMO;
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd: CHECKOUT,
    env: plainEnv({
      SWARMD_BIN: join(CHECKOUT, "dist/swarmd.js"),
      SWARMD_LAB_DIR: lab.dir.replace(/-processes$/, ""),
    }),
    encoding: "utf8",
    timeout: TIMEOUT_MS,
  });
  t.equal(status, 0, stderr);
  t.match(
    stdout,
    /^Five real daemons on loopback; .* without overlay networks .* real Docker hosts: /,
  );
  t.match(stdout, /containers restarted by the leader's death +\d/);
  t.match(stdout, /worker power-off to replacement +[\d.]+ s/);
  t.match(stdout, /requests answered +[1-9]/);
  t.equal(lab.isUp(), false, "no lab is left after the demonstration");
});
