import t from "tap";
import { SeededRng } from "../../../src/base/rng.ts";
import { newMessage } from "../../../src/raft/core/message.ts";
import { RaftCore } from "../../../src/raft/core/raft-core.ts";
import {
  type ConfChange,
  type ConfChangeSingle,
  EMPTY_CONF_STATE,
  type Message,
  type Transition,
} from "../../../src/raft/core/types.ts";
import { bytes, TEST_CONFIG, TestCluster, type TestNode } from "../../support/raft-cluster.ts";

function change(
  changes: readonly ConfChangeSingle[],
  transition: ConfChange["transition"] = "auto",
): ConfChange {
  return { transition, changes, context: new Uint8Array() };
}

function kinds(messages: readonly Message[]): readonly string[] {
  return messages.map(({ kind, to }) => `${kind} ${to}`);
}

function must<T>(value: T | null | undefined): T {
  if (value === null || value === undefined) throw new Error("there should be one");
  return value;
}

/** Returns a quiet cluster whose leader is node 1. */
function ledByOne(...args: ConstructorParameters<typeof TestCluster>): {
  readonly cluster: TestCluster;
  readonly leader: TestNode;
} {
  const cluster = new TestCluster(...args);
  return { cluster, leader: cluster.elect(1) };
}

t.test("a Ready separates messages that may be sent before the disk write from others", async t => {
  const cluster = new TestCluster(3, { preVote: false });
  const [one, two] = [cluster.node(1).core, cluster.node(2).core];
  one.campaign();
  const campaign = must(one.ready());
  t.strictSame(campaign.hardState, { term: 1, vote: 1, commit: 0 });
  t.strictSame(kinds(campaign.sendNow), []);
  t.strictSame(kinds(campaign.sendAfterPersist), ["vote 2", "vote 3"]);
  t.equal(one.ready(), null, "there is no second Ready before the first one is done");
  two.step(must(campaign.sendAfterPersist[0]));
  const vote = must(two.ready());
  t.strictSame(vote.hardState, { term: 1, vote: 1, commit: 0 });
  t.strictSame(kinds(vote.sendAfterPersist), ["vote-resp 1"]);
  one.step(must(vote.sendAfterPersist[0]));
  t.equal(
    one.status().role,
    "candidate",
    "the candidate's own vote counts only when it is on its disk",
  );
  one.advance(campaign);
  t.equal(one.status().role, "leader");
  const office = must(one.ready());
  t.strictSame(
    kinds(office.sendNow),
    ["app 2", "app 3"],
    "the leader sends entries while it writes them",
  );
  t.equal(office.entries.length, 1, "the new leader has one empty entry of its term");
});

t.test("a leader counts its own copy only when it is on disk", async t => {
  const { cluster, leader } = ledByOne(1);
  leader.core.propose([bytes("x")]);
  const before = leader.status.commit;
  const ready = must(leader.core.ready());
  t.equal(leader.status.commit, before);
  t.strictSame(ready.committed, []);
  leader.core.advance(ready);
  t.equal(leader.status.commit, before + 1);
  cluster.settle();
  t.strictSame(leader.values(), ["x"]);
});

t.test("proposals during a Ready are in the next one", async t => {
  const { leader } = ledByOne(3);
  leader.core.propose([bytes("a")]);
  const first = must(leader.core.ready());
  leader.core.propose([bytes("b"), bytes("c")]);
  leader.core.advance(first);
  t.strictSame(
    leader.core.ready()?.entries.map(({ index }) => index),
    [3, 4],
  );
  t.throws(() => leader.core.advance(first), /invariant/, "a Ready can be advanced only once");
});

