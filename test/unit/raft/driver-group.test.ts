import t from "tap";
import { type Clock, sleep } from "../../../src/base/clock.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { MAX_ENTRY_BYTES } from "../../../src/raft/driver/options.ts";
import { nextTurn } from "../../../src/raft/driver/turns.ts";
import { exactly } from "../../support/exactly.ts";
import { HeldClock } from "../../support/held-clock.ts";
import { ListMachine } from "../../support/list-machine.ts";
import { outcomeOf, peerOf, RaftGroup } from "../../support/raft-group.ts";

t.test("a single member leads at once, and again after a restart", async t => {
  const group = new RaftGroup();
  await t.rejects(group.start(1, "restart"), { code: "data_loss", message: /join it again/ });
  const { driver } = await group.start(1, "bootstrap");
  t.ok(
    (await group.until(() => group.leader === 1, "leads")) <= 20,
    "a single member leads without an election timeout",
  );
  t.match(await group.propose("first"), { text: "first" });
  await group.settle(driver.readBarrier(group.never));
  t.match(driver.stats(), { proposed: 1, readsServed: 1, appliedIndex: 3 });
  t.equal(await group.stop(1), null);
  await t.rejects(group.start(1, "bootstrap"), { code: "failed_precondition" });
  const again = await group.start(1, "restart");
  await group.until(() => group.leader === 1, "leads again");
  await group.propose("second");
  t.strictSame(again.machine.texts, ["first", "second"]);
  t.strictSame(again.machine.members(), [peerOf(1)]);
  await group.stopAll();
});

t.test("members join as learners, and become voters when they have caught up", async t => {
  const group = new RaftGroup();
  await group.start(1, "bootstrap");
  await group.until(() => group.leader === 1, "leads");
  const { driver } = group.member(1);
  await group.settle(driver.addMember(peerOf(2), group.never));
  await group.pass(3000);
  t.match(
    driver.status().conf,
    { voters: exactly([1]), learners: exactly([2]) },
    "a silent member stays a learner",
  );
  await group.propose("alone");
  await group.start(2, "join");
  await group.until(() => driver.status().conf.voters.length === 2, "promotion");
  await group.settle(driver.addMember(peerOf(2), group.never));
  const impostor = { ...peerOf(3), nodeId: "node-2" };
  await t.rejects(driver.addMember(impostor, group.never), { code: "already_exists" });
  await group.propose("together");
  await group.until(() => group.agreed, "agreement");
  t.strictSame(group.member(2).machine.texts, ["alone", "together"]);
  t.strictSame(group.member(2).machine.members(), [peerOf(1), peerOf(2)]);
  await group.stopAll();
});

t.test("a learner becomes a voter as soon as it has caught up", async t => {
  const group = new RaftGroup({ heartbeatTicks: 8, electionTicks: 10 });
  await group.start(1, "bootstrap");
  await group.until(() => group.leader === 1, "leads");
  const { driver } = group.member(1);
  await group.start(2, "join");
  await group.settle(driver.addMember(peerOf(2), group.never));
  const addedMs = group.clock.monoMs();
  await group.until(() => driver.status().conf.voters.length === 2, "promotion");
  const tookMs = group.clock.monoMs() - addedMs;
  t.ok(tookMs < 100, `it does not wait for a tick: ${tookMs} ms`);
  await group.stopAll();
});

t.test("a learner is not promoted if another member answers at its address", async t => {
  const group = new RaftGroup();
  await group.start(1, "bootstrap");
  await group.until(() => group.leader === 1, "leads");
  const { driver } = group.member(1);
  await group.start(2, "join");
  await group.settle(driver.addMember({ ...peerOf(2), addr: peerOf(1).addr }, group.never));
  await group.pass(3000);
  t.match(driver.status().conf, { voters: exactly([1]), learners: exactly([2]) });
  await group.settle(driver.addMember(peerOf(2), group.never));
  await group.until(() => driver.status().conf.voters.length === 2, "promotion at its address");
  await group.stopAll();
});

