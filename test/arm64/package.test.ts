import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { debianFileName } from "../../packaging/debian.ts";
import { isInstalled } from "../lab/preflight.ts";
import { processLabOf } from "../process/test-lab.ts";
import { nodesOf, until, untilRunning } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** `npm run test:arm64` runs the package for arm64 under qemu-user, with containers that are processes. */

const LIBRARIES = "/usr/aarch64-linux-gnu";
t.setTimeout(NO_TIMEOUT);

/** Returns the program's folder. A script starts its Node.js, so the kernel needs no binfmt_misc. */
function unpack(folder: string): string {
  if (!isInstalled("qemu-aarch64") || !existsSync(LIBRARIES)) {
    throw new Error(
      "needs: apt-get install --no-install-recommends qemu-user libatomic1-arm64-cross libstdc++6-arm64-cross",
    );
  }
  execFileSync("npm", ["run", "-s", "release", "--", "--fast", "--arch", "arm64", "--out", folder]);
  execFileSync("dpkg-deb", ["--extract", join(folder, debianFileName("arm64")), folder]);
  const lib = join(folder, "usr/lib/swarmd");
  const node = join(lib, "bin/node");
  renameSync(node, `${node}.arm64`);
  // The processor of Ampere Altra and Graviton 2. qemu's default emulates costly pointer authentication.
  const start = `exec qemu-aarch64 -cpu neoverse-n1 -L ${LIBRARIES} "$0.arm64" "$@"`;
  writeFileSync(node, `#!/bin/sh\n${start}\n`, { mode: 0o755 });
  return lib;
}

t.test("the package for arm64 runs a cluster", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-arm64-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const lib = unpack(folder);
  const call = 'process.arch + " " + require("koffi").load(null).func("int abs(int)")(-7)';
  const answer = execFileSync(join(lib, "bin/node"), ["-p", call], { cwd: lib, encoding: "utf8" });
  t.equal(answer, "arm64 7\n", "it calls the C library");

  const lab = await processLabOf(t, "arm64");
  await lab.up({ managers: 1, workers: 1, mode: "cluster", swarmdBin: join(lib, "bin/swarmd") });
  const m1 = lab.host("m1");
  await m1.swarmd(["update", "--dispatcher-heartbeat", "1m"]);
  await until("both nodes are ready", async () =>
    (await nodesOf(m1)).every(({ Status }) => Status.State === "ready"),
  );
  await m1.swarmd(["service", "create", "-d", "--name", "app", "--replicas", "2", "swarmd/app:1"]);
  const first = await untilRunning(m1, "app", 2);
  t.equal(new Set(first.map(({ NodeID }) => NodeID)).size, 2, "both hosts run a task");

  await m1.kill();
  await m1.start();
  await untilRunning(m1, "app", 2);
  await m1.swarmd(["service", "scale", "-d", "app=3"]);
  const ids = (await untilRunning(m1, "app", 3)).map(({ ID }) => ID);
  t.ok(
    first.every(({ ID }) => ids.includes(ID)),
    "a killed manager reads its log, and keeps the tasks",
  );
});
