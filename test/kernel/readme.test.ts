import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { clientAddr } from "../lab/plan.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { S3Server } from "../support/s3-server.ts";
import { kernelRig, until } from "./rig.ts";

/** Follows the README on two servers with Debian's own kernel and a firewall. */

const SITE = "shop.example.com";
const FIREWALL =
  process.env["SWARMD_LAB_FIREWALL"] === "firewalld"
    ? "systemctl enable --now firewalld; firewall-cmd --permanent --add-port={80,443}/tcp; firewall-cmd --reload"
    : "ufw allow 22,80,443/tcp; ufw --force enable";

/** The site's page is a file of the service `store`, so each visit uses a name and the network. */
const PROJECT = {
  Dockerfile: "FROM swarmd/web:1\nCOPY index.cgi /www/cgi-bin/\n",
  "index.cgi": "#!/bin/sh\nprintf '\\r\\n'\nexec wget -qO- http://store/data/order\n",
  "compose.yaml": `
services:
  web:
    build: .
    restart: always
    labels: { swarmd.host: ${SITE} }
    deploy: { mode: global }
  store:
    build: .
    restart: always
    volumes: ["data:/www/data"]
    labels: { swarmd.backup.pause: 2m }
volumes: { data: {} }
`,
};

t.setTimeout(NO_TIMEOUT);

t.test("two servers with a stock kernel", async t => {
  const { lab, first, second, targets, program, run, loadImages } = await kernelRig(t, "kernel");
  const servers = [first, second];
  const swarmd = (...args: string[]): Promise<string> => run(program, ...args);
  const place = (name: string) => ({
    addr: clientAddr(PUBLIC_NETWORK),
    dir: join(lab.dir, name),
    command: (command: readonly string[]) => lab.laptopCommand(command),
  });
  const authority = await AcmeAuthority.start(place("acme"), first.addr);
  const s3 = await S3Server.start(place("s3"));
  const write = (order: string) =>
    swarmd("exec", "shop_store.1", "sh", "-c", `echo ${order} >/www/data/order && sync`);
  const untilServed = async (order: string, when: string): Promise<void> => {
    for (const { name, addr } of servers) {
      const via = ["--cacert", authority.issuingRoot, "--resolve", `${SITE}:443:${addr}`];
      const page = await until(`${name} serves the site ${when}`, () =>
        run("curl", "-sSf", "-m", "60", ...via, `https://${SITE}/`),
      );
      t.equal(page.trim(), order, `${name} serves the site ${when}`);
    }
  };

  const entry = `echo '${first.addr} ${SITE}' >>/etc/hosts`;
  await Promise.all(servers.map(server => server.sh(`${FIREWALL}; ${entry}`)));
  t.comment(await swarmd("up", "--yes", "--open-firewall", ...targets));
  t.match(await second.sh("ip link show type wireguard"), "swg0", "the kernel encrypts");
  const stranger = await lab.onLaptop(["curl", "-sv", "-m", "5", `${first.addr}:2377`]);
  t.notMatch(stranger.stderr, "Connected to", "the cluster's port is closed to others");

  await swarmd("edge", "on", ...authority.flags);
  await mkdir(join(lab.home, "shop"));
  for (const [name, text] of Object.entries(PROJECT)) {
    await writeFile(join(lab.home, "shop", name), text, { mode: 0o755 });
  }
  // The Engine of one server serves as the laptop's Docker.
  await loadImages(second);
  const inProject = ["env", "-C", "shop", `DOCKER_HOST=ssh://root@${second.addr}`];
  t.comment(await run(...inProject, program, "-H", `ssh://root@${first.addr}`, "compose", "up"));
  await write("first");
  await untilServed("first", "after compose up");
  t.match(await swarmd("exec", "shop_store.1", "cat", "/proc/1/attr/current"), "docker-default");
  const scores = "for pid in $(pidof haproxy); do cat /proc/$pid/oom_score_adj || :; done";
  t.match(await second.sh(scores), /^(-500\n)+$/, "the OOM killer spares the proxy");

  await swarmd("network", "rotate-keys");
  t.match(await second.sh("wg show swg1 transfer"), /\t[1-9]\d*\t[1-9]/, "the new keys are in use");
  await untilServed("first", "with new keys");

  const isOnSecond = (await second.sh("docker ps")).includes("shop_store");
  for (const { name } of isOnSecond ? servers : [second]) {
    await swarmd("volume", "move", "--yes", "shop_data", name);
  }
  await untilServed("first", "after a move");

  const files = ["--credentials-file", s3.credentialsFile, "--recovery-file", "shop.recovery"];
  await swarmd("bucket", "set", s3.address, ...files);
  await swarmd("volume", "backup", "shop_data");
  await write("mistake");
  await swarmd("volume", "restore", "--yes", "shop_data");
  await untilServed("first", "after a restore");

  const bootId = () => second.sh("cat /proc/sys/kernel/random/boot_id");
  const before = await bootId();
  t.comment(await swarmd("host", "reboot", second.name));
  t.not(await bootId(), before);
  await untilServed("first", "after a reboot");

  await write("second");
  await swarmd("node", "update", "--label-add", "last=write", first.name);
  await Promise.all(servers.map(server => server.cutPower()));
  await Promise.all(servers.map(server => server.powerOn()));
  await untilServed("second", "after a power cut");
  t.match(await swarmd("node", "inspect", first.name), '"last": "write"');
  await until("all links work", () => swarmd("network", "doctor"));
  t.comment(await until("no problem is left", () => swarmd("status")));
});