t.test("a leader that was suspended for an election timeout steps down", async t => {
  for (const [heldMs, leads] of [
    [900, true],
    // The leader's next tick is due up to 300 ms after the standstill has begun.
    [1_400, false],
  ] as const) {
    const group = new RaftGroup({ electionTicks: 10 });
    group.held.set(1, new HeldClock(group.clock));
    await group.startVoters(3);
    // While they are cut off, the others cannot replace it.
    for (const raftId of [2, 3]) group.network.isolate(raftId);
    const { term } = group.member(1).driver.status();
    group.held.get(1)?.hold();
    await group.pass(heldMs);
    t.match(group.member(1).driver.status(), { role: "leader", term });
    group.held.get(1)?.release();
    t.equal(
      group.member(1).driver.status().role === "leader",
      leads,
      `whether the leader stays after a standstill of ${heldMs} ms`,
    );
    group.network.heal();
    await group.until(() => group.leader !== 0, "one leads");
    await group.propose("after");
    await group.stopAll();
  }
});

t.test("a single member that stalls keeps leading, and answers what has waited", async t => {
  const group = new RaftGroup();
  const clock = new HeldClock(group.clock);
  const warnings: string[] = [];
  group.parts.set(1, { clock, log: { ...silentLogger, warn: text => warnings.push(text) } });
  await group.startVoters(1);
  const { driver, storage } = group.member(1);
  const { term } = driver.status();
  storage.beforeWrite = () => sleep(group.clock, 6_000, group.never);
  const write = outcomeOf(driver.propose(Buffer.from("slow"), group.never));
  await group.step();
  const read = outcomeOf(driver.readBarrier(group.never));
  clock.hold();
  await group.pass(5_000);
  clock.release();
  t.strictSame(await group.settle(Promise.all([write, read])), ["ok", "ok"]);
  t.match(driver.status(), { role: "leader", term });
  t.strictSame(warnings, []);
  await group.stopAll();
});

t.test("a leader that cannot apply entries steps down, although it sends heartbeats", async t => {
  for (const transferWorks of [true, false]) {
    const group = new RaftGroup();
    let lateMs = 0;
    let stuck = false;
    let hangs = false;
    class SlowMachine extends ListMachine {
      override apply(entry: { readonly index: number; readonly data: Uint8Array }): unknown {
        // Longer than one slice: the rest waits for the next turn, which does not come.
        if (stuck) lateMs += 20;
        hangs = stuck;
        return super.apply(entry);
      }
    }
    const { clock } = group;
    const late: Clock = {
      nowMs: () => clock.nowMs(),
      monoMs: () => clock.monoMs() + lateMs,
      setTimer: (name, delayMs, fn) => clock.setTimer(name, delayMs, fn),
    };
    const hung = Promise.withResolvers<void>();
    const wait = (): Promise<void> => {
      const turn = hangs ? hung.promise : nextTurn();
      hangs = false;
      return turn;
    };
    group.parts.set(1, { clock: late, machine: new SlowMachine(), nextTurn: wait });
    await group.startVoters(3);
    const { driver } = group.member(1);
    if (!transferWorks) group.network.drop = message => message.kind === "timeout-now";
    stuck = true;
    const write = outcomeOf(driver.propose(Buffer.from("stuck"), group.never));
    await group.until(() => driver.status().role !== "leader", "it steps down");
    await group.until(() => group.leader > 1, "another leads");
    await group.propose("after");
    stuck = false;
    hung.resolve();
    t.match(await group.settle(write), /ok|unknown_outcome/);
    await group.until(() => group.agreed, "it gets on again");
    await group.stopAll();
  }
});