t.test("proposals are refused with a reason", async t => {
  const { cluster, leader } = ledByOne(3, { maxEntryBytes: 10, maxUncommittedBytes: 15 });
  const reason = (result: ReturnType<TestNode["core"]["propose"]>): string =>
    result.ok ? "" : result.reason;
  t.equal(reason(leader.core.propose([bytes("12345678901")])), "too-large");
  t.equal(reason(leader.core.propose([bytes("1234567890")])), "");
  t.equal(reason(leader.core.propose([bytes("123456")])), "too-much-uncommitted");
  t.equal(
    reason(leader.core.propose([bytes("")])),
    "",
    "an empty entry does not count for the limit",
  );
  cluster.settle();
  t.equal(
    reason(leader.core.propose([bytes("123456")])),
    "",
    "committed entries do not count for the limit",
  );
  leader.core.transferLeadership(2);
  t.equal(reason(leader.core.propose([bytes("x")])), "transferring");
});

t.test("a conf change must be applied before the next one", async t => {
  const { cluster, leader } = ledByOne(3);
  const add = change([{ op: "add-learner", id: 4 }]);
  t.match(leader.core.proposeConfChange(add), { ok: true });
  const second = leader.core.proposeConfChange(change([{ op: "add-learner", id: 5 }]));
  t.match(second, { ok: false, reason: "conf-change-pending" });
  cluster.settle();
  t.strictSame(leader.conf.learners, [4]);
  const none = leader.core.proposeConfChange(change([]));
  t.match(
    none,
    { ok: false, reason: "conf-change-invalid" },
    "a change without members is refused outside of a joint configuration",
  );
  const removeAll = [1, 2, 3].map(id => ({ op: "remove", id }) as const);
  t.match(leader.core.proposeConfChange(change(removeAll)), { reason: "conf-change-invalid" });
});

t.test("a leader refuses conf changes before its first own commit", async t => {
  const cluster = new TestCluster(3, { preVote: false });
  cluster.node(1).core.campaign();
  cluster.send(cluster.node(1).begin());
  cluster.send(cluster.node(1).persist(() => []));
  for (const message of cluster.messages.splice(0)) cluster.deliver(message);
  cluster.process(cluster.node(2));
  for (const message of cluster.messages.splice(0)) cluster.deliver(message);
  const { core } = cluster.node(1);
  t.equal(core.status().role, "leader");
  const wanted = change([{ op: "add-learner", id: 4 }]);
  t.match(core.proposeConfChange(wanted), { reason: "conf-change-pending" });
  cluster.settle();
  t.match(core.proposeConfChange(wanted), { ok: true });
});

t.test("a joint change ends automatically unless it must be requested", async t => {
  const { cluster, leader } = ledByOne(3);
  cluster.add(4);
  const swap = [
    { op: "remove", id: 3 },
    { op: "add-voter", id: 4 },
  ] as const;
  leader.core.proposeConfChange(change(swap));
  cluster.settle();
  t.strictSame(leader.conf.voters, [1, 2, 4]);
  t.strictSame(leader.conf.votersOutgoing, []);
  const back = [
    { op: "remove", id: 4 },
    { op: "add-voter", id: 3 },
  ] as const;
  leader.core.proposeConfChange(change(back, "joint-explicit"));
  cluster.settle();
  t.strictSame(leader.conf.votersOutgoing, [1, 2, 4]);
  t.match(leader.core.proposeConfChange(change(back)), { reason: "conf-change-pending" });
  leader.core.proposeConfChange(change([]));
  cluster.settle();
  t.strictSame([leader.conf.voters, leader.conf.votersOutgoing], [[1, 2, 3], []]);
});

t.test("a new member can start from a snapshot that is older than its addition", async t => {
  const { cluster, leader } = ledByOne(3);
  leader.core.propose([bytes("a")]);
  cluster.settle();
  leader.compact(0);
  const joiner = cluster.add(4);
  leader.core.proposeConfChange(change([{ op: "add-learner", id: 4 }]));
  cluster.settle();
  cluster.tick(2);
  t.strictSame(joiner.values(), ["a"]);
  t.strictSame(
    joiner.disk.snapshot?.conf.learners,
    [],
    "the snapshot is older than the new learner",
  );
  t.strictSame(joiner.conf.learners, [4], "the new learner is in the configuration of the log");
  leader.core.proposeConfChange(change([{ op: "add-voter", id: 4 }]));
  cluster.settle();
  t.strictSame(joiner.conf.voters, [1, 2, 3, 4]);
});

