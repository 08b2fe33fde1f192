import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import t, { type Test } from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { writeImages } from "../lab/images.ts";
import { must, plainEnv } from "../lab/run.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, type Release, releaseUnavailable } from "../support/releases.ts";
import {
  installOnLaptop,
  interrupt,
  LIST_VOLUMES,
  PACKAGED_NODE,
  serversUnavailable,
} from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** `swarmd upgrade` replaces the packages of earlier releases on servers with systemd. */

const TIMEOUT_MS = 900_000;
const LAST_RELEASE = RELEASES.at(-1) as Release;
const skip = serversUnavailable() ?? (await releaseUnavailable(LAST_RELEASE)) ?? false;
t.setTimeout(NO_TIMEOUT);

/** Makes the packages of the last release, as this version. Returns their folder. */
async function packagesAs(lab: BareHosts, version: string): Promise<string> {
  const source = dirname(dirname(await buildRelease(LAST_RELEASE, join(lab.dir, "source"))));
  const [manifest, out] = [join(source, "package.json"), join(lab.dir, "old")];
  const fields: object = JSON.parse(await readFile(manifest, "utf8"));
  await writeFile(manifest, JSON.stringify({ ...fields, version }));
  const make = ["npm", "--prefix", source, "run", "release", "--", "--fast", "--out", out];
  const { NODE_OPTIONS: _, ...env } = process.env;
  await must("packages", [...make, "--arch", process.arch], { env, timeoutMs: TIMEOUT_MS });
  return out;
}

/** A cluster that the command of that version has made. Its last host is its only worker. */
async function clusterOf(t: Test, version: string, managers: number) {
  const lab = await BareHosts.create(testFolder("upgrade-servers"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  await Promise.all(Array.from({ length: managers + 1 }, () => lab.boot()));
  const [manager, worker] = [lab.hosts[0] as BareHost, lab.hosts[managers] as BareHost];
  const old = await packagesAs(lab, version);
  await must("laptop", ["sh", "-c", 'tar -xzf "$0"/*.tar.gz -C "$0"', old]);
  const program = await installOnLaptop(lab);
  const options = { env: plainEnv({ HOME: "/root" }), timeoutMs: TIMEOUT_MS };
  const onLaptop = (...command: string[]) => must("laptop", lab.laptopCommand(command), options);
  const swarmd = (...args: string[]) => lab.onLaptop([program, ...args], options);
  const targets = lab.hosts.map(({ addr }) => `root@${addr}`);
  await onLaptop(join(old, "bin/swarmd"), "up", "--yes", "--package", old, ...targets);
  const images = join(lab.dir, "images.tar");
  await writeImages(images);
  for (const target of targets)
    await onLaptop("docker", "-H", `ssh://${target}`, "load", "-i", images);
  await manager.sh(`swarmd network create shop
    swarmd service create --name web --no-resolve-image --mode global --network shop swarmd/web:1`);
  const containers = () =>
    Promise.all(
      lab.hosts.map(host =>
        host.sh(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' \\
          $(docker ps -qf label=com.docker.swarm.task.id) | sort`),
      ),
    );
  const packages = ["--package", join(lab.dir, "packages")];
  return { lab, manager, worker, program, packages, onLaptop, swarmd, containers };
}

t.test("from the last release, one host after the other", { skip }, async t => {
  const { lab, worker, packages, swarmd, containers } = await clusterOf(t, "0.8.0", 1);
  const before = await containers();
  const refused = (stderr: RegExp) => ({ code: 1, stderr });
  t.match(await swarmd("network", "create", "new"), refused(/daemon runs 0\.8.*swarmd upgrade/s));
  t.match(await swarmd("up", "--yes", `root@${worker.addr}`), refused(/swarmd upgrade/));
  for (const line of ["version", "node ls", `backup ${lab.dir}/cluster.backup`])
    t.match(await swarmd(...line.split(" ")), { code: 0 }, line);
  t.match(await swarmd("status"), { stdout: /\S/, stderr: /^$/ });

  const manager = lab.hosts[0]?.name ?? "";
  t.match(await swarmd("upgrade", "--yes", ...packages, manager), {
    code: 0,
    stderr: /only when all nodes run/,
  });
  t.match(await swarmd("service", "ls"), refused(/version is still 0\.8/));
  t.match(await swarmd("upgrade", "--yes", ...packages), { code: 0, stderr: /^$/ });
  t.match(await swarmd("network", "create", "new"), { code: 0 });
  t.strictSame(await containers(), before);
});

// The last release stands in for an older one, since the command and the package go by its number.
t.test("from an older release, all hosts together", { skip }, async t => {
  const cluster = await clusterOf(t, "0.7.0", 3);
  const { lab, manager, worker, program, packages, onLaptop, swarmd, containers } = cluster;
  await manager.sh(`swarmd service create --name db --no-resolve-image --network shop \\
    --label swarmd.data=standby --mount source=data,target=/data busybox sleep 9999`);
  const armedHome = () =>
    eventually(
      async () => {
        const text = await manager.exec([PACKAGED_NODE, "-e", LIST_VOLUMES]);
        return (JSON.parse(text) as VolumeView[]).find(({ standby }) => standby?.isArmed)?.hostname;
      },
      { what: "the standby is armed", timeoutMs: 180_000, everyMs: 1_000 },
    );
  const home = await armedHome();
  const key = await manager.sh("swarmd update --autolock >&2; swarmd unlock-key -q");

  await onLaptop("sh", "-c", `scp ${lab.dir}/packages/*.deb root@${worker.addr}:/swarmd.deb`);
  const byHand = await worker.try(["dpkg", "-i", "/swarmd.deb"]);
  t.match(byHand, { code: 1, stderr: /runs 0\.7\.0 in a cluster.*swarmd upgrade/s });
  t.match(await worker.sh("swarmd version"), /^swarmd: 0\.7\.0/);
  const upgrade = ["upgrade", "--yes", ...packages];
  t.match(await swarmd(...upgrade, worker.name), { code: 1, stderr: /must stop together/ });

  const sockets = () =>
    Promise.all(lab.hosts.map(host => host.sh("stat -c '%i %Z' /run/swarmd/swarmd.sock")));
  const before = [await containers(), await sockets()];
  await interrupt(lab.laptopCommand([program, ...upgrade]), / install swarmd\n/);
  for (const host of lab.hosts) {
    t.match(await host.try(["timeout", "2", "swarmd", "version"]), { stdout: /^$/ });
    t.match(await host.sh("systemctl show -P Description swarmd"), /unfinished swarmd upgrade/);
  }
  // The repeated command asks for the key at a terminal.
  const typed = ["script", "-qec", [program, ...upgrade].join(" "), "/dev/null"];
  const again = await lab.onLaptop(typed, { input: key, timeoutMs: TIMEOUT_MS });
  t.match(again, { code: 0, stdout: /Containers keep running.*Upgraded/s });
  t.match(await swarmd("network", "create", "new"), { code: 0 });
  t.equal(await armedHome(), home, "the standby is armed again, and has not failed over");
  t.strictSame([await containers(), await sockets()], before);
});
