import t from "tap";
import { newMessage } from "../../../src/raft/core/message.ts";
import { EMPTY_CONF_STATE, type Entry, type Ready } from "../../../src/raft/core/types.ts";
import { Witness } from "../../sim/witness.ts";

/** Tests which events the simulator's witness reports as faults, where no mutant shows it. */

const MEMBER = 9;

function entry(index: number, term: number, text = "x"): Entry {
  return { index, term, kind: "normal", data: Buffer.from(text) };
}

/** A member with one entry of term 1 on its disk. It also knows about `term`. */
function withOneEntry(term: number): Witness {
  const witness = new Witness();
  const hardState = { term, vote: 0, commit: 0 };
  witness.wrote(MEMBER, { snapshot: null, entries: [entry(1, 1)], hardState });
  return witness;
}

t.test("an acknowledgement of an entry that is not on disk is a fault", async t => {
  const witness = withOneEntry(1);
  witness.sent(MEMBER, newMessage("app-resp", { from: MEMBER, to: 2, term: 1, index: 1 }));
  t.equal(witness.violation, null);
  witness.sent(MEMBER, newMessage("app-resp", { from: MEMBER, to: 2, term: 1, index: 2 }));
  t.equal(witness.violation?.checker, "acknowledged-is-durable");
});

t.test("a late acknowledgement of replaced entries is none", async t => {
  const witness = withOneEntry(3);
  witness.sent(MEMBER, newMessage("app-resp", { from: MEMBER, to: 2, term: 1, index: 2 }));
  t.equal(witness.violation, null);
});

t.test("after a crash, a disk has the synced data, with or without the open write", async t => {
  const identity = { clusterId: "c", raftId: MEMBER };
  const hardState = { term: 1, vote: 0, commit: 0 };
  const stored = { identity, hardState, snapshot: null };
  const back = (entries: readonly Entry[], writing: boolean): string | undefined => {
    const witness = withOneEntry(1);
    if (writing) {
      witness.writing(MEMBER, { snapshot: null, entries: [entry(2, 1)], hardState: null });
    }
    witness.opened(MEMBER, { ...stored, entries });
    return witness.violation?.checker;
  };
  t.equal(back([entry(1, 1)], false), undefined);
  t.equal(back([entry(1, 1)], true), undefined);
  t.equal(back([entry(1, 1), entry(2, 1)], true), undefined);
  t.equal(back([entry(1, 1), entry(2, 1)], false), "durable-stays-durable");
  t.equal(back([], false), "durable-stays-durable");
  t.equal(back([entry(1, 1, "y")], false), "durable-stays-durable");
});

const NOTHING_READY: Ready = {
  softState: null,
  hardState: null,
  entries: [],
  snapshot: null,
  sendNow: [],
  sendAfterPersist: [],
  committed: [],
  readStates: [],
};

t.test("a leader has all entries that were committed before its term", async t => {
  const [first, late] = [1, 2];
  const elect = (term: number): string | undefined => {
    const witness = new Witness();
    const conf = { ...EMPTY_CONF_STATE, voters: [first] };
    const membership = () => ({ conf, before: conf });
    const entries = [entry(1, 1)];
    witness.ready(first, { ...NOTHING_READY, entries }, 1, membership);
    witness.wrote(first, { snapshot: null, entries, hardState: null });
    const hardState = { term: 3, vote: first, commit: 1 };
    witness.ready(first, { ...NOTHING_READY, hardState }, 3, membership);
    const softState = { role: "leader", leaderId: late } as const;
    witness.ready(late, { ...NOTHING_READY, softState }, term, membership);
    return witness.violation?.checker;
  };
  t.equal(elect(2), undefined);
  t.equal(elect(4), "leader-completeness");
});
