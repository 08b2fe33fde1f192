import { deepStrictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import t, { type Test } from "tap";
import type { Clock } from "../../src/base/clock.ts";
import { MS_PER_HOUR } from "../../src/base/units.ts";
import {
  receiveRound,
  SentJournals,
  sendRound,
} from "../../src/features/volumes/host/move-rounds.ts";
import { PausedCopy } from "../../src/features/volumes/host/paused-copy.ts";
import { prepareNextRound } from "../../src/features/volumes/host/rsync.ts";
import { realClock } from "../../src/system/real.ts";
import { loopbackPair } from "../../src/system/sockets/loopback-pair.ts";
import { NO_TIMEOUT } from "./eventually.ts";
import { describeTree, STILL, type Step, steps, Tree } from "./file-steps.ts";
import { assertProperty, type ValueOf } from "./properties.ts";

/**
 * A last round that reads only the changes must give what a full copy gives, on real file systems.
 * `test/integration/journal.test.ts` runs these tests in namespaces of their own.
 */

t.setTimeout(NO_TIMEOUT);
const { signal } = new AbortController();
/** The kernel takes the times of files from a clock that moves in ticks. */
const TICK_MS = 11;

const sh = (script: string, dir: string): string =>
  execFileSync("sh", ["-ec", script, "sh", dir], { encoding: "latin1" });

function unavailable(type: string): string | false {
  const hasTool = sh('command -v "mkfs.$1" || :', type) !== "";
  const isKnown = readFileSync("/proc/filesystems", "utf8").includes(type);
  const isPossible = hasTool && isKnown && existsSync("/dev/loop-control");
  return isPossible ? false : `needs ${type}`;
}

/** A file system of its own keeps the flushes short. */
function world(t: Test, type: string, stillFiles = 1) {
  const root = mkdtempSync(join(tmpdir(), "swarmd-journal-"));
  const open = new AsyncDisposableStack();
  open.defer(() => void sh('umount -l "$1" || :; rm -rf "$1" "$1.img"', root));
  t.teardown(() => open.disposeAsync());
  sh(
    `truncate -s 2G "$1.img"; mkfs.${type} -q "$1.img" >/dev/null; mount -o loop "$1.img" "$1"; cd "$1"
    mkdir -p from/_data/${STILL} to/_data outside; cd from/_data/${STILL}; seq ${stillFiles} | xargs touch`,
    root,
  );
  const [from, to] = [join(root, "from/_data"), join(root, "to/_data")];
  const canary = join(to, STILL, "canary");
  return {
    root,
    open,
    copy: { from, to, runDir: join(root, "run") },
    /** Runs a last round, and returns whether it has left the unchanged part of the copy alone. */
    isShort: async (lastRound: () => Promise<void>): Promise<boolean> => {
      writeFileSync(canary, "");
      await lastRound();
      return existsSync(canary);
    },
    isEqual: () => deepStrictEqual(describeTree(to), describeTree(from)),
  };
}

type World = ReturnType<typeof world>;

/** Runs the live round of a copy, and returns its last round. */
type Way = (world: World, clock: Clock) => Promise<() => Promise<void>>;

const paused =
  (isClone: boolean): Way =>
  async ({ copy, open }, clock) => {
    await prepareNextRound(copy.to, Date.now() + MS_PER_HOUR, signal);
    const rest = open.use(await PausedCopy.start({ ...copy, isClone }, clock, signal));
    return () => PausedCopy.finish([rest], signal);
  };

function moveRound({ copy }: World, journals: SentJournals | null, flushedAtMs: number | null) {
  return loopbackPair(signal).then(async ({ near, far }) => {
    const round = { isLive: flushedAtMs !== null, journals };
    const job = { flushedAtMs, usesJournal: journals !== null };
    await Promise.all([
      sendRound({ dir: copy.from, stream: far, signal }, round, copy.runDir),
      receiveRound({ dir: copy.to, stream: near, signal }, job).finally(() => near.destroy()),
    ]);
  });
}

const moved: Way = async (world, clock) => {
  const journals = world.open.use(new SentJournals(clock));
  await moveRound(world, journals, clock.nowMs());
  return () => moveRound(world, journals, null);
};

/**
 * The steps around one copy. The code reads the clock before its journal begins, before its list, and
 * between its flush and the live copy. Each time, the next steps of `early` happen.
 */
const history = fc.record({
  early: fc.tuple(steps, steps, steps),
  late: steps,
  isClockSetBack: fc.boolean(),
});

async function play(world: World, way: Way, histories: readonly ValueOf<typeof history>[]) {
  sh('rm -rf "$1/to"; mkdir -p "$1/to/_data"', world.root);
  using tree = new Tree(world.copy.from, join(world.root, "outside"));
  const apply = (some: readonly Step[] = []): void => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TICK_MS);
    for (const step of some) tree.apply(step);
  };
  for (const { early, late, isClockSetBack } of histories) {
    const left = [...early];
    const nowMs = (): number => {
      apply(left.shift());
      // Files then get times from long before any moment that the code has read.
      return Date.now() + (isClockSetBack ? MS_PER_HOUR : 0);
    };
    const lastRound = await way(world, { ...realClock, nowMs });
    apply(late);
    deepStrictEqual([await world.isShort(lastRound), left], [true, []]);
    world.isEqual();
  }
}

