import t from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { MS_PER_DAY, MS_PER_HOUR, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { bucketView, newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { backupAt } from "../../../../src/features/backups/core/choice.ts";
import { projectBackups } from "../../../../src/features/backups/core/project-backups.ts";
import { dueProjects, jointVolumes } from "../../../../src/features/backups/core/projects.ts";
import { expired } from "../../../../src/features/backups/core/retention.ts";
import { snapshotsIn, tagsOf } from "../../../../src/features/backups/core/snapshots.ts";
import { JointPart } from "../../../../src/features/backups/host/joint-part.ts";
import { JointBackup } from "../../../../src/features/backups/joint-backup.ts";
import type { ListedBackup } from "../../../../src/model/answers/bucket-views.ts";
import { HOLD_MS } from "../../../../src/model/node/backup-work.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { newDueTimesReader } from "../../../../src/orchestrator/due-times.ts";
import { never } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { elapse } from "../../../support/virtual-run.ts";

/** The backup of a whole project: its moment, its schedule, its list and its retention. */

interface Host {
  readonly prepareMs?: number;
  readonly pauseMs?: number;
  /** The leader does not reach it from then on. */
  readonly lostAtMs?: number;
}

/** Returns when each part has paused and resumed, and its tags. */
async function backUp(...hosts: readonly Host[]) {
  const clock = new VirtualClock();
  const parts = hosts.map(
    () => ({ kind: "backup", names: [], nodeId: "", blocker: null }) as const,
  );
  const joint = new JointBackup({ stack: "shop", release: 1, isRequested: true, parts }, clock);
  const startMs = clock.monoMs();
  const now = (): number => clock.monoMs() - startMs;
  const results = hosts.map(
    async ({ prepareMs = 0, pauseMs = 0, lostAtMs = Number.POSITIVE_INFINITY }) => {
      const part = new JointPart(clock);
      joint
        .conduct(
          (stage, cue) =>
            now() < lostAtMs
              ? part.answer(stage, cue, never)
              : sleep(clock, MS_PER_HOUR).then(() => Promise.reject(new Error("lost"))),
          () => ({ release: 1 }),
          never,
        )
        .catch(() => joint.leave());
      await sleep(clock, prepareMs);
      await part.ready(never);
      await sleep(clock, pauseMs);
      const pausedMs = now();
      await part.hold(30_000, never);
      return { pausedMs, resumedMs: now(), ...part.copied(1, true) };
    },
  );
  for (let i = 0; i < 1_200; i += 1) await elapse(clock, 250);
  return Promise.all(results);
}

t.test("no part resumes before all have paused, and none pauses for a slow copy", async t => {
  const parts = await backUp({}, { prepareMs: 60_000, pauseMs: 1_000 });
  t.match(parts, exactly([{ isTogether: true }, { isTogether: true }]));
  t.ok(Math.min(...parts.map(one => one.resumedMs)) >= Math.max(...parts.map(one => one.pausedMs)));
  t.ok(parts.every(({ pausedMs }) => pausedMs >= 60_000));
});

for (const [what, other] of [
  ["is too slow", { prepareMs: 200_000 }],
  ["pauses too late", { pauseMs: 10_000 }],
  ["is lost before its cue", { prepareMs: 5_000, lostAtMs: 2_000 }],
] as const) {
  t.test(`a host that ${what} holds no pause for long, and the backup is marked`, async t => {
    for (const part of await backUp({}, other)) {
      t.not(part.isTogether, true);
      t.ok(part.resumedMs - part.pausedMs <= HOLD_MS + 250);
    }
  });
}

t.test("a part without its leader becomes a backup of its own", async t => {
  const [part] = await backUp({ lostAtMs: 0 });
  t.strictSame(Object.keys(part ?? {}), ["pausedMs", "resumedMs"]);
});

for (const lostIn of ["ready", "paused"] as const) {
  t.test(`a part ends if its daemon restarts while it is ${lostIn}`, async t => {
    const clock = new VirtualClock();
    const item = { kind: "backup", names: [], nodeId: "", blocker: null } as const;
    const work = { stack: "shop", release: 1, isRequested: true, parts: [item, item] };
    const joint = new JointBackup(work, clock);
    const start = (): JointPart => {
      const part = new JointPart(clock);
      void sleep(clock, 500)
        .then(() => part.ready(never))
        .then(() => part.hold(30_000, never))
        .then(() => part.copied(1, true));
      return part;
    };
    const [other, first] = [start(), start()];
    let second: JointPart | undefined;
    const restarting = (stage: string): JointPart => {
      if (stage === lostIn) second ??= start();
      return second ?? first;
    };
    const areTogether: (boolean | string)[] = ["hangs", "hangs"];
    for (const [i, partIn] of [restarting, () => other].entries()) {
      void joint
        .conduct(
          (stage, cue) => partIn(stage).answer(stage, cue, never),
          () => ({ release: 1 }),
          never,
        )
        .then(({ isTogether }) => areTogether.splice(i, 1, isTogether));
    }
    for (let i = 0; i < 240; i += 1) await elapse(clock, 250);
    t.strictSame(areTogether, [false, lostIn === "paused"]);
  });
}

t.test("the rarest schedule takes the other volumes along", async t => {
  const sim = new ProjectCluster();
  const row = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
  await sim.up({
    db: { volume: "shop_db", labels: { "swarmd.backup": "10 * * * *" } },
    web: { volume: "shop_files", labels: { "swarmd.backup": "30 3 * * *" } },
  });
  sim.pass(10).store.put({ op: "create", table: "bucket", row });
  const midnightMs = Math.ceil(sim.clock.nowMs() / MS_PER_DAY) * MS_PER_DAY;
  const last = { atMs: midnightMs + 3.25 * MS_PER_HOUR, bytes: 1, pauseMs: 1, generation: 1 };
  for (const name of ["shop_db", "shop_files"])
    sim.store.put({ op: "create", table: "backups", row: { ...newBackup(name, 1), last } });
  const dueAfter = (minutes: number, busy = ""): readonly string[] => {
    const [nowMs, read] = [last.atMs + minutes * MS_PER_MINUTE, newDueTimesReader()];
    const { backups } = bucketView(sim.store.view, nowMs, read);
    const due = dueProjects(sim.store.view, jointVolumes(sim.store.view, backups), {
      nowMs,
      read,
      isInProgress: name => name === busy,
    });
    return due.flatMap(({ parts }) => parts.flatMap(({ names }) => names));
  };
  t.strictSame([dueAfter(1), dueAfter(15)], [[], ["shop_db", "shop_files"]]);
  t.strictSame(
    [dueAfter(15, "shop_db"), dueAfter(20, "shop_db")],
    [[], ["shop_files"]],
    "it waits for a while",
  );
  const later = { ...last, atMs: last.atMs + 15 * MS_PER_MINUTE };
  sim.store.put({ op: "patch", table: "backups", id: "shop_files", fields: { last: later } });
  t.strictSame(dueAfter(55), ["shop_db"]);
});

function snapshot(atMs: number, more: Partial<ListedBackup> = {}): ListedBackup {
  return {
    id: String(atMs),
    atMs,
    bytes: 1,
    generation: 0,
    isLive: false,
    isForeign: false,
    ...more,
  };
}

const at = (hours: number, ms = 0, isTogether = true): ListedBackup =>
  snapshot(hours * MS_PER_HOUR + ms, { moment: hours * MS_PER_HOUR, release: 4, isTogether });

t.test("a project's backups are put together, also from those of 0.4", async t => {
  const backups = projectBackups(
    new Map([
      ["db", [at(4), at(3, 0, false), at(2), snapshot(MS_PER_HOUR)]],
      ["files", [at(3, 9_000, false), at(2, 40), snapshot(MS_PER_HOUR + 5_000)]],
    ]),
  );
  t.strictSame(
    backups.map(({ release, isOneMoment, lacks, volumes }) => [
      release,
      isOneMoment,
      lacks,
      volumes.length,
    ]),
    [
      [4, false, ["files"], 1],
      [4, false, [], 2],
      [4, true, [], 2],
      [0, false, [], 2],
    ],
  );
  const timesAt = (atMs: number | null) =>
    backupAt(backups, atMs)?.volumes.map(one => one.atMs / MS_PER_HOUR);
  t.strictSame(timesAt(null), [3, 3.0025], "the newest lacks a volume");
  t.strictSame(timesAt(4 * MS_PER_HOUR + 999), [4, 3.0025], "unless it is named");
  t.equal(timesAt(1), undefined);
  const { id, isForeign, ...facts } = at(2);
  t.match(snapshotsIn([{ id, tags: tagsOf(facts) }]), exactly([facts]));
});

t.test("retention keeps a release's backup, and the last one moment of a day", async t => {
  const complete = [at(99), at(98), at(60), at(23, 0, false), at(22), at(21), at(20)];
  const keep = { hours: 1, days: 7, weeks: 0 };
  const [old = []] = expired([{ complete, unconfirmed: [], keep, pinned: [20 * MS_PER_HOUR] }]);
  t.strictSame(
    old.map(({ atMs }) => atMs / MS_PER_HOUR),
    [21],
  );
});

t.test("the part of a node of release 0.4 belongs to the backup of the others", async t => {
  const hours = [2, 1].map(hour => hour * MS_PER_HOUR);
  const backups = projectBackups(
    new Map([
      ["db", hours.map(atMs => ({ ...snapshot(atMs), moment: atMs, isTogether: true }))],
      ["files", hours.map(atMs => snapshot(atMs + 4_000))],
    ]),
  );
  t.strictSame(
    backups.map(({ atMs, lacks, isOneMoment }) => [atMs, lacks, isOneMoment]),
    hours.map(atMs => [atMs, [], false]),
  );
});

t.test("of backups within minutes, each gets its own part from a node of release 0.4", async t => {
  const backups = projectBackups(
    new Map([
      ["db", [snapshot(90_000, { moment: 90_000 }), snapshot(30_000)]],
      ["files", [snapshot(91_000), snapshot(31_000)]],
    ]),
  );
  t.strictSame(
    backups.map(({ volumes }) => volumes.map(({ atMs }) => atMs)),
    [
      [90_000, 91_000],
      [30_000, 31_000],
    ],
  );
});
