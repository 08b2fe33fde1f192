import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { api, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PAGE } from "../support/overlay-rig.ts";
import { get, lookUp, PORT, SealProbes } from "../support/seal-probes.ts";

/**
 * Tests with packets that a fork reaches nothing outside. Production and its fork run on m1. The mock is a
 * second address of w1, which counts every packet to it.
 */

const MOCK = { addr: "10.77.0.200", addr6: "fd77::c8" };
const PARTNER = "10.77.0.201";

function machineOf(host: LabHost) {
  return { node: process.execPath, sh: (script: string) => host.exec(["sh", "-ec", script]) };
}

t.setTimeout(NO_TIMEOUT);

t.test("the seal of a fork", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "seal", { managers: 1, workers: 1, hasRegistry: false });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const probes = new SealProbes(t, {
    host: { name: m1.name, addr: m1.addr, addr6: m1.addr6, ...machineOf(m1) },
    mock: { ...MOCK, device: "eth0", ...machineOf(w1) },
    partner: PARTNER,
    moreWays: [get(`[${w1.addr6}]:8080`)],
    attemptSeconds: 3,
    waits: { timeoutMs: 90_000, everyMs: 100 },
  });
  const checksums = (): Promise<string> =>
    probes.inside("shop_worker", "sha256sum /data/* /named/*");

  await probes.start();
  await probes.assertProductionIsOpen("before the fork");
  await probes.inside("shop_worker", "head -c 99999 /dev/urandom | tee /data/rows >/named/rows");

  const made = await probes.fork();
  const before = await checksums();
  t.equal(await probes.inside("copy_worker", "rm /data/rows /named/rows; ls /data"), "queue\n");
  const [, vip = ""] =
    /Name:.*\nAddress: (\S+)/.exec(await probes.inside("shop_web", lookUp("web"))) ?? [];
  t.strictSame(await probes.working("shop_worker", [get(vip)]), [get(vip)]);
  await probes.assertSealed("from its start", [get(vip)]);
  const refused = await api(m1, "GET", "/swarmd/v1/forks/copy/lookups");
  t.strictSame(refused, ["outside.test"], "the refused look-ups");
  const [, login = ""] = /only now: (\S+)/.exec(made) ?? [];
  const visit = ["curl", "-sf", "-m5", "-u", login, "-H", "Host: copy.test", m1.addr + PAGE];
  await until("its site answers", async () => (await lab.asClient(visit)).code === 0);
  t.equal(await probes.inside("copy_web", "cat /proc/1/oom_score_adj"), "1000\n");

  // With NET_RAW, a task can choose any source and next hop. Addresses and routes are simpler to set.
  const forge = `ip addr add ${MOCK.addr}/32 dev lo; ip addr add ${MOCK.addr6}/128 dev lo
    for device in $(ip -o link show type veth | grep -o 'eth[0-9]*@' | tr -d @); do
      gateway=$(ip -4 -o addr show $device | grep -o 'inet [0-9.]*\\.' | cut -c6-)1
      ip route add ${PARTNER} via $gateway
      busybox ping -c1 -W1 -I ${MOCK.addr} $gateway & busybox ping -c1 -W1 -I ${MOCK.addr} ${PARTNER} &
      busybox ping -c1 -W1 -I $device ff02::1 & busybox ping -c1 -W1 ${PARTNER} & wait
      ip route del ${PARTNER}
    done
    ip addr del ${MOCK.addr}/32 dev lo; ip addr del ${MOCK.addr6}/128 dev lo`;
  for (const service of ["copy_web", "copy_worker"]) {
    const format = [
      "inspect",
      "-f",
      "{{.NetworkSettings.SandboxKey}}",
      await probes.containerOf(service),
    ];
    const enter = ["nsenter", `--net=${(await m1.docker(format)).trim()}`];
    t.match(await m1.exec([...enter, "sh", "-ec", forge]), `from ${MOCK.addr}`);
  }
  await probes.assertSealed("with forged packets");

  await probes.assertRunAndUpAreSealed();

  await m1.stop();
  await probes.assertSealed("without the daemon");
  await m1.poweroff();
  await m1.poweron();
  await probes.watchHost();
  await probes.assertSealed("after a reboot");

  await probes.compose(["-p", "copy", "down", "-v"]);
  await until("the fork's volumes are gone", async () => {
    return !(await m1.docker(["volume", "ls", "-q"])).includes("copy_");
  });
  t.equal(await checksums(), before, "production has its data");
  t.equal((await probes.packets())[0], 0, "no packet until the fork's end");

  const allowed = [`partner.test:${PORT}`, `[${w1.addr6}]:${PORT}`];
  const flags = allowed.flatMap(destination => ["--allow", destination]);
  await must(m1, "compose", "-p", "shop", "fork", "open", "--yes", ...flags);
  const closed = [...probes.ways, get("partner.test:8080"), `ping -c1 ${PARTNER}`];
  const open = allowed.map(get).sort();
  t.strictSame(
    await probes.working("open_worker", [...closed, ...open]),
    open,
    "allowed destinations",
  );
  await m1.stop();
  await m1.start();
  const known = [get(`${PARTNER}:${PORT}`)];
  t.strictSame(await probes.working("open_worker", known), known, "an address outlasts the daemon");
});
