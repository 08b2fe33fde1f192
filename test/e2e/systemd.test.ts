import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { writeImages } from "../lab/images.ts";
import { must, plainEnv } from "../lab/run.ts";
import { attemptsDuring, failed, lookUp } from "../support/attempts.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import {
  installOnLaptop,
  LIST_VOLUMES,
  PACKAGED_NODE as NODE,
  serversUnavailable,
} from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** Tests the package's units under systemd, on three servers that are connected by the user's WireGuard. */

const VPN = "10.99.0";
/** The last write follows the stop signal, so that only the last copy can have it. */
const STORE = "trap 'sleep 2; echo last >/data/log; exit' TERM; sleep 9999 & wait";

function until<T>(what: string, probe: () => Promise<T>): Promise<NonNullable<T>> {
  return eventually(probe, { what, timeoutMs: 180_000, everyMs: 1_000 });
}

async function shown(host: BareHost, property: string): Promise<string> {
  return (await host.sh(`systemctl show -P ${property} swarmd`)).trim();
}

async function connectByWireGuard(hosts: readonly BareHost[]): Promise<void> {
  const peers: string[] = [];
  for (const [i, host] of hosts.entries()) {
    await copyFile("/usr/bin/wireguard-go", join(host.dir, "changes/wireguard-go"));
    const key = await host.sh(`cp /wireguard-go /usr/bin/
      (apt-get update && apt-get install -y --no-install-recommends wireguard-tools) >&2
      wg genkey | tee /key | wg pubkey`);
    peers.push(`[Peer]\nPublicKey=${key}Endpoint=${host.addr}:51900\nAllowedIPs=${VPN}.${i + 1}`);
  }
  for (const [i, host] of hosts.entries()) {
    const own = `[Interface]\nAddress=${VPN}.${i + 1}/24\nListenPort=51900\nPrivateKey=$(cat /key)`;
    await host.sh(`echo "${[own, ...peers.toSpliced(i, 1)].join("\n")}" >/etc/wireguard/wg0.conf
      systemctl enable --now wg-quick@wg0`);
  }
}

t.setTimeout(NO_TIMEOUT);

