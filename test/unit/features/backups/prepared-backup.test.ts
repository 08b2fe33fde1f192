import t, { type Test } from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { errorMessage } from "../../../../src/base/errors.ts";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MS_PER_HOUR } from "../../../../src/base/units.ts";
import { Backups } from "../../../../src/features/backups/backups.ts";
import { bucketView } from "../../../../src/features/backups/core/bucket-view.ts";
import { JointPart } from "../../../../src/features/backups/host/joint-part.ts";
import { projectVolumes } from "../../../../src/features/releases/ops/backups.ts";
import type { QuestionCarrier } from "../../../../src/model/node/ask.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { newDueTimesReader } from "../../../../src/orchestrator/due-times.ts";
import { never } from "../../../support/control-calls.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";
import { elapse } from "../../../support/virtual-run.ts";

/** A release has its backup prepared while it sends its images. */

const PREPARE_MS = 5_000;

/** A project with volumes on two hosts, after its first backup. */
async function shop(t: Test, labels: Record<string, string> = {}) {
  const sim = new ProjectCluster();
  const { store, clock } = sim;
  clock.advance(MS_PER_HOUR - (clock.nowMs() % MS_PER_HOUR));
  await sim.up({
    db: { volume: "shop_db", node: "n1", labels },
    web: { volume: "shop_files", node: "n2" },
  });
  sim.pass(20);
  const row = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
  store.put({ op: "create", table: "bucket", row });
  const parts = new Map<string, JointPart>();
  const work: string[] = [];
  const backUp = async (part: JointPart): Promise<object> => {
    work.push("prepare");
    await sleep(clock, PREPARE_MS);
    await part.ready(never);
    work.push("pause");
    await part.hold(5_000, never);
    const atMs = clock.nowMs();
    part.copied(atMs, true);
    await sleep(clock, 500);
    return { state: "done", result: { pauseMs: 1, bytes: [1], atMs } };
  };
  const ask: QuestionCarrier["ask"] = async (_node, question, _limit, signal) => {
    if (question.kind !== "volume-job" && question.kind !== "joint-backup") return {};
    const part = parts.get(question.id) ?? new JointPart(clock);
    parts.set(question.id, part);
    if (question.kind === "joint-backup") return part.answer(question.stage, question.cue, signal);
    if (question.start?.action !== "backup") return { state: "done" };
    return backUp(part).catch(error => ({ state: "failed", error: errorMessage(error) }));
  };
  const nothing = async (): Promise<void> => undefined;
  const term = new AbortController();
  t.teardown(() => term.abort());
  new Backups({
    store,
    clock,
    ids: new RngIdSource(sim.rng),
    logger: silentLogger,
    nodeId: "n3",
    carrier: { ask },
    cluster: { backUp: async () => ({ atMs: 1, bytes: 1, fault: null }), verify: nothing },
    catalog: { prepare: nothing, complete: async () => 1, expire: nothing, check: nothing },
  })
    .run(term.signal)
    .catch(error => term.signal.aborted || t.error(error));
  /** Returns what the hosts do meanwhile. */
  const pass = async (seconds: number): Promise<string> => {
    for (let i = 0; i < 4 * seconds; i += 1) await elapse(clock, 250);
    return work.splice(0).join(" ");
  };
  await pass(20);
  return {
    sim,
    pass,
    request: (how = {}) => sim.call("stack.backUp", { name: "shop", ...how }),
    volumes: () =>
      projectVolumes(store.view, "shop").map(one => [one.state, one.failure, one.copy?.isTogether]),
  };
}

const WHOLE = "prepare prepare pause pause";
const SAVED = ["ended", "", true];

t.test("nothing pauses before the claim, and nothing is prepared twice", async t => {
  const { request, pass, volumes } = await shop(t);
  await request({ prepare: true });
  t.equal(await pass(22), "prepare prepare");
  await request({ claim: true });
  t.equal(await pass(2), "pause pause");
  t.strictSame(volumes(), [SAVED, SAVED]);
});

t.test("a release with nothing to send gets one backup", async t => {
  const { request, pass } = await shop(t);
  await request({ prepare: true });
  await request({ claim: true });
  t.equal(await pass(60), WHOLE);
});

t.test("an unclaimed backup ends without a pause or a failure", async t => {
  const { request, pass, volumes } = await shop(t);
  await request({ prepare: true });
  t.equal(await pass(60), "prepare prepare");
  t.strictSame(volumes(), Array(2).fill(["ended", "", undefined]));
  await request({ claim: true });
  t.equal(await pass(10), WHOLE, "a late release gets a new one");
  t.strictSame(volumes(), [SAVED, SAVED]);
});

t.test("the backup that a user has requested is never dropped", async t => {
  const { request, pass, volumes } = await shop(t);
  for (const order of [
    [{}, { prepare: true }],
    [{ prepare: true }, {}],
  ]) {
    await Promise.all(order.map(how => request(how)));
    t.match(await pass(60), WHOLE);
    t.strictSame(volumes(), [SAVED, SAVED]);
  }
});

t.test("a dump is not made ahead of its release", async t => {
  const { request, pass, volumes } = await shop(t, { "swarmd.backup.before": "dump" });
  await request({ prepare: true });
  t.equal(await pass(10), "");
  t.strictSame(volumes(), [SAVED, SAVED]);
});

t.test("the backup of a stopped database records that its dump is old", async t => {
  const { sim, request, pass } = await shop(t, { "swarmd.backup.before": "dump" });
  const { store, clock } = sim;
  const withOldDump = () =>
    bucketView(store.view, clock.nowMs(), newDueTimesReader())
      .backups.filter(({ last }) => last?.hasOldDump)
      .map(({ name }) => name);
  const tasks = [...store.view.tasksOfService(store.view.serviceByName("shop_db")?.id ?? "")];
  const setStopped = (stop: { readonly isStoppedByHand?: true }): void => {
    for (const { id, status } of tasks)
      store.put({ op: "patch", table: "tasks", id, fields: { status: { ...status, ...stop } } });
  };
  setStopped({ isStoppedByHand: true });
  t.strictSame(withOldDump(), []);
  await request();
  await pass(20);
  setStopped({});
  t.strictSame(withOldDump(), ["shop_db"], "a start does not renew it");
  await request();
  await pass(20);
  t.strictSame(withOldDump(), []);
});