for (const size of [3, 5]) {
  t.test(`of ${size}, a killed leader is replaced in a fraction of a second`, async t => {
    const group = new RaftGroup({}, size);
    await group.startVoters(size);
    await group.propose("before");
    await group.pass(500);
    group.kill(1);
    const tookMs = await group.until(() => group.leader !== 0, "a new leader");
    t.ok(tookMs <= 200, `a new leader is elected within 200 ms: ${tookMs} ms`);
    await group.propose("after");
    const back = await group.start(1, "restart");
    await group.until(() => back.machine.texts.length === 2 && group.agreed, "it catches up");
    t.strictSame(back.machine.texts, ["before", "after"]);
    await group.stopAll();
  });
}

t.test("a leader that is cut off steps down, and its requests get an answer", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  group.network.isolate(1);
  const write = driver.propose(Buffer.from("in the minority"), group.never);
  const read = driver.readBarrier(group.never);
  const outcomes = Promise.all([outcomeOf(write), outcomeOf(read)]);
  const tookMs = await group.until(() => group.leader > 1, "the majority elects");
  t.ok(tookMs <= 2500, `the majority elects a leader within 2500 ms: ${tookMs} ms`);
  t.strictSame(await group.settle(outcomes), ["unknown_outcome", "unavailable"]);
  await t.rejects(driver.propose(Buffer.from("later"), group.never), { code: "not_leader" });
  await group.propose("in the majority");
  group.network.heal();
  await group.until(() => driver.status().leaderId === group.leader && group.agreed, "heals");
  await t.rejects(driver.propose(Buffer.from("later"), group.never), {
    code: "not_leader",
    message: new RegExp(`leader is at ${peerOf(group.leader).addr}`),
  });
  t.strictSame(group.member(1).machine.texts, ["in the majority"]);
  await group.stopAll();
});

t.test("a follower that returns after a partition does not disturb the leader", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { term } = group.member(1).driver.status();
  group.network.isolate(3);
  await group.pass(10_000);
  group.network.heal();
  await group.propose("one");
  await group.until(() => group.agreed, "agreement");
  t.match(group.member(1).driver.status(), { role: "leader", term });
  await group.stopAll();
});

t.test("followers answer linearizable reads", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  await group.propose("written");
  const { driver, machine } = group.member(3);
  await group.settle(driver.readBarrier(group.never));
  t.strictSame(machine.texts, ["written"]);
  await group.stopAll();
});

t.test("what arrives in one turn shares a write to disk", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver, storage } = group.member(1);
  await group.pass(100);
  const before = storage.stats().appends;
  const writes: Promise<unknown>[] = [];
  for (const text of ["one", "two", "three"]) {
    writes.push(driver.propose(Buffer.from(text), group.never));
    // Like the next connection with data, before the event loop has gone on.
    await Promise.resolve();
  }
  await group.settle(Promise.all(writes));
  t.equal(storage.stats().appends - before, 1);
  await group.stopAll();
});

t.test("reads that arrive during a request share the next one", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  const requests = new Set<string>();
  let silent = true;
  group.network.drop = ({ kind, context }) => {
    if (kind === "heartbeat" && context !== "") requests.add(context);
    return silent && kind === "heartbeat-resp";
  };
  const reads: Promise<void>[] = [];
  for (let i = 0; i < 6; i += 1) {
    reads.push(driver.readBarrier(group.never));
    await group.step();
  }
  t.equal(requests.size, 1, "the reads wait for the request of the first one");
  silent = false;
  await group.settle(Promise.all(reads));
  t.equal(requests.size, 2, "the waiting reads share one request");
  await group.stopAll();
});

t.test("an orderly stop transfers the leadership and answers open requests", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver, stop, ended } = group.member(1);
  const events: string[] = [];
  group.member(2).driver.onLeadership(event => void events.push(event.role));
  const writes = Array.from({ length: 50 }, (_, i) =>
    outcomeOf(driver.propose(Buffer.from(`write ${i}`), group.never)),
  );
  stop.abort();
  const tookMs = await group.until(() => group.leader > 1, "a successor");
  t.ok(tookMs <= 300, `a leader that stops has a successor within 300 ms: ${tookMs} ms`);
  t.equal(await group.settle(ended), null);
  group.members.delete(1);
  const outcomes = await Promise.all(writes);
  const written = group.member(2).machine.texts;
  for (const [i, outcome] of outcomes.entries()) {
    t.equal(written.includes(`write ${i}`), outcome === "ok", outcome);
  }
  t.equal(events[0], "follower", "the first event is the state at the subscription");
  await group.stopAll();
});

