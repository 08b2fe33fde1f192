import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, statSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { SwarmError } from "../../src/base/errors.ts";
import { whilePaused } from "../../src/features/backups/host/pause.ts";
import { ShadowCopies } from "../../src/features/backups/host/shadow-copies.ts";
import { realClock } from "../../src/system/real.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { FolderEngine } from "../support/folder-engine.ts";
import { DESCRIBE_FILES, MAKE_BUILD, MAKE_HOLES, REPLACE_BUILD } from "../support/odd-files.ts";

/** A shadow copy is one moment. These tests have the real rsync, and an Engine that can be disturbed. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);
const { signal } = new AbortController();
const LIMIT_MS = 600_000;

const sh = (script: string, dir: string): string =>
  execFileSync("sh", ["-ec", script, "sh", dir], { encoding: "latin1" });

// The process that guards a pause outlives a failure for a moment, and waits for an Engine that is gone.
const engineSocket = join(tmpdir(), `swarmd-shadow-${process.pid}.sock`);
createServer((_, answer) => answer.writeHead(204).end())
  .listen(engineSocket)
  .unref();

function world(t: Test) {
  const root = t.testdir();
  const disk = new FolderEngine(root);
  const deps = { engine: disk.engine, engineSocket, clock: realClock };
  const shadowCopies = new ShadowCopies({ runDir: join(root, "run") }, deps);
  disk.containers.set("db", ["data"]);
  return {
    root,
    disk,
    source: disk.folder("data"),
    shadowCopy: async (limitMs = LIMIT_MS) =>
      (await shadowCopies.take(["data"], limitMs, signal)).folders[0] ?? "",
    pause: (meanwhile: () => void) => {
      const work = async (): Promise<void> => {
        await nextMs();
        meanwhile();
        await nextMs();
      };
      return whilePaused({ names: ["data"], limitMs: LIMIT_MS }, work, deps, signal);
    },
  };
}

async function nextMs(): Promise<void> {
  const startMs = Date.now();
  await eventually(() => Date.now() > startMs + 1, { what: "the clock moves on" });
}

function runJob(disk: FolderEngine, volume = "data"): void {
  disk.start("job", [volume]);
  disk.stop("job");
}

const DISTURBANCES: readonly (readonly [string, (disk: FolderEngine) => void, RegExp])[] = [
  ["a container is stopped", disk => disk.stop("db"), /db may not have stayed paused/],
  [
    "a container is resumed and paused again",
    disk => {
      disk.unpause("db");
      disk.paused.add("db");
    },
    /db was stopped or resumed/,
  ],
  ["a container that a user has paused is stopped", disk => disk.stop("held"), /held was stopped/],
  [
    "a job comes and goes, and many other events follow",
    disk => {
      runJob(disk);
      disk.forgetEvents();
    },
    /job used volume data/,
  ],
  ["the stream of events ends", disk => disk.endStreams(), /cannot tell what ran/],
  [
    "the Engine does not answer the last question",
    disk => {
      disk.onCall = () => {
        throw new SwarmError("unavailable", "no answer");
      };
    },
    /no answer/,
  ],
];

for (const [what, disturb, message] of DISTURBANCES) {
  t.test(`a pause fails if ${what}`, async t => {
    const { disk, pause } = world(t);
    disk.containers.set("held", ["data"]);
    disk.paused.add("held");
    await t.rejects(
      pause(() => disturb(disk)),
      { code: "unavailable", message },
    );
    t.notOk(disk.paused.has("db"));
  });
}

t.test("other volumes, later jobs and a user's pause disturb no pause", async t => {
  const { disk, pause } = world(t);
  disk.containers.set("held", ["data"]);
  disk.paused.add("held");
  disk.onCall = call => call === "past events" && disk.start("late", ["data"]);
  await pause(() => {
    t.strictSame([...disk.paused], ["held", "db"]);
    runJob(disk, "other");
  });
  t.strictSame([...disk.paused], ["held"]);
});

/** Looks like the command with which containerd starts an exec, and waits as that of a frozen one does. */
function frozenExec(t: Test, id: string) {
  const words = ["runc", "exec", "--process", "file", "--detach", id];
  const exec = spawn("sh", ["-c", "read line", ...words]);
  t.teardown(() => void exec.stdin.end());
  return exec;
}