t.test("the daemon under systemd", { skip: serversUnavailable() ?? false }, async t => {
  const lab = await BareHosts.create(testFolder("systemd"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [manager, first, second] = await Promise.all([lab.boot(), lab.boot(), lab.boot()]);
  const program = await installOnLaptop(lab);
  const onLaptop = (...command: string[]): Promise<string> =>
    must("laptop", lab.laptopCommand(command), {
      env: plainEnv({ HOME: "/root" }),
      timeoutMs: 900_000,
    });
  const swarmd = (...args: string[]): Promise<string> => manager.exec(["swarmd", ...args]);
  await connectByWireGuard(lab.hosts);
  const targets = lab.hosts.map(({ addr }) => `root@${addr}`);
  await onLaptop(program, "up", "--yes", "--network", `${VPN}.0/24`, ...targets);
  const images = join(lab.dir, "images.tar");
  await writeImages(images);
  for (const target of targets)
    await onLaptop("docker", "-H", `ssh://${target}`, "load", "-i", images);
  await swarmd("network", "create", "shop");
  await swarmd("edge", "on", "--no-certificates");
  await swarmd(
    ...["service", "create", "--name", "web", "--no-resolve-image", "--mode", "global"],
    ...["--network", "shop", "--label", "swarmd.host=shop.example.com", "swarmd/web:1"],
  );

  const failedLookUps = async (host: BareHost, work: () => Promise<unknown>) => {
    const pid = Number(
      await host.sh("docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=web)"),
    );
    const [, server = ""] = (await host.sh(`cat /proc/${pid}/root/etc/resolv.conf`)).split(/\s/);
    const node = host.command(["nsenter", "-t", `${pid}`, "-n", NODE]);
    return failed(await attemptsDuring(node, lookUp(server, "web"), work));
  };
  const untilRelieved = (host: BareHost) =>
    until(
      "the stand-in has ended",
      async () => (await host.try(["pgrep", "-f", `^${NODE} .*stand-in`])).code === 1,
    );

  await t.test("no look-up fails during an upgrade, or restarts in a row", async t => {
    await onLaptop("sh", "-c", `scp ${lab.dir}/packages/*.deb root@${first.addr}:/swarmd.deb`);
    const lost = await failedLookUps(first, async () => {
      await first.sh("dpkg -i /swarmd.deb");
      await untilRelieved(first);
      await first.sh("for i in 1 2 3; do systemctl restart swarmd; swarmd version; done");
      await untilRelieved(first);
    });
    t.strictSame(lost, []);
  });

  await t.test("HAProxy starts with the daemon's OOM score", async t => {
    // A test machine may not lower a score. Other programs of the daemon do not inherit this one either.
    await second.sh(`echo 7 >/proc/${await shown(second, "MainPID")}/oom_score_adj`);
    const old = await second.sh("pidof haproxy");
    await second.sh(`kill -KILL ${old}`);
    const pid = await until("a new proxy runs", async () => {
      const newest = (await second.sh("pgrep -nf '^/usr/sbin/haproxy -W'")).trim();
      return !old.split(/\s/).includes(newest) && newest;
    });
    t.match(await second.sh(`cat /proc/${pid}/oom_score_adj`), /^(7|-500)\n/);
  });

  await t.test("a killed restic does not stop the daemon", async t => {
    const daemons = () => Promise.all(lab.hosts.map(host => shown(host, "MainPID")));
    const before = await daemons();
    for (const host of lab.hosts)
      await host.sh(`mkdir /backups
        systemd-run -u killer sh -c 'while sleep 0.2; do kill -KILL $(pidof restic) && touch /killed; done'`);
    await t.rejects(swarmd("bucket", "set", "/backups", "--recovery-file", "/recovery"));
    const lists = await Promise.all(lab.hosts.map(host => host.sh("systemctl stop killer; ls /")));
    t.match(lists.join(), "killed");
    t.strictSame(await daemons(), before);
    // systemd notices the kernel's own kills only with the memory controller of cgroup v2.
    t.equal(await shown(manager, "OOMPolicy"), "continue");
  });

  await t.test("the watchdog does not lock a manager that was paused", async t => {
    await swarmd("node", "demote", second.name);
    await swarmd("update", "--autolock");
    await until("the watchdog is off", async () => (await shown(first, "WatchdogUSec")) === "0");
    const [locking, plain] = [await shown(first, "MainPID"), await shown(second, "MainPID")];
    // As after a pause of the machine, systemd's clock has advanced without a sign from the daemon.
    await first.sh(`kill -STOP ${locking}`);
    await second.sh(`kill -STOP ${plain}`);
    await until(
      "the worker's daemon is replaced",
      async () => ![plain, "0"].includes(await shown(second, "MainPID")),
    );
    await first.sh(`kill -CONT ${locking}`);
    const key = await until("the manager answers", () => first.sh("swarmd unlock-key -q"));
    t.equal(await shown(first, "MainPID"), locking);

    const lost = await failedLookUps(first, async () => {
      await first.sh("systemctl restart swarmd");
      await first.exec(["swarmd", "unlock"], { input: key });
      await untilRelieved(first);
    });
    t.strictSame(lost, [], "a locked manager's containers find names");
    await swarmd("update", "--autolock=false");
    await until("the watchdog is on", async () => (await shown(first, "WatchdogUSec")) === "20s");
    await until("the worker is promoted", () => swarmd("node", "promote", second.name));
  });

  await t.test("a standby gets its last copy through the user's WireGuard", async t => {
    await swarmd(
      ...["service", "create", "--name", "db", "--no-resolve-image", "--network", "shop"],
      ...["--label", "swarmd.data=standby", "--mount", "source=data,target=/data"],
      ...["--constraint", `node.hostname!=${manager.name}`, "busybox", "sh", "-c", STORE],
    );
    await until("the standby is armed", async () => {
      const volumes: VolumeView[] = JSON.parse(await manager.exec([NODE, "-e", LIST_VOLUMES]));
      return volumes.some(({ standby }) => standby?.isArmed);
    });
    const db = async (host: BareHost) => (await host.sh("docker ps -qf name=^db")).trim();
    const [home, standby] = (await db(first)) === "" ? [second, first] : [first, second];
    await home.sh("systemctl --no-block poweroff");
    const id = await until("the service fails over", () => db(standby));
    t.equal(await standby.sh(`docker exec ${id} cat /data/log`), "last\n");
    t.match(await manager.sh("swarmd status || :"), "without a loss");
  });
});