t.test("leadership moves to the requested member", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  await group.settle(driver.transferLeadership(group.never, 3));
  await group.until(() => group.leader === 3, "3 leads");
  await t.rejects(driver.transferLeadership(group.never), { code: "not_leader" });
  const third = group.member(3).driver;
  await t.rejects(third.transferLeadership(group.never, 9), { code: "failed_precondition" });
  group.network.isolate(2);
  group.network.cut(1, 3);
  await t.rejects(third.transferLeadership(group.never), { code: "failed_precondition" });
  group.network.heal();
  group.network.cut(2, 3);
  await t.rejects(group.settle(third.transferLeadership(group.never, 2)), { code: "unavailable" });
  await group.stopAll();
});

t.test("a new member starts from a snapshot, also from one that is older than itself", async t => {
  const group = new RaftGroup({ snapshotEntries: 20, logEntriesForSlowFollowers: 5 });
  await group.startVoters(1);
  for (let i = 0; i < 50; i += 1) await group.propose(`write ${i}`);
  const { driver } = group.member(1);
  await group.until(() => driver.stats().snapshotsTaken >= 2, "snapshots");
  await group.start(2, "join");
  await group.settle(driver.addMember(peerOf(2), group.never));
  await group.until(() => driver.status().conf.voters.length === 2 && group.agreed, "joined");
  t.equal(group.member(2).machine.restores, 1);
  t.equal(group.member(2).driver.stats().snapshotsReceived, 1);
  await group.propose("after");
  await group.stopAll();
  const again = await group.start(1, "restart");
  await group.start(2, "restart");
  await group.until(() => group.leader !== 0, "leads again");
  await group.propose("last");
  await group.until(() => group.agreed, "agreement");
  t.equal(again.machine.texts.length, 52);
  t.equal(again.machine.restores, 1);
  await group.stopAll();
});

t.test("the log follows the limits of the cluster's spec", async t => {
  const group = new RaftGroup({ snapshotEntries: 1_000, logEntriesForSlowFollowers: 1_000 });
  await group.startVoters(1);
  const { driver } = group.member(1);
  const write = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i += 1) await group.propose(`write ${i}`);
  };
  await write(30);
  t.equal(
    driver.stats().snapshotsTaken,
    0,
    "without a cluster's spec, the options decide when a snapshot is taken",
  );
  group.logLimits = { snapshotEntries: 10, logEntriesForSlowFollowers: 2 };
  await write(12);
  await group.until(() => driver.stats().snapshotsTaken >= 2, "snapshots");
  const taken = driver.stats().snapshotsTaken;
  group.logLimits = {
    snapshotEntries: Number.POSITIVE_INFINITY,
    logEntriesForSlowFollowers: 500,
  };
  await write(30);
  t.equal(
    driver.stats().snapshotsTaken,
    taken,
    "no snapshot is taken, because the spec asks for none",
  );
  group.logLimits = { snapshotEntries: 10, logEntriesForSlowFollowers: 500 };
  await write(12);
  await group.until(() => driver.stats().snapshotsTaken > taken, "snapshots again");
  await group.stopAll();
  await group.start(1, "restart");
  await group.until(() => group.leader !== 0, "it leads again");
  t.equal(group.member(1).machine.texts.length, 84);
  await group.stopAll();
});