t.test("a node that returns after a partition does not replace the leader", async t => {
  const { cluster, leader } = ledByOne(3);
  const { term } = leader.status;
  cluster.isolate(3);
  cluster.tick(100);
  t.equal(cluster.node(3).status.term, term, "pre-votes do not raise the term");
  cluster.heal();
  cluster.tick(5);
  t.strictSame([leader.status.role, leader.status.term], ["leader", term]);
  t.equal(cluster.node(3).status.leaderId, 1);
});

t.test(
  "a leader without a quorum steps down, and its followers ignore candidates until then",
  async t => {
    const { cluster, leader } = ledByOne(3);
    cluster.isolate(1);
    cluster.tick(20);
    t.equal(leader.status.role === "leader", false);
    t.equal(leader.status.leaderId, 0);
    cluster.heal();
    cluster.tickUntil("a leader", () => cluster.leader !== undefined);
    const { id, status } = cluster.mustLead();
    const follower = cluster.node(id === 2 ? 3 : 2);
    const { vote } = follower.status;
    const request = { from: 1, to: follower.id, term: status.term + 5, index: 99, logTerm: 99 };
    follower.core.step(newMessage("vote", request));
    t.strictSame([follower.status.vote, follower.status.term], [vote, status.term]);
  },
);

t.test("at rest, a member answers one heartbeat between two checks of the quorum", async t => {
  const { electionTicks } = TEST_CONFIG;
  const heartbeatTicks = 3;
  const { cluster, leader } = ledByOne(3, { heartbeatTicks });
  cluster.tick(2 * electionTicks);
  const follower = cluster.node(2);
  const answered: boolean[] = [];
  for (let tick = 0; tick < 3 * electionTicks; tick += 1) {
    leader.core.tick();
    const ready = leader.core.ready();
    if (ready === null) continue;
    leader.core.advance(ready);
    for (const message of ready.sendNow.filter(({ to }) => to === follower.id)) {
      follower.core.step(message);
      const answer = follower.core.ready();
      answered.push(answer !== null);
      if (answer === null) continue;
      follower.core.advance(answer);
      for (const one of answer.sendNow) leader.core.step(one);
    }
  }
  t.equal(answered.length, Math.floor((3 * electionTicks) / heartbeatTicks));
  t.equal(answered.filter(Boolean).length, 3);
  t.equal(leader.status.role, "leader");
  leader.core.readIndex("read");
  const round = must(leader.core.ready());
  t.strictSame(
    round.sendNow.map(({ noAnswer }) => noAnswer),
    [false, false],
    "a read needs answers",
  );
});

t.test("a core tells how long it needs no ticks", async t => {
  const { electionTicks } = TEST_CONFIG;
  const heartbeatTicks = 3;
  const { cluster, leader } = ledByOne(3, { heartbeatTicks });
  const follower = cluster.node(2);
  const { term } = leader.status;
  follower.core.step(newMessage("heartbeat", { from: 1, to: 2, term, noAnswer: true }));
  t.equal(follower.core.ticksAhead, electionTicks - heartbeatTicks);
  for (const { core } of [leader, follower]) {
    for (let round = 0; round < 3 * electionTicks; round += 1) {
      const { ticksAhead } = core;
      t.ok(ticksAhead >= 1);
      for (let tick = 1; tick < ticksAhead; tick += 1) {
        core.tick();
        t.equal(core.ready(), null, "a tick before had no effect");
      }
      core.tick();
      const ready = core.ready();
      if (ready !== null) core.advance(ready);
    }
  }
});

