import t, { type Test } from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { backupSource } from "../../../../src/features/backups/core/schedule.ts";
import { olderDiskProblems } from "../../../../src/features/volumes/core/problems.ts";
import { watchDisks } from "../../../../src/features/volumes/disk-stamps.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { exactly } from "../../../support/exactly.ts";
import { Scene } from "../../../support/standby-scene.ts";
import { drive } from "../../../support/virtual-run.ts";

/** The volumes are on n1, whose stamp the leader watches. */
async function watched(t: Test) {
  const scene = new Scene();
  const { store, clock } = scene;
  const disk = { stampMs: 0 };
  const ask = async (_: string, question: NodeQuestion) => {
    if (question.kind === "stamp-disk" && disk.stampMs >= question.expectedMs)
      disk.stampMs = question.nextMs;
    return disk;
  };
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  void watchDisks({ store, clock, carrier: { ask }, logger: silentLogger }, stop.signal);
  const pass = async () => {
    for (let minute = 0; minute < 20; minute += 1) await drive(clock, sleep(clock, 60_000));
  };
  const backUp = () => {
    const last = { atMs: clock.nowMs() - 1, bytes: 1, pauseMs: 0, generation: 0 };
    store.put({ op: "create", table: "backups", row: { ...newBackup("data", 0), last } });
  };
  await pass();
  const snapshot = { ...disk };
  await pass();
  const goBack = async () => {
    Object.assign(disk, snapshot);
    await pass();
  };
  return { scene, pass, backUp, goBack, problems: () => olderDiskProblems(store.view) };
}

t.test("an older disk keeps the newer backups until the user has chosen", async t => {
  const { scene, backUp, goBack, problems } = await watched(t);
  backUp();
  t.strictSame(problems(), []);
  await goBack();
  t.match(
    problems(),
    exactly([
      {
        level: "urgent",
        detail: /data.*files.*volume use n1.data.*volume restore data/,
        command: "swarmd volume backup --list data",
      },
    ]),
  );
  t.match(backupSource(scene.store.view, "data").blocker, "older than the last backup");
  scene.move(["data", "files"], "", "n1");
  t.strictSame(problems(), []);
});

t.test("without a newer backup, it is only reported", async t => {
  const { scene, goBack, problems } = await watched(t);
  await goBack();
  t.match(problems(), exactly([{ level: "warning", command: "swarmd volume use n1/data" }]));
  t.notMatch(backupSource(scene.store.view, "data").blocker, "last backup");
});

t.test("a disk that went back without a home is not blamed for a later one", async t => {
  const { scene, pass, goBack, problems } = await watched(t);
  scene.move(["data", "files"], "n1", "n3");
  await goBack();
  scene.move(["data", "files"], "n3", "n1");
  await pass();
  t.strictSame(problems(), []);
});