t.test(
  "a member that is slightly behind gets entries, and two that are far behind get snapshots",
  async t => {
    const group = new RaftGroup({ snapshotEntries: 20, logEntriesForSlowFollowers: 10 });
    await group.startVoters(5);
    const { driver, storage } = group.member(1);
    const write = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i += 1) await group.propose(`entry ${i}`);
    };
    let open = 0;
    let most = 0;
    const read = storage.readSnapshot.bind(storage);
    storage.readSnapshot = async function* (meta) {
      open += 1;
      most = Math.max(most, open);
      for (let turn = 0; turn < 50; turn += 1) await nextTurn();
      yield* read(meta);
      open -= 1;
    };
    const taken = (): number => driver.stats().snapshotsTaken;
    for (let before = taken(); taken() === before;) await write(1);
    await write(15);
    const before = taken();
    group.network.isolate(4);
    await write(8);
    t.equal(taken(), before + 1, "the log was cut while the member was away");
    group.network.heal();
    await group.until(() => group.agreed, "the fourth catches up");
    t.equal(
      driver.stats().snapshotsSent,
      0,
      "the member catches up from the log, without a snapshot",
    );
    for (const raftId of [4, 5]) group.network.isolate(raftId);
    await write(60);
    group.network.heal();
    await group.until(() => group.agreed, "both catch up");
    t.equal(driver.stats().snapshotsSent, 2);
    t.equal(most, 2, "two snapshots are sent at the same time");
    await group.stopAll();
  },
);

t.test("a lost snapshot is sent again", async t => {
  const group = new RaftGroup({ snapshotEntries: 10, logEntriesForSlowFollowers: 1 });
  await group.startVoters(3);
  group.network.isolate(3);
  for (let i = 0; i < 40; i += 1) await group.propose(`write ${i}`);
  group.network.heal();
  group.network.cutOneWay(3, 1);
  await group.pass(500);
  group.network.heal();
  await group.until(() => group.agreed, "3 catches up");
  t.ok(group.member(3).machine.restores >= 1);
  await group.stopAll();
});

t.test("a removal keeps the quorum, and a removed member does no harm", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  await t.rejects(driver.removeMember(9, group.never), { code: "not_found" });
  group.kill(2);
  await group.pass(100);
  await t.rejects(driver.removeMember(3, group.never), {
    code: "failed_precondition",
    message: /1 of the 2 remaining managers can be reached and 2 are needed/,
  });
  await group.start(2, "restart");
  await group.pass(500);
  await group.settle(driver.removeMember(3, group.never));
  t.strictSame(driver.status().conf.voters, [1, 2]);
  t.strictSame(
    group
      .member(1)
      .machine.members()
      .map(peer => peer.raftId)
      .sort(),
    [1, 2],
  );
  await group.pass(5000);
  t.match(driver.status(), { role: "leader" }, "the removed member does not disturb the leader");
  t.notOk(
    group.member(3).driver.status().conf.voters.includes(3),
    "the removed member knows that it was removed",
  );
  await t.rejects(group.settle(driver.removeMember(1, group.never)), { code: "not_leader" });
  await group.until(() => group.leader === 2, "2 takes over");
  const second = group.member(2).driver;
  await group.settle(second.removeMember(1, group.never));
  t.strictSame(second.status().conf.voters, [2]);
  await t.rejects(second.removeMember(2, group.never), { code: "failed_precondition" });
  await group.propose("alone again");
  await group.stopAll();
});

t.test("proposals are limited", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  await t.rejects(driver.propose(new Uint8Array(), group.never), { code: "invalid_argument" });
  const large = new Uint8Array(MAX_ENTRY_BYTES);
  await t.rejects(driver.propose(Buffer.alloc(large.length + 1), group.never), {
    code: "invalid_argument",
  });
  await t.rejects(driver.propose(large, AbortSignal.abort()), { code: "canceled" });
  group.network.isolate(1);
  const outcomes = Array.from({ length: 45 }, () => outcomeOf(driver.propose(large, group.never)));
  const abort = new AbortController();
  await group.step();
  t.equal(await outcomeOf(driver.propose(large, group.never)), "resource_exhausted");
  abort.abort();
  const counts = new Set(await group.settle(Promise.all(outcomes)));
  t.strictSame([...counts].sort(), ["resource_exhausted", "unknown_outcome"]);
  t.equal(driver.stats().proposalsWaiting, 0);
  await group.stopAll();
});