t.test("removed members and strangers do no harm", async t => {
  const { cluster, leader } = ledByOne(3);
  cluster.isolate(3);
  leader.core.proposeConfChange(change([{ op: "remove", id: 3 }]));
  cluster.settle();
  const { term } = leader.status;
  cluster.heal();
  cluster.tick(100);
  t.strictSame([leader.status.role, leader.status.term], ["leader", term]);
  t.strictSame(leader.conf.voters, [1, 2]);
  const { commit } = leader.status;
  const claim = { from: 3, to: 1, term, index: 999 };
  leader.core.step(newMessage("app-resp", claim));
  leader.core.step(newMessage("app-resp", { ...claim, from: 2, to: 7 }));
  leader.core.step(newMessage("heartbeat", { from: 9, to: 1, term: 0 }));
  leader.core.step(newMessage("hup", { from: 2, to: 1, term }));
  t.strictSame([leader.status.commit, leader.status.term], [commit, term]);
});

t.test("votes of strangers count only while there is no leader", async t => {
  const { cluster, leader } = ledByOne(3);
  const follower = cluster.node(2);
  const { term, lastIndex } = follower.status;
  const entries = [
    { index: lastIndex + 1, term: term + 1, kind: "normal", data: bytes("z") },
  ] as const;
  const last = { index: lastIndex, logTerm: term };
  const append = newMessage("app", { from: 9, to: 2, term: term + 1, ...last, entries });
  for (const node of [leader, follower]) {
    node.core.step({ ...append, to: node.id });
    node.core.step(newMessage("vote", { from: 9, to: node.id, term: term + 1, ...last }));
    t.match(node.status, { term, lastIndex, leaderId: leader.id }, "the leader and its term stay");
  }
  // The others may have added and elected member 9 while this one was cut off.
  cluster.isolate(2);
  cluster.tick(30);
  follower.core.step({ ...append, term: follower.status.term + 1 });
  t.match(follower.status, { leaderId: 9, lastIndex: lastIndex + 1 });
  follower.core.step(newMessage("heartbeat", { from: 9, to: 2, term: follower.status.term }));
  t.equal(
    follower.status.leaderId,
    9,
    "the follower accepts further messages of the leader that it has found",
  );
});

t.test("leadership moves to the target when it has the log", async t => {
  const { cluster, leader } = ledByOne(3);
  leader.core.propose([bytes("x")]);
  leader.core.transferLeadership(3);
  cluster.settle();
  t.equal(cluster.node(3).status.role, "leader");
  t.equal(leader.status.leaderId, 3);
  cluster.node(3).core.transferLeadership(9);
  t.match(
    cluster.node(3).core.propose([bytes("y")]),
    { ok: true },
    "a transfer to an unknown member does not stop writes",
  );
});

t.test("a transfer of leadership ends after an election timeout", async t => {
  const { cluster, leader } = ledByOne(3);
  cluster.isolate(3);
  leader.core.transferLeadership(3);
  t.match(leader.core.propose([bytes("x")]), { reason: "transferring" });
  cluster.tick(10);
  t.equal(leader.status.transferTarget, 0);
  t.match(leader.core.propose([bytes("x")]), { ok: true });
});

t.test("reads are confirmed at the leader and through followers", async t => {
  const { cluster, leader } = ledByOne(3);
  leader.core.propose([bytes("x")]);
  cluster.settle();
  const { commit } = leader.status;
  leader.core.readIndex("mine");
  cluster.node(2).core.readIndex("theirs");
  cluster.settle();
  t.strictSame(leader.reads, [{ index: commit, context: "mine" }]);
  t.strictSame(cluster.node(2).reads, [{ index: commit, context: "theirs" }]);
  cluster.isolate(1);
  leader.core.readIndex("cut off");
  cluster.tick(30);
  t.equal(leader.reads.length, 1, "the read waits, because nobody has confirmed the leader");
});

