import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { INSTALL_ENGINE, installPackage } from "../../cli/hosts/steps.ts";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { HETZNER, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { isBareRootPrepared } from "../lab/bare/root.ts";
import type { RunResult } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { SUDO_PASSWORD, sudoUser } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** `swarmd up --dry-run` with servers that are set up in unusual ways. It connects and looks. */

t.setTimeout(NO_TIMEOUT);
const isPrepared = isBareRootPrepared() || process.env["CI"] === "true";
const skip = labUnavailable() ?? (isPrepared ? false : "needs `npm run lab -- prepare servers`");

/** A suite of a mirror, with two packages whose programs print their version. */
function ubuntuSuite(suite: string, version: string): string {
  return `lists=dists/${suite}/universe/binary-$(dpkg --print-architecture)
mkdir -p "/srv/ubuntu/$lists" && cd /srv/ubuntu
for name in restic other; do
  mkdir -p $name/DEBIAN $name/usr/bin
  printf '#!/bin/sh\\necho %s ${version}\\n' $name >$name/usr/bin/$name && chmod -R 755 $name
  printf 'Package: %s\\nVersion: ${version}\\nArchitecture: all\\n' $name >$name/DEBIAN/control
  dpkg-deb --build $name "$lists"
done
apt-ftparchive packages "$lists" >"$lists/Packages"`;
}

/** sshd drops connections while two others are not authenticated. */
const FEW_STARTS = "MaxStartups 2:100:2";

async function configureSshd(host: BareHost, ...lines: readonly string[]): Promise<void> {
  await writeFile(join(host.dir, "changes/lines"), `${lines.join("\n")}\n`);
  await host.sh("cat /lines /etc/ssh/sshd_config >/new && mv /new /etc/ssh/sshd_config");
  await host.sh("systemctl restart ssh");
}

t.test("servers that are set up in unusual ways", { skip }, async t => {
  const lab = await BareHosts.create(testFolder("up-odd-hosts"), HETZNER);
  t.teardown(() => lab.down());
  const [jump, fish, csh, inner] = [
    await lab.boot(),
    await lab.boot(),
    await lab.boot(),
    await lab.boot(),
  ];
  await configureSshd(jump, FEW_STARTS, "Banner /etc/issue");
  await jump.sh("printf 'echo Welcome\\necho Oh >&2\\n' >/root/.bashrc");
  await fish.sh(sudoUser("ann", "/usr/bin/fish", "NOPASSWD: "));
  await csh.sh(sudoUser("ben", "/bin/tcsh", ""));
  await configureSshd(inner, "AllowTcpForwarding no", "AllowStreamLocalForwarding no");
  await lab.writeSshConfig(
    `Host inner\n  HostName ${inner.addr}\n  User root\n  ProxyJump root@${jump.addr}\n`,
  );
  const names = [`root@${jump.addr}`, `ann@${fish.addr}`, `ben@${csh.addr}`, "inner"];
  const up = [process.execPath, await buildSwarmd(), "up", "--dry-run"];

  await t.test("all are reached, and one password is asked for", async t => {
    const command = [...up, ...names].map(word => `'${word}'`).join(" ");
    const terminal = ["script", "-qec", command, "/dev/null"];
    const { code, stdout } = await lab.onLaptop(terminal, { input: `${SUDO_PASSWORD}\n` });
    t.equal(code, 0, stdout);
    t.equal(stdout.match(/install Docker Engine, install swarmd, /g)?.length, 4, stdout);
    const addresses = [...stdout.matchAll(/ at ([\d.]+)/g)].map(([, address]) => address);
    t.strictSame(
      addresses,
      lab.hosts.map(({ privateAddr }) => privateAddr),
      "they use the private network",
    );
  });

  await t.test("hosts get addresses that work between them", async t => {
    const pair = names.slice(0, 2);
    const plan = (...args: readonly string[]): Promise<RunResult> => lab.onLaptop([...up, ...args]);
    const at = (first: string, second: string): RegExp =>
      new RegExp(`at ${first}\\n.* at ${second}\\n`);
    const byPublic = { code: 0, stdout: at(jump.addr, fish.addr) };
    t.match(await plan("--network", PUBLIC_NETWORK, ...pair), byPublic);
    t.match(await plan(`root@${jump.addr}`), {
      stdout: new RegExp(`at ${jump.addr}\\nThe host also has ${jump.privateAddr}.* --network`),
    });
    // As in another project of the provider, where a stranger has the first host's private address.
    await fish.sh(`ip addr add ${jump.privateAddr}/32 dev lo
systemd-run -u stranger systemd-socket-activate -l 0.0.0.0:2377 -a --inetd echo hello`);
    t.match(await plan(...pair), byPublic);
    t.match(await plan("--network", HETZNER.network, ...pair), {
      code: 1,
      stderr: `${jump.privateAddr}:2377: not from ann@${fish.addr}\nOpen the ports`,
    });
    t.match(await plan(...pair.toReversed()), {
      code: 1,
      stderr: /another program uses port 2377/,
    });
    await fish.sh(`ip addr del ${jump.privateAddr}/32 dev lo; systemctl stop stranger`);
  });

  await t.test("apt installs what the host needs, whatever its lists say", async t => {
    // Its lists are old, one source is broken, and a package mentions one that does not exist.
    await jump.sh(`cd /srv/packages
cp Packages Packages.today
sed -i '/^Package: haproxy$/,/^$/s/^Version: .*/Version: 1.0-deleted/' Packages
touch -d yesterday Packages
apt-get -q update
sed '/^Package: docker.io$/a Enhances: docker-cli' Packages.today >Packages
echo 'deb [trusted=yes] file:/gone ./' >>/etc/apt/sources.list
echo 'APT::Get::Simulate "true";' >/etc/apt/apt.conf.d/simulate`);
    const installed = async (script: string): Promise<string> =>
      (await jump.try(["sh", "-c", script])).stderr.match(/^Inst .*/gm)?.join("\n") ?? "";
    t.match(await installed(installPackage("/none.deb")), /^Inst haproxy \(2\./m);
    const plain = await installed(INSTALL_ENGINE);
    t.match(plain, /^Inst docker.io /m);
    t.notMatch(plain, /^Inst apparmor /m);
    await jump.sh(`mount -t tmpfs tmpfs /sys/module
mkdir -p /sys/module/apparmor/parameters
echo Y >/sys/module/apparmor/parameters/enabled`);
    t.match(await installed(INSTALL_ENGINE), /^Inst apparmor /m);
  });

  await t.test("on Ubuntu 22.04, restic comes from the next release, and nothing else", async t => {
    await fish.sh(`set -e
${ubuntuSuite("jammy", "0.12.1")}
echo 'deb file:/srv/ubuntu jammy universe' >/etc/apt/sources.list
printf '%s "true";\\n' Acquire::AllowInsecureRepositories APT::Get::AllowUnauthenticated \\
  >/etc/apt/apt.conf.d/unsigned`);
    const install = (): Promise<string> => fish.sh(installPackage("other"));
    t.match(await install(), /^Warning: its restic is too old/, "the mirror has no other release");
    await fish.sh(`${ubuntuSuite("noble", "0.16.3")}\n${ubuntuSuite("noble-updates", "0.16.4")}`);
    t.equal(await install(), "");
    t.equal(await fish.sh("restic version; other"), "restic 0.16.4\nother 0.12.1\n");
  });

  await t.test("those that cannot be used are named with the reason", async t => {
    // The hosts share this machine's clock and disk.
    const program = (name: string, text: string): string =>
      `printf '#!/bin/sh\\n${text}\\n' >/usr/local/bin/${name}; chmod +x /usr/local/bin/${name}`;
    await fish.sh(program("date", "echo $(($(/bin/date +%%s) - 7200))"));
    await inner.sh("mount -t tmpfs -o size=900m tmpfs /var/cache && mount --bind /var/cache /var");
    const { code, stderr } = await lab.onLaptop([...up, ...names]);
    t.equal(code, 1);
    t.match(stderr, /^ann@\S+: its clock is 120 minutes behind$/m);
    t.match(stderr, /^ben@\S+: sudo needs a password there: run this in a terminal/m);
    t.match(stderr, /^inner: its disk has \d+ MB left for \/var$/m);
    t.match(stderr, /3 of 4 hosts were skipped/);
  });

  await t.test("a host with another key than before is left out", async t => {
    await csh.sh("rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh");
    const { code, stderr } = await lab.onLaptop([...up, ...names.slice(0, 3)]);
    t.equal(code, 1);
    t.match(stderr, /^ben@(.|\n)*REMOTE HOST IDENTIFICATION HAS CHANGED/m);
  });
});