t.test("a canceled proposal says whether the change is still possible", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver } = group.member(1);
  group.network.isolate(1);
  const early = new AbortController();
  const queued = outcomeOf(driver.propose(Buffer.from("queued"), early.signal));
  early.abort();
  t.equal(await queued, "canceled");
  const late = new AbortController();
  const flying = outcomeOf(driver.propose(Buffer.from("flying"), late.signal));
  await group.step();
  late.abort();
  t.equal(await flying, "unknown_outcome");
  await group.stopAll();
});

t.test("a member that cannot write to its disk ends at once", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver, storage, ended } = group.member(1);
  storage.fail("the disk is gone");
  const write = outcomeOf(driver.propose(Buffer.from("lost"), group.never));
  t.match(await group.settle(ended), { code: "unavailable", message: "the disk is gone" });
  t.equal(await write, "unknown_outcome");
  t.match(driver.failure, { message: "the disk is gone" });
  group.members.delete(1);
  const tookMs = await group.until(() => group.leader > 1, "the others go on");
  t.ok(tookMs <= 300, `the others elect a leader within 300 ms: ${tookMs} ms`);
  await group.stopAll();
});

t.test("a read-only member promises nothing, and answers reads only if it is alone", async t => {
  const full = new SwarmError("resource_exhausted", "full");
  for (const voters of [1, 2]) {
    const group = new RaftGroup();
    await group.startVoters(voters);
    await group.propose("before");
    group.kill(1);
    const { driver, storage, machine } = await group.start(1, "restart", full);
    storage.fail("it has written");
    await group.pass(5_000);
    t.equal(group.leader, voters === 1 ? 1 : 0, "nobody gets its vote");
    const read = await group.settle(outcomeOf(driver.readBarrier(group.never)));
    t.equal(read, voters === 1 ? "ok" : "unavailable");
    if (voters === 1) t.strictSame(machine.texts, ["before"]);
    await t.rejects(driver.propose(Buffer.from("refused"), group.never), full);
    await t.rejects(driver.addMember(peerOf(3), group.never), full);
    t.equal(await group.stop(1), null);
    const again = await group.start(1, "restart");
    await group.until(() => group.leader !== 0, "one leads");
    await group.propose("after");
    await group.until(() => group.agreed, "agreement");
    t.strictSame(again.machine.texts, ["before", "after"]);
    await group.stopAll();
  }
});

t.test("a member without its log cannot return with its old id", async t => {
  const group = new RaftGroup();
  await t.rejects(group.start(1, "restart"), {
    code: "data_loss",
    message: /log of member 1 is gone.*must not come back under this id.*join it again/,
  });
  await group.startVoters(1);
  await group.stopAll();
  await t.rejects(group.start(1, "bootstrap"), { message: /already contains a cluster/ });
});

t.test("a jump of the wall clock has no effect", async t => {
  const group = new RaftGroup();
  const { clock } = group;
  let jumpMs = 0;
  const jumping: Clock = {
    nowMs: () => clock.nowMs() + jumpMs,
    monoMs: () => clock.monoMs(),
    setTimer: (name, delayMs, fn) => clock.setTimer(name, delayMs, fn),
  };
  for (const raftId of [1, 2, 3]) group.parts.set(raftId, { clock: jumping });
  await group.startVoters(3);
  const { term } = group.member(1).driver.status();
  for (const hours of [1, -2, 24 * 365, -24 * 365]) {
    jumpMs = hours * 3_600_000;
    await group.propose(`after ${hours} hours`);
    await group.pass(3_000);
    t.match(group.member(1).driver.status(), { role: "leader", term });
  }
  await group.stopAll();
});

