import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { MS_PER_DAY, MS_PER_MINUTE } from "../../src/base/units.ts";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { Calendar, calendarUnavailable } from "../lab/calendar.ts";
import { must } from "../lab/run.ts";
import { AgingAuthority, AgingShop, PATIENT, VOLUMES } from "../support/aging-shop.ts";
import { buildSwarmd } from "../support/build.ts";
import { census, disturbances, serviceOf, startLab, until } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { installOnLaptop, serversUnavailable } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** A cluster lives for 800 days. Then a backup that is a year old is restored on a new server. */

const DAYS = 800;
/** After two steps, everything that lasts 90 days is due for its renewal, and has not expired. */
const STEP_DAYS = 42;
/** Two days and four weeks, the last one, and one that waits for the daily clean-up. */
const BACKUPS_MAX = 8;

const skip = serversUnavailable() ?? calendarUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("800 days", { skip }, async t => {
  const dir = testFolder("calendar-files");
  // The calendar ends yesterday, so that its jump never takes the daemons ahead of their Engines.
  const calendar = await Calendar.create(dir, await buildSwarmd(), DAYS + 1);
  // The lab would prefer that program to the one with the shifted clock.
  delete process.env["SWARMD_BIN"];
  const lab = await startLab(t, "calendar", {
    managers: 3,
    workers: 1,
    network: PUBLIC_NETWORK,
    swarmdBin: calendar.swarmdBin,
    // A busy machine must not cause elections of its own, which would interrupt backups.
    daemonArgs: [`--api-addr=0.0.0.0:${PEOPLE_PORT}`, "--raft-tick-ms=300"],
  });
  const authority = new AgingAuthority(join(dir, "authority"), calendar);
  await authority.makeServerKey();
  await authority.start(command => lab.clientCommand(command));
  const shop = new AgingShop(lab, calendar, authority);
  await shop.found();
  const [m1, m3] = [lab.host("m1"), lab.host("m3")];
  const firstMs = calendar.nowMs;
  const today = (): number => Math.round((calendar.nowMs - firstMs) / MS_PER_DAY);
  const written = new Set<number>();
  const catchUp = async (): Promise<void> => {
    await shop.untilCaughtUp(t, firstMs + (today() - 0.5) * MS_PER_DAY);
    const counts = await Promise.all(VOLUMES.map(async one => (await shop.backupsOf(one)).length));
    t.ok(Math.max(...counts) <= BACKUPS_MAX, `day ${today()}: ${counts.join(" and ")} backups`);
    await shop.write(String(today()));
    written.add(today());
  };
  const liveUntil = async (day: number): Promise<void> => {
    const services = (await census(lab.hosts().filter(host => host.isPoweredOn()))).filter(
      ({ name }) => !name.startsWith("shop_nightly"),
    );
    while (today() < day) {
      await shop.removeLocks();
      await calendar.pass(STEP_DAYS);
      await catchUp();
    }
    t.strictSame(
      await disturbances(lab, services),
      [],
      `no container has stopped until day ${day}`,
    );
  };

  await liveUntil(168);

  t.comment("the clock jumps ahead during an update");
  const release = shop.deploy(2);
  const state = async () => (await serviceOf(m1, "shop_web")).UpdateStatus?.State;
  await until("the update", async () => (await state()) === "updating");
  // Twice the deadline of an update.
  await calendar.setAhead(20 * MS_PER_MINUTE);
  await release;
  t.equal(await state(), "completed");

  t.comment("a manager is off for 126 days");
  await m3.poweroff();
  await liveUntil(294);
  await m3.poweron();
  await catchUp();
  await liveUntil(420);

  const archive = join(dir, "bucket.tar");
  await m1.swarmd(["bucket", "backup"], PATIENT);
  await must("bucket", ["tar", "-cf", archive, "-C", shop.bucket, "."]);
  const recovery = await readFile(shop.recoveryFile, "utf8");
  const saved = [...written].map(day => `${day}\n`).join("");

  t.comment("the whole cluster is off for 128 days");
  for (const host of lab.hosts()) await host.exec(["sync", "--file-system", host.paths.data]);
  await Promise.all(lab.hosts().map(host => host.poweroff()));
  await shop.removeLocks();
  await calendar.pass(128);
  await Promise.all(lab.hosts().map(host => host.poweron()));
  await catchUp();
  await liveUntil(DAYS);
  t.equal(shop.renewals, 9, "the user's key was renewed each time");
  for (const volume of VOLUMES) {
    const days = await m1.swarmd(["exec", `${volume}.1`, "cat", "/data/days"]);
    t.strictSame(days.trim().split("\n").map(Number), [...written], `${volume} has all its data`);
  }
  await m1.swarmd(["bucket", "check"], PATIENT);
  await lab.down();

  t.comment("a new server with the true time gets the bucket of day 420");
  const servers = await BareHosts.create(testFolder("calendar-new"), DIGITALOCEAN);
  t.teardown(() => servers.down());
  const [server, program] = await Promise.all([servers.boot(), installOnLaptop(servers)]);
  await authority.start(command => servers.laptopCommand(command));
  const upload = (file: string, script: string): Promise<string> =>
    must("server", ["sh", "-c", 'cat "$0" | "$@"', file, ...server.command(["sh", "-ec", script])]);
  await upload(archive, "mkdir /srv/backups; tar -x -C /srv/backups");
  // For a kernel without WireGuard.
  await upload(
    "/usr/bin/wireguard-go",
    "cd /usr/local/bin; cat >wireguard-go; chmod +x wireguard-go",
  );
  await writeFile(
    join(servers.home, "shop.txt"),
    asEdited(recovery.replace(shop.bucket, "/srv/backups")),
  );
  const swarmd = (...args: string[]): Promise<string> =>
    must("laptop", servers.laptopCommand(["env", "HOME=/root", program, ...args]), {
      timeoutMs: 900_000,
    });
  await swarmd("up", "--yes", "--restore", "shop.txt", `root@${server.addr}`);
  for (const volume of VOLUMES) {
    const read = (): Promise<string> => swarmd("exec", `${volume}.1`, "cat", "/data/days");
    t.equal(await eventually(read, { what: `${volume} runs`, ...PATIENT }), saved, volume);
  }
  const isServed = async () => (await servers.onLaptop(authority.visit(server.addr))).code === 0;
  await eventually(isServed, { what: "the site has a new certificate", ...PATIENT });
  await swarmd("bucket", "resume");
  await swarmd("bucket", "backup");
});

/** As an editor of Windows saves a note from a password manager. */
function asEdited(text: string): Buffer {
  const note = `Shop backups\n\n${text.replace(/'(.*)'/g, "‘$1’").trimEnd()}`;
  return Buffer.from(`\uFEFF${note.replaceAll("\n", "\r\n")}`, "utf16le");
}
