import t from "tap";
import { BRIDGE } from "../lab/plan.ts";
import { EMULATED } from "../lab/virtual/machine.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { SealProbes } from "../support/seal-probes.ts";
import { PACKAGED_NODE } from "../support/servers.ts";
import { rigWith } from "./rig.ts";

/** Tests with packets that a fork reaches nothing outside its one server. The mock is on the laptop. */

t.setTimeout(NO_TIMEOUT);

t.test("the seal of a fork on a stock kernel", { timeout: NO_TIMEOUT }, async t => {
  const { first: server, targets, program, run, loadImages } = await rigWith(t, "seal", ["m8"]);
  const { name, addr, addr6 } = server;
  const probes = new SealProbes(t, {
    host: { name, addr, addr6, node: PACKAGED_NODE, sh: script => server.sh(script) },
    mock: {
      addr: "203.0.113.200",
      addr6: "fd77::c8",
      device: BRIDGE,
      node: process.execPath,
      sh: script => run("sh", "-ec", script),
    },
    partner: "203.0.113.201",
    attemptSeconds: 20,
    waits: EMULATED,
  });
  t.comment(await server.sh("uname -r"));
  await loadImages(server);
  t.comment(await run(program, "up", "--yes", ...targets));
  await probes.start();
  await probes.assertProductionIsOpen("before the fork");

  await probes.fork();
  await probes.assertSealed("from its start");
  const scores: string[] = [];
  for (const service of ["shop_worker", "copy_worker", "copy_web"]) {
    scores.push(await probes.inside(service, "cat /proc/1/oom_score_adj"));
  }
  t.strictSame(scores, ["0\n", "1000\n", "1000\n"], "the kernel kills the fork's tasks first");

  await server.sh("systemctl stop swarmd.socket swarmd.service");
  await probes.assertSealed("without the daemon");
  t.equal(await server.sh("systemctl show -P MainPID swarmd"), "0\n", "nothing has started it");

  await server.sh("sync");
  await server.cutPower();
  await server.powerOn();
  await probes.watchHost();
  await probes.assertSealed("after a reboot");
  await probes.assertProductionIsOpen("after a reboot");

  await probes.assertRunAndUpAreSealed();
});