t.test("a leader whose disk hangs is replaced", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver, storage } = group.member(1);
  let release: () => void = () => undefined;
  const hung = new Promise<void>(resolve => {
    release = resolve;
  });
  storage.beforeWrite = () => hung;
  const write = outcomeOf(driver.propose(Buffer.from("stuck"), group.never));
  let announced = { role: "", leaderId: 0 };
  driver.onLeadership(event => {
    announced = event;
  });
  await group.until(() => group.leader > 1, "a leader whose disk works");
  await group.until(() => announced.leaderId === group.leader, "the old leader says who leads");
  t.equal(announced.role, "follower", "its duties end although the write has not");
  const next = group.member(group.leader).driver;
  await group.until(() => !next.reachable(1), "its vote is no longer counted on");
  const removal = outcomeOf(next.removeMember(5 - group.leader, group.never));
  t.equal(await group.settle(removal), "failed_precondition", "the third manager must stay");
  release();
  t.match(await group.settle(write), /ok|unknown_outcome|not_leader/);
  await group.until(() => group.agreed, "agreement");
  await group.stopAll();
});

t.test("a leader that never stops writing sends heartbeats", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const { driver, storage } = group.member(1);
  // The disk always works, but each write takes nearly a tick.
  storage.beforeWrite = () => sleep(group.clock, 90, group.never);
  // So this member only hears heartbeats.
  group.network.drop = message => message.kind === "app" && message.to === 3;
  const leaders = new Set<number>();
  const writes: Promise<string>[] = [];
  for (let i = 0; i < 500; i += 1) {
    writes.push(outcomeOf(driver.propose(Buffer.from(`write ${i}`), group.never)));
    await group.step();
    leaders.add(group.member(3).driver.status().leaderId);
  }
  t.strictSame([...leaders], [1]);
  t.strictSame(new Set(await group.settle(Promise.all(writes))), new Set(["ok"]));
  await group.stopAll();
});

t.test("each proposal has a definite result, also after crashes and partitions", async t => {
  for (const seed of [1, 2, 3]) {
    const group = new RaftGroup({ snapshotEntries: 30, logEntriesForSlowFollowers: 5 }, seed);
    await group.startVoters(3);
    const fates = new Map<string, Promise<string>>();
    const rng = new SeededRng(seed);
    group.network.drop = () => randomInt(rng, 20) === 0;
    for (let round = 0; round < 12; round += 1) {
      await group.until(() => group.leader !== 0, "a leader");
      const victim = group.leader;
      const { driver } = group.member(victim);
      const fault = round % 4;
      if (fault === 1) group.network.isolate(victim);
      if (fault === 2) for (const id of [1, 2, 3]) group.network.cutOneWay(id, victim);
      for (let i = 0; i < 10; i += 1) {
        const text = `seed ${seed} round ${round} write ${i}`;
        fates.set(text, outcomeOf(driver.propose(Buffer.from(text), group.never)));
        if (i % 3 === 2) await group.step();
      }
      if (fault === 0) {
        await nextTurn();
        group.kill(victim);
        await group.pass(randomInt(rng, 500));
        await group.start(victim, "restart");
      }
      await group.pass(randomInt(rng, 2500));
      group.network.heal();
      await group.pass(randomInt(rng, 500));
    }
    group.network.drop = () => false;
    await group.until(() => group.leader !== 0, "a leader at the end");
    await group.propose("the end");
    await group.until(() => group.agreed, "agreement");
    const texts = group.member(group.leader).machine.texts;
    t.equal(new Set(texts).size, texts.length, "nothing is applied twice");
    const seen = { ok: 0, not_leader: 0, unknown_outcome: 0 };
    for (const [text, fate] of fates) {
      const outcome = await group.settle(fate);
      if (outcome === "ok") t.ok(texts.includes(text), `the acknowledged write exists: ${text}`);
      else if (outcome === "not_leader")
        t.notOk(texts.includes(text), `the refused write does not exist: ${text}`);
      else t.equal(outcome, "unknown_outcome", text);
      if (outcome in seen) seen[outcome as keyof typeof seen] += 1;
    }
    t.ok(seen.ok >= 50, JSON.stringify(seen));
    await group.stopAll();
  }
});