t.test("an exec that has frozen while it started does not prolong the pause", async t => {
  const { disk, pause } = world(t);
  const id = `db-${process.pid}`;
  disk.containers.set(id, ["data"]);
  const other = frozenExec(t, `other-${process.pid}`);
  disk.lock = once(frozenExec(t, id), "exit");
  await pause(() => undefined);
  t.strictSame([[...disk.paused], other.signalCode], [[], null]);
});

t.test("the same at the limit, while the daemon does nothing", async t => {
  const disk = new FolderEngine(t.testdir());
  const id = `late-${process.pid}`;
  disk.containers.set(id, ["data"]);
  const ended = once(frozenExec(t, id), "exit");
  const server = createServer((_, answer) => void ended.then(() => answer.writeHead(204).end()));
  const deps = { engine: disk.engine, engineSocket: `${engineSocket}.late`, clock: realClock };
  server.listen(deps.engineSocket).unref();
  const work = async (): Promise<void> => void t.strictSame(await ended, [null, "SIGKILL"]);
  await whilePaused({ names: ["data"], limitMs: 1 }, work, deps, signal);
});

t.test("a copy without containers fails if a job comes and goes", async t => {
  const { disk, pause } = world(t);
  disk.containers.clear();
  await t.rejects(
    pause(() => runJob(disk)),
    /job used volume data/,
  );
});

t.test(
  "a shadow copy is made again if a container has ended before its pause",
  { skip },
  async t => {
    const { disk, source, shadowCopy } = world(t);
    disk.onCall = call => {
      if (call !== "pause") return;
      sh('echo checkpoint >"$1/last"', source);
      disk.stop("db");
    };
    t.ok(existsSync(join(await shadowCopy(), "last")));
  },
);

t.test("a shadow copy outlasts both halves of a restart", { skip }, async t => {
  const { disk, shadowCopy } = world(t);
  let disturbances = 2;
  disk.onCall = call => {
    if (call === "pause" && disturbances-- > 0) throw new Error("it is restarting");
  };
  await t.resolves(shadowCopy());
});

for (const [what, change] of [
  ["files with the same size and time", REPLACE_BUILD],
  ["new holes", MAKE_HOLES],
] as const) {
  for (const when of ["between two shadow copies", "just before the pause", "without a pause"]) {
    t.test(`a shadow copy has ${what}, made ${when}`, { skip }, async t => {
      const { disk, source, shadowCopy } = world(t);
      const limitMs = when === "without a pause" ? 0 : LIMIT_MS;
      sh(MAKE_BUILD, source);
      await shadowCopy(limitMs);
      if (when !== "just before the pause") sh(change, source);
      else disk.onCall = call => call === "pause" && sh(change, source);
      const copy = await shadowCopy(limitMs);
      t.equal(sh(DESCRIBE_FILES, copy), sh(DESCRIBE_FILES, source));
      t.ok(Number(sh('du -sk "$1" | cut -f1', copy)) < 1024);
    });
  }
}

t.test("a shadow copy touches no unchanged file, and none behind a link", { skip }, async t => {
  const { root, source, shadowCopy } = world(t);
  sh(`${MAKE_BUILD}\nmkdir ../outside; cp -p small ../outside; ln -s "$1/../outside" link`, source);
  const copy = await shadowCopy();
  const changedAt = (): readonly number[] =>
    [join(copy, "small"), join(root, "volumes/data/outside/small")].map(
      path => statSync(path).ctimeMs,
    );
  const before = changedAt();
  sh('cd "$1"; rm link; mkdir link; echo 3 >link/small', source);
  await shadowCopy();
  t.strictSame(changedAt(), before);
  t.equal(sh(DESCRIBE_FILES, copy), sh(DESCRIBE_FILES, source));
});

t.test("a full disk is named, with what to do", { skip }, async t => {
  const { disk, shadowCopy } = world(t);
  // The probe beside the copy is the first thing that a backup writes.
  const copy = await shadowCopy();
  sh('ln -s /dev/full "$1/../probe"', copy);
  await t.rejects(
    shadowCopy(),
    /the node's disk is full, and a backup first copies data there: free/,
  );
  t.equal(disk.paused.size, 0);
});
