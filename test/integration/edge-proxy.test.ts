import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { isInstalled } from "../lab/preflight.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testFolder } from "../support/test-labs.ts";

/** Tests the part of the edge on a host with the installed HAProxy, without a cluster. */

const CHECKS = [
  "proxy-checks",
  "site-checks",
  "front-checks",
  "count-checks",
  "compression-checks",
];
/** Another version of HAProxy to test, instead of the installed one. */
const { SWARMD_TEST_HAPROXY: program = "/usr/sbin/haproxy" } = process.env;
const missing = isInstalled("haproxy") ? false : "haproxy is missing";
t.setTimeout(NO_TIMEOUT);

for (const name of CHECKS) {
  t.test(name, { skip: labUnavailable() ?? missing }, async t => {
    // The path of a socket has at most 107 characters, so the folder is not in the checkout.
    const dir = testFolder("edge-proxy");
    mkdirSync(dir, { recursive: true });
    t.teardown(() => rmSync(dir, { recursive: true, force: true }));
    const start = 'ip link set lo up && mount --bind "$0" /usr/sbin/haproxy && "$@"';
    const namespaces = ["--net", "--mount-proc", "--pid", "--fork", "--kill-child"];
    const checks = join(import.meta.dirname, `../support/edge/${name}.ts`);
    const node = [process.execPath, checks, dir];
    const options = { timeout: NO_TIMEOUT };
    await t.spawn("unshare", [...namespaces, "sh", "-c", start, program, ...node], options, name);
  });
}
