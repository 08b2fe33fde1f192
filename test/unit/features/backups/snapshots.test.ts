import * as fc from "fast-check";
import t from "tap";
import {
  readRecoveryFile,
  readVariables,
  recoveryText,
} from "../../../../cli/bucket/recovery-file.ts";
import { dateText, parseAt } from "../../../../cli/format/backup-times.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../../../src/base/units.ts";
import {
  checkAccess,
  s3PlaceOf,
  sftpPlaceOf,
} from "../../../../src/features/backups/core/address.ts";
import { preferred } from "../../../../src/features/backups/core/choice.ts";
import { DEFAULT_POLICY } from "../../../../src/features/backups/core/policy.ts";
import {
  isForeign,
  receiptName,
  receiptsIn,
} from "../../../../src/features/backups/core/receipts.ts";
import { expired } from "../../../../src/features/backups/core/retention.ts";
import { endpointOf, pageOf, regionIn } from "../../../../src/features/backups/core/s3.ts";
import {
  completeIn,
  isPartial,
  snapshotsIn,
  tagsOf,
} from "../../../../src/features/backups/core/snapshots.ts";
import type { Snapshot } from "../../../../src/model/node/backup-work.ts";
import { resticRepository } from "../../../../src/recovery/repositories.ts";
import { assertProperty } from "../../../support/properties.ts";

const START_MS = Date.UTC(2026, 0, 5);

function at(hour: number, fields: Partial<Snapshot> = {}): Snapshot {
  const atMs = START_MS + hour * MS_PER_HOUR;
  return { id: `h${hour}`, atMs, bytes: 1_000, generation: 1, isLive: false, ...fields };
}

const NOW_MS = at(1_000).atMs;

/** The ids of the backups that count. `confirmed` is in the order in which the receipts were written. */
function listed(all: readonly Snapshot[], confirmed: readonly Snapshot[] = []): string[] {
  const names = confirmed.map(({ atMs, writer = 0 }, i) =>
    receiptName({ order: i + 1, writer, atMs }),
  );
  const snapshots = snapshotsIn(all.map(one => ({ id: one.id, tags: tagsOf(one) })));
  return completeIn(snapshots, receiptsIn([...names, "stray"]), NOW_MS).map(({ id }) => id);
}

function expiredOf(complete: readonly Snapshot[], keep = DEFAULT_POLICY.keep): readonly Snapshot[] {
  return expired([{ complete, unconfirmed: [], keep }]).flat();
}

