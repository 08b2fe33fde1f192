import fc from "fast-check";
import t from "tap";
import {
  readRecoveryFile,
  readVariables,
  recoveryText,
} from "../../../cli/bucket/recovery-file.ts";
import { dateText, parseAt } from "../../../cli/bucket/times.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../../src/base/units.ts";
import { checkAccess } from "../../../src/bucket/core/address.ts";
import { DEFAULT_POLICY } from "../../../src/bucket/core/policy.ts";
import { expired, snapshotAt, snapshotsIn, tagsOf } from "../../../src/bucket/core/snapshots.ts";
import type { Snapshot } from "../../../src/model/node/backup-work.ts";
import { repositoryOf } from "../../../src/recovery/repositories.ts";

const START_MS = Date.UTC(2026, 0, 5);

function at(hour: number, fields: Partial<Snapshot> = {}): Snapshot {
  const atMs = START_MS + hour * MS_PER_HOUR;
  return { id: `h${hour}`, atMs, bytes: 1_000, generation: 1, isLive: false, ...fields };
}

const listed = (all: readonly Snapshot[]) =>
  snapshotsIn(all.map(one => ({ id: one.id, tags: tagsOf(one) })));

/** What is left after hourly backups, with a clean-up each day. */
function after(
  hours: number,
  fieldsAt: (hour: number) => Partial<Snapshot> = () => ({}),
): string[] {
  let all: readonly Snapshot[] = [];
  for (let hour = 0; hour < hours; hour += 1) {
    all = [at(hour, fieldsAt(hour)), ...all];
    const old = hour % 24 === 23 ? expired(all, DEFAULT_POLICY.keep) : [];
    all = all.filter(one => !old.includes(one));
  }
  return all.map(({ id }) => id);
}

t.test("a day of all backups, 14 days and 8 weeks are kept", async t => {
  const kept = after(24 * 7 * 20);
  // The day has both its ends, and covers two of the days. The days cover two of the weeks.
  t.equal(kept.length, 25 + 12 + 6);
  t.equal(kept.at(-1), `h${24 * 7 * 13 - 1}`);
});

t.test("an empty volume never pushes the last good backup out", async t => {
  const year = 24 * 365;
  t.ok(after(year, hour => (hour > 5 ? { bytes: 4 } : {})).includes("h5"), "it has shrunk");
  t.ok(
    after(year, hour => (hour > 5 ? { generation: 2 } : {})).includes("h5"),
    "it was started anew",
  );
  t.ok(after(year, hour => ({ bytes: hour % 2 })).length < 60, "a spool directory fills no bucket");
});

t.test("the newest backup never expires", async () => {
  const keep = fc.record({
    hours: fc.integer({ min: 1, max: 9 }),
    days: fc.nat(2),
    weeks: fc.nat(2),
  });
  const one = fc.record({ hour: fc.nat(2_000), bytes: fc.nat(9), generation: fc.nat(2) });
  fc.assert(
    fc.property(keep, fc.array(one, { minLength: 1 }), (retention, rows) => {
      const all = listed(rows.map(({ hour, ...fields }) => at(hour, fields)));
      return expired(all, retention).every(old => old !== all[0]);
    }),
  );
});

t.test("the highest generation wins, and foreign snapshots are left alone", async t => {
  const all = listed([at(1), at(2, { generation: 2 }), at(3)]);
  t.equal(snapshotAt(all, null)?.id, "h2", "the lost host has uploaded h3 after the restore");
  t.equal(snapshotAt(all, at(1).atMs)?.id, "h1");
  t.equal(snapshotAt(all, at(0).atMs), undefined);
  t.same(snapshotsIn([{ id: "by hand", tags: ["at=1"] }]), []);
});

const KEYS = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "a/b+c=$d" };
const ACCESS = {
  address: "s3:https://s3.example.com/b",
  credentials: KEYS,
  password: "p".repeat(43),
};

t.test("restic gets only addresses and variables that swarmd knows", async t => {
  checkAccess(ACCESS);
  for (const address of ["/mnt/backup", "sftp:u1@box.example:backups", "sftp://u@box:23//home/x"]) {
    t.doesNotThrow(() => checkAccess({ ...ACCESS, address, credentials: {} }), address);
  }
  for (const address of [
    "",
    "backups",
    "s3:https://id:key@host/b",
    "s3:host",
    "rclone:x:y",
    "sftp:-oX:y",
    "sftp:u@box:22:/srv/backups",
    "sftp:u@box:22/srv/backups",
    "/a'b",
  ]) {
    t.throws(() => checkAccess({ ...ACCESS, address }), /invalid bucket address/, address);
  }
  t.throws(() => checkAccess({ ...ACCESS, credentials: {} }), /S3 needs credentials/);
  t.throws(
    () => checkAccess({ ...ACCESS, credentials: { ...KEYS, LD_PRELOAD: "x" } }),
    /may only have/,
  );
  t.throws(() => checkAccess({ ...ACCESS, password: "short" }), /invalid password/);
});

t.test("the recovery file", async t => {
  const dir = t.testdir({
    recovery: recoveryText(ACCESS),
    env: '# keys\r\nA="x"\r\nexport B=y \n',
    bad: "secret\n",
  });
  t.same(readRecoveryFile(`${dir}/recovery`), ACCESS);
  t.same(readVariables(`${dir}/env`), { A: "x", B: "y" });
  t.throws(() => readRecoveryFile(`${dir}/env`), /not a recovery file/);
  t.throws(() => readVariables(`${dir}/bad`), /line 1 is not NAME=VALUE$/);
  t.not(repositoryOf(ACCESS, "a").password, repositoryOf(ACCESS, "b").password);
});

t.test("--at", async t => {
  const nowMs = new Date(2026, 2, 10, 15, 0, 30).getTime();
  const read = (text: string): string => dateText(parseAt(text, nowMs));
  t.equal(read("14:00"), "2026-03-10 14:00:59");
  t.equal(read("15:00"), "2026-03-10 15:00:59");
  t.equal(read("16:00"), "2026-03-09 16:00:59");
  t.equal(read("2026-03-01"), "2026-03-01 23:59:59");
  t.equal(read("2026-03-01 9:05:07"), "2026-03-01 09:05:07");
  t.equal(parseAt("24h", nowMs), nowMs - MS_PER_DAY);
  for (const text of ["", "noon", "25:00", "2026-13-01"])
    t.throws(() => read(text), /invalid time/, text);
});
