import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { isInstalled } from "../lab/preflight.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testFolder } from "../support/test-labs.ts";

/** Tests the part of the edge on a host with the installed HAProxy, without a cluster. */

const CHECKS = join(import.meta.dirname, "../support/edge/proxy-checks.ts");
const missing = isInstalled("haproxy") ? false : "haproxy is missing";
t.setTimeout(NO_TIMEOUT);

t.test("the proxy of a host", { skip: labUnavailable() ?? missing }, async t => {
  // The path of a socket has at most 107 characters, so the folder is not in the checkout.
  const dir = testFolder("edge-proxy");
  mkdirSync(dir, { recursive: true });
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const start = 'ip link set lo up && "$@"';
  const namespaces = ["--net", "--mount-proc", "--pid", "--fork", "--kill-child"];
  const node = [process.execPath, "--import=tsx", CHECKS, dir];
  await t.spawn(
    "unshare",
    [...namespaces, "sh", "-c", start, "sh", ...node],
    { timeout: NO_TIMEOUT },
    "checks",
  );
});