/** What is left after hourly backups, with a clean-up each day. */
function after(
  hours: number,
  fieldsAt: (hour: number) => Partial<Snapshot> = () => ({}),
): string[] {
  let all: readonly Snapshot[] = [];
  for (let hour = 0; hour < hours; hour += 1) {
    all = [at(hour, fieldsAt(hour)), ...all];
    const old = hour % 24 === 23 ? expiredOf(all) : [];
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

t.test("the last backup before a down stays for a week", async t => {
  const history = { release: 1, code: "", jobs: [], others: [], gaps: [] };
  const fieldsAt = (hour: number): Partial<Snapshot> => ({
    record: { volumes: [], oldDumps: [], history: { ...history, beganAtMs: hour > 5 ? 2 : 1 } },
  });
  t.strictSame(
    [7, 9].map(days => after(24 * days, fieldsAt).includes("h5")),
    [true, false],
  );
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
  await assertProperty(
    fc.property(keep, fc.array(one, { minLength: 1 }), (retention, rows) => {
      const all = rows.map(({ hour, ...fields }) => at(hour, fields));
      return expiredOf(all, retention).every(old => old !== all[0]);
    }),
  );
});

t.test("a wrong clock expires none of the backups before it", async () => {
  const history = after(24 * 30).map(id => at(Number(id.slice(1))));
  const episode = fc.record({
    shift: fc.oneof(fc.integer({ min: 2, max: 20_000 }), fc.integer({ min: -20_000, max: -2 })),
    wrong: fc.integer({ min: 1, max: 12 }),
    right: fc.nat(10),
  });
  await assertProperty(
    fc.property(episode, ({ shift, wrong, right }) => {
      const lostWith = (hours: number): readonly Snapshot[] => {
        const later = Array.from({ length: wrong + right }, (_, i) =>
          at(24 * 30 + i + (i < wrong ? hours : 0)),
        );
        return expiredOf([...later.reverse(), ...history]);
      };
      const due = lostWith(0);
      // With right times, the day that has just begun takes the place of the oldest one.
      const isDue = (one: Snapshot): boolean => due.includes(one);
      return lostWith(shift).every(isDue);
    }),
  );
});

t.test("volumes that are copied together keep the same moments", async t => {
  const keep = { hours: 1, days: 0, weeks: 0 };
  const hours = [40, 39, 38, 10, 5];
  const data = hours.map(hour => at(hour, { bytes: hour > 10 ? 1 : 1_000 }));
  const volumes = [data, hours.map(hour => at(hour))].map(complete => ({
    complete,
    unconfirmed: [],
    keep,
  }));
  t.strictSame(
    expired(volumes).map(old => old.map(({ id }) => id)),
    [
      ["h38", "h5"],
      ["h38", "h5"],
    ],
  );
});

t.test("a snapshot without its receipt stays as long as a backup could", async t => {
  const { keep } = DEFAULT_POLICY;
  const unconfirmed = [at(24 * 100), at(24 * 50), at(0)];
  t.strictSame(expired([{ complete: [], unconfirmed, keep }]), [[]]);
  t.strictSame(expired([{ complete: [at(24 * 101)], unconfirmed, keep }]), [[at(0)]]);
});

t.test("only confirmed backups count, in the order of their receipts", async t => {
  const [first, ahead, failed, last] = [at(1), at(900), at(3), at(2)].map(one => ({
    ...one,
    writer: 7,
  }));
  if (!first || !ahead || !failed || !last) throw new Error("four were made");
  t.strictSame(listed([first, ahead, failed, last], [first, ahead, last]), ["h2", "h900", "h1"]);
  t.strictSame(listed([{ ...first, writer: 8 }], [first]), [], "the receipt is of another cluster");
  t.strictSame(snapshotsIn([{ id: "by hand", tags: ["at=1"] }]), []);
});

t.test("backups of 0.3 count without a receipt", async t => {
  const old = [at(1), at(2, { generation: 2 }), at(3)];
  t.strictSame(listed(old), ["h2", "h3", "h1"], "the lost host has uploaded h3 after the restore");
  t.strictSame(listed([at(1), at(2_000), at(2)]), ["h2", "h1", "h2000"], "a clock was wrong");
  const confirmed = at(5, { writer: 7 });
  t.strictSame(listed([at(4, { generation: 9 }), confirmed], [confirmed]), ["h5", "h4"]);
  t.strictSame(
    listed([confirmed, at(6)], [confirmed]),
    ["h6", "h5"],
    "a leader of 0.3 has made the last one",
  );
  const forty = at(1, { bytes: 40 * 2 ** 20 });
  t.ok(isPartial(forty, { bytes: 9 * 2 ** 20, files: 10 }));
  t.notOk(isPartial(forty, { bytes: 10_000, files: 10_000 }), "small files take whole blocks");
});

t.test("--at reaches every backup, and that of another cluster only by its exact time", async t => {
  const all = [4, 2, 3, 1].map(hour => ({ ...at(hour), isForeign: hour === 4 }));
  const chosen = (atMs: number | null) => preferred(all, atMs)[0]?.id;
  t.strictSame([null, ...[0, 1, 2, 3, 4, 5].map(hour => at(hour).atMs)].map(chosen), [
    "h2",
    undefined,
    "h1",
    "h2",
    "h3",
    "h4",
    "h3",
  ]);
  const receipt = { order: 3, writer: 1, atMs: 5 };
  t.notOk(isForeign(receipt, 7, 2), "the original wrote it before the restore");
  t.ok(isForeign({ ...receipt, writer: 9 }, 7, 2));
  t.ok(isForeign(receipt, 1, 2), "a copy of this cluster's disks wrote it");
  t.strictSame([isForeign(receipt, 1, 3), isForeign(receipt, 1, 0)], [false, false]);
});

t.test("addresses are read as restic reads them", async t => {
  t.strictSame(s3PlaceOf("s3:http://10.0.0.1:9000/b/x/y"), {
    isSecure: false,
    host: "10.0.0.1:9000",
    bucket: "b",
    prefix: "x/y/",
  });
  const amazon = s3PlaceOf("s3:s3.amazonaws.com/b");
  t.strictSame(endpointOf(amazon, "eu-west-3"), {
    host: "s3.eu-west-3.amazonaws.com",
    root: "/b/",
  });
  t.strictSame(
    [amazon.isSecure, regionIn(amazon.host), regionIn("s3.eu-central-1.amazonaws.com")],
    [true, null, "eu-central-1"],
  );
  t.strictSame(
    ["sftp:u@box:x", "sftp://u@box:23/x", "sftp://u@[::1]:22//x", "sftp://box//x"].map(sftpPlaceOf),
    [
      { login: "u@box", port: "", path: "x" },
      { login: "u@box", port: "23", path: "x" },
      { login: "u@[::1]", port: "22", path: "/x" },
      { login: "box", port: "", path: "/x" },
    ],
  );
});

t.test("only a whole list of the right directory is a listing", async t => {
  const list = (inner: string): string =>
    `<ListBucketResult xmlns="x"><Prefix>a/</Prefix>${inner}</ListBucketResult>`;
  const entries =
    "<Contents><Key>a/config</Key></Contents><CommonPrefixes><Prefix>a/keys/</Prefix></CommonPrefixes>";
  t.strictSame(pageOf(list(entries), "a/"), { names: ["config", "keys"], next: null });
  const more = "<IsTruncated>true</IsTruncated>";
  t.strictSame(
    pageOf(list(`${more}<NextContinuationToken>x&amp;&#x3d;</NextContinuationToken>`), "a/"),
    {
      names: [],
      next: "x&=",
    },
  );
  for (const text of [
    "",
    "<html></html>",
    list(entries).slice(0, -5),
    list(more),
    list("<Key>b/c</Key>"),
  ]) {
    t.equal(pageOf(text, "a/"), null, text);
  }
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
  t.strictSame(readRecoveryFile(`${dir}/recovery`), ACCESS);
  t.strictSame(readVariables(`${dir}/env`), { A: "x", B: "y" });
  t.throws(() => readRecoveryFile(`${dir}/env`), /not a recovery file/);
  t.throws(() => readVariables(`${dir}/bad`), /line 1 is not NAME=VALUE$/);
  t.not(resticRepository(ACCESS, "a").password, resticRepository(ACCESS, "b").password);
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
  t.equal(parseAt("0s", nowMs), 0, "the newest, also if the user's clock is behind");
  for (const text of ["", "noon", "25:00", "2026-13-01"])
    t.throws(() => read(text), /invalid time/, text);
});