const only = (action: Step["action"], first = 0, second = 0): Step[] => [
  { action, first, second, name: "a" },
];
const around = (early: Step[], ...late: Step[][]): ValueOf<typeof history> => ({
  early: [early, [], []],
  late: late.flat(),
  isClockSetBack: true,
});

/** Histories that chance seldom finds. Entries are counted in the order of their paths. */
const EXAMPLES: [ValueOf<typeof history>[]][] = [
  // A write to files that are only mapped or only open, and to one that is then closed.
  [[around(only("writeMapped"), only("writeMapped"), only("close"), only("unmap", 1))]],
  [[around(only("writeMapped"), only("writeMapped"), only("close"), only("unmap"))]],
  // Only the top directory changes.
  [[around([], only("chown"))]],
  // Two hard links become separate files.
  [[around([], only("replace", 3))]],
  // A hard link comes in with a directory, by way of a new one.
  [[around(only("link", 1, 5), only("mkdir", 0, 3), only("renameDirectory", 4, 4))]],
  // A swap is undone after the copy.
  [[around([], only("swapDirectories", 1, 3)), around(only("swapDirectories", 1, 3))]],
];

for (const [what, type, way, stillFiles, generated] of [
  ["a shadow copy on ext4", "ext4", paused(false), 1, 20],
  ["a move from ext4", "ext4", moved, 1, 6],
  ["a clone on XFS", "xfs", paused(true), 1_000, 5],
  ["a shadow copy on btrfs", "btrfs", paused(false), 1, 5],
] as const) {
  t.test(`${what} equals its source`, { skip: unavailable(type) }, async t => {
    const own = world(t, type, stillFiles);
    const histories = fc.array(history, { minLength: 1, maxLength: 2 });
    const property = fc.asyncProperty(histories, some => play(own, way, some));
    const numRuns = EXAMPLES.length + generated;
    await t.resolves(assertProperty(property, { numRuns, examples: EXAMPLES }));
  });
}

for (const [what, script] of [
  ["many files", "seq 2001 | xargs touch"],
  ["a large file", "head -c 70M /dev/zero >1"],
] as const) {
  t.test(
    `a new directory with ${what} is not copied again in the pause`,
    { skip: unavailable("ext4") },
    async t => {
      const own = world(t, "ext4");
      // The third reading of the clock follows the list.
      const scripts = [":", ":", `mkdir "$1/new"; cd "$1/new"; ${script}`];
      const nowMs = (): number => {
        sh(scripts.shift() ?? ":", own.copy.from);
        return Date.now();
      };
      const lastRound = await paused(false)(own, { ...realClock, nowMs });
      const copiedAt = () => statSync(join(own.copy.to, "new/1"), { bigint: true }).birthtimeNs;
      const before = copiedAt();
      t.ok(await own.isShort(lastRound));
      t.equal(copiedAt(), before);
      t.doesNotThrow(own.isEqual);
    },
  );
}

const DOUBTS = [
  [
    "another file system is mounted in it",
    'mkdir "$1/m"; mount -t tmpfs m "$1/m"; echo 1 >"$1/m/a"',
  ],
  ["it has the upper layer of an overlay", 'mkdir -p "$1/w/work"; chmod 0 "$1/w/work"'],
  [
    "it is another directory",
    'cp -a "$1" "$1.new"; echo 1 >"$1.new/a"; mv "$1" "$1.old"; mv "$1.new" "$1"',
  ],
] as const;

for (const [why, script] of DOUBTS) {
  t.test(`all of a volume is compared if ${why}`, { skip: unavailable("ext4") }, async t => {
    const own = world(t, "ext4");
    const lastRound = await paused(false)(own, realClock);
    sh(script, own.copy.from);
    t.notOk(await own.isShort(lastRound));
    t.doesNotThrow(own.isEqual);
  });
}

t.test(
  "a file that the live round could not copy fails the last one",
  { skip: unavailable("ext4") },
  async t => {
    const own = world(t, "ext4");
    sh('cd "$1"; echo new >from/_data/a; touch -d @1 to/_data/a; chattr +i to/_data/a', own.root);
    await t.rejects((await paused(false)(own, realClock))(), /Operation not permitted/);
  },
);

t.test(
  "a move compares all files if its journal is gone",
  { skip: unavailable("ext4") },
  async t => {
    const own = world(t, "ext4");
    for (const restarted of [new SentJournals(realClock), null]) {
      await using journals = new SentJournals(realClock);
      sh('cd "$1"; rm -f a b; echo 1 >a; ln a b', own.copy.from);
      await moveRound(own, journals, Date.now());
      sh('cd "$1"; rm b; echo 2 >b', own.copy.from);
      t.notOk(await own.isShort(() => moveRound(own, restarted, null)));
      t.doesNotThrow(own.isEqual);
    }
  },
);