t.test("the messages in flight to a follower are limited", async t => {
  const { cluster, leader } = ledByOne(2, { maxInflightMessages: 3, maxMessageBytes: 1 });
  cluster.messages = [];
  for (let i = 0; i < 10; i += 1) leader.core.propose([bytes(`v${i}`)]);
  const apps = leader.begin().filter(({ kind }) => kind === "app");
  t.equal(apps.length, 3);
  const follower = leader.status.progress.find(({ id }) => id === 2);
  t.match(follower, { paused: true, inflightMessages: 3, inflightFull: true });
  cluster.send(apps);
  cluster.send(leader.persist(() => []));
  cluster.settle();
  t.equal(cluster.node(2).values().length, 10);
});

t.test("a follower that has lost acknowledged entries reports it", async t => {
  const { cluster, leader } = ledByOne(3);
  leader.core.propose([bytes("x")]);
  cluster.settle();
  const { term, commit } = leader.status;
  cluster.node(2).disk.entries = [];
  cluster.node(2).disk.hardState = { term, vote: 1, commit: 0 };
  cluster.node(2).crash();
  const beat = newMessage("heartbeat", { from: 1, to: 2, term, commit });
  t.throws(() => cluster.node(2).core.step(beat), {
    code: "data_loss",
    message: /join it again as a new one/,
  });
});

t.test("all members ignore a change that cannot be applied", async t => {
  const { leader } = ledByOne(3);
  const before = leader.conf;
  t.strictSame(leader.core.applyConfChange(change([])), before);
});

t.test("election timeouts are spread over [n, 2n) ticks", async t => {
  const ticksToCampaign = (seed: number): number => {
    const cluster = new TestCluster(1, { seed, preVote: false });
    const { core } = cluster.node(1);
    let ticks = 0;
    for (; core.status().term === 0 && ticks < 100; ticks += 1) core.tick();
    return ticks;
  };
  const seen = new Set(Array.from({ length: 200 }, (_, seed) => ticksToCampaign(seed)));
  t.equal(Math.min(...seen), 10);
  t.equal(Math.max(...seen), 19);
});

t.test("the trace contains all transitions", async t => {
  const trace: Transition[] = [];
  const conf = { ...EMPTY_CONF_STATE, voters: [1, 2, 3] };
  const snapshot = { index: 5, term: 2, conf };
  const hardState = { term: 2, vote: 0, commit: 5 };
  const core = new RaftCore(
    { ...TEST_CONFIG, id: 1 },
    {
      rng: new SeededRng(1),
      initial: { hardState, conf, snapshot, entries: [], applied: 5 },
      trace: transition => trace.push(transition),
    },
  );
  const persist = (): void => {
    for (let ready = core.ready(); ready !== null; ready = core.ready()) {
      core.advance(ready);
      const last = ready.committed.at(-1);
      if (last !== undefined) core.applied(last.index);
    }
  };
  core.step(newMessage("vote", { from: 2, to: 1, term: 3, index: 5, logTerm: 2 }));
  core.step(newMessage("heartbeat", { from: 2, to: 1, term: 3 }));
  core.step(newMessage("forget-leader", {}));
  core.campaign();
  persist();
  core.step(newMessage("pre-vote-resp", { from: 3, to: 1, term: 4 }));
  persist();
  core.step(newMessage("vote-resp", { from: 3, to: 1, term: 4 }));
  persist();
  core.step(newMessage("app-resp", { from: 3, to: 1, term: 4, index: 6 }));
  persist();
  core.transferLeadership(3);
  core.applyConfChange(change([{ op: "add-learner", id: 4 }]));
  core.step(newMessage("check-quorum", {}));
  core.step(newMessage("check-quorum", {}));
  t.strictSame(
    trace.map(({ event, term, role, peer }) => `${event} ${term} ${role} ${peer}`),
    [
      "follower 3 follower 0",
      "vote granted 3 follower 2",
      "pre-candidate 3 pre-candidate 0",
      "candidate 4 candidate 0",
      "leader 4 leader 0",
      "transfer begun 4 leader 3",
      "membership applied 4 leader 0",
      "no quorum heard 4 leader 0",
      "follower 4 follower 0",
    ],
  );
  t.match(trace.at(-1), { vote: 1, leaderId: 0, lastIndex: 6, commit: 6 });
});
