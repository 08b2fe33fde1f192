import type { Mutant } from "./catalog.ts";

const STATE = "src/raft/core/state.ts";
const LOG = "src/raft/core/log.ts";
const LEADER = "src/raft/core/leader.ts";
const FOLLOWER = "src/raft/core/follower.ts";
const ELECTION = "src/raft/core/election.ts";
const REPLICATION = "src/raft/core/replication.ts";
const QUORUM = "src/raft/core/quorum.ts";
const TRACKER = "src/raft/core/tracker.ts";
const PROPOSALS = "src/raft/driver/proposals.ts";
const PENDING = "src/raft/driver/pending.ts";
const START = "src/raft/driver/start.ts";
const STORE = "src/state/store.ts";
const GATE = "src/orchestrator/core/start-gate.ts";
const CRON = "src/orchestrator/core/cron-planner.ts";
const ADDRESSES = "src/allocator/core/address-book.ts";

const ELECTION_MUTANTS: readonly Mutant[] = [
  {
    name: "two-votes-a-term",
    what: "a member votes for every candidate that asks",
    foundBy: 9,
    edits: [
      {
        file: ELECTION,
        from: "const isRepeated = state.vote === from;",
        to: "const isRepeated = state.vote === from || !preVote;",
      },
    ],
  },
  {
    name: "votes-for-any-log",
    what: "an election compares only the index of the last entries, not their term",
    foundBy: null,
    edits: [
      {
        file: LOG,
        from: "theirs.term > ours.term || (theirs.term === ours.term && theirs.index >= ours.index)",
        to: "theirs.index >= ours.index",
      },
    ],
  },
  {
    name: "minority-elects",
    what: "half of the voters count as a quorum",
    foundBy: 1,
    edits: [
      { file: QUORUM, from: "Math.floor(size / 2) + 1", to: "Math.max(1, Math.floor(size / 2))" },
    ],
  },
];

const REPLICATION_MUTANTS: readonly Mutant[] = [
  {
    name: "ack-before-persist",
    what: "a follower acknowledges entries that are not on its disk yet",
    foundBy: 1,
    edits: [
      {
        file: STATE,
        from: "else if (PERSIST_FIRST_KINDS.has(kind))",
        to: 'else if (kind !== "app-resp" && PERSIST_FIRST_KINDS.has(kind))',
      },
    ],
  },
  {
    name: "leader-counts-unsynced",
    what: "a leader counts its own entries before they are on its disk",
    foundBy: 1,
    edits: [
      {
        file: REPLICATION,
        from: "  log.append(entries);\n",
        to: "  log.append(entries);\n  state.tracker.progress(state.id)?.maybeUpdate(log.lastIndex);\n  maybeCommit(state);\n",
      },
    ],
  },
  {
    name: "ack-before-quorum",
    what: "a client gets its answer when the leader has the entry",
    foundBy: 1,
    edits: [
      {
        file: PROPOSALS,
        from: "        proposal.handedOver = true;\n        this.#pending",
        to: "        proposal.handedOver = true;\n        proposal.deferred.resolve({ ok: true, index: result.index + i });\n        this.#pending",
      },
    ],
  },
  {
    name: "old-term-by-count",
    what: "an entry of an earlier term is committed by counting copies (Figure 8)",
    foundBy: null,
    edits: [
      {
        file: REPLICATION,
        from: " || log.term(index) !== term) return false",
        to: ") return false",
      },
    ],
  },
  {
    name: "other-term-accepted",
    what: "entries match if their index is equal, whatever their term",
    foundBy: 6,
    edits: [
      {
        file: LOG,
        from: "    return this.term(position.index) === position.term;\n",
        to: "    return this.term(position.index) !== undefined;\n",
      },
    ],
  },
  {
    name: "truncates-on-any-append",
    what: "an old message removes all later entries, also acknowledged ones",
    foundBy: 7,
    edits: [
      {
        file: LOG,
        from: "entries.findIndex(entry => !this.matches(entry))",
        to: "entries.findIndex(entry => entry.index > this.#committed)",
      },
    ],
  },
  {
    name: "truncates-committed",
    what: "committed entries can be replaced",
    foundBy: null,
    edits: [
      { file: FOLLOWER, from: "if (index < log.committed)", to: "if (index < 0)" },
      {
        file: LOG,
        from: "entries.findIndex(entry => !this.matches(entry))",
        to: "entries.findIndex(entry => entry.index > 0)",
      },
      {
        file: LOG,
        from: "assert(first.index > this.#committed, ",
        to: "assert(first.index > 0, ",
      },
    ],
  },
  {
    name: "heartbeat-commits-all",
    what: "a heartbeat carries the commit index to members that lack the entries",
    foundBy: 1,
    edits: [
      {
        file: REPLICATION,
        from: "Math.min(progress.match, state.log.committed)",
        to: "Math.max(0, state.log.committed)",
      },
    ],
  },
];

const MEMBERSHIP_MUTANTS: readonly Mutant[] = [
  {
    name: "change-without-own-commit",
    what: "a new leader changes the members before it has committed anything",
    foundBy: null,
    edits: [
      {
        file: LEADER,
        from: "if (pending || !hasCommittedInTerm(state))",
        to: "if (pending)",
      },
      { file: LEADER, from: "  state.pendingConfIndex = state.log.lastIndex;\n", to: "" },
    ],
  },
  {
    name: "learner-counts",
    what: "a learner's copy counts for the quorum",
    foundBy: null,
    edits: [
      {
        file: TRACKER,
        from: "return jointCommitted(this.#membership.voters, id",
        to: "const { voters, learners } = this.#membership;\n    const incoming = new Set([...voters.incoming, ...learners]);\n    return jointCommitted({ ...voters, incoming }, id",
      },
    ],
  },
  {
    name: "joint-uses-new-half",
    what: "in a joint membership only the new half must agree",
    foundBy: null,
    edits: [
      {
        file: QUORUM,
        from: "    majorityCommitted(voters.outgoing, acked),\n",
        to: "",
      },
    ],
  },
  {
    name: "snapshot-forgets-members",
    what: "a member that gets a snapshot keeps its old list of members",
    foundBy: null,
    edits: [{ file: FOLLOWER, from: "  state.tracker.replace(conf, log.lastIndex);\n", to: "" }],
  },
];

const READ_MUTANTS: readonly Mutant[] = [
  {
    name: "read-without-quorum",
    what: "a leader answers a read without asking the others",
    foundBy: null,
    edits: [
      {
        file: REPLICATION,
        from: "} else if (state.tracker.isOnlyVoter(state.id)) {",
        to: "} else if (state.tracker.isVoter(state.id)) {",
      },
    ],
  },
  {
    name: "lease-read",
    what: "a leader answers reads within a lease that it counts in its own ticks",
    foundBy: null,
    edits: [
      {
        file: REPLICATION,
        from: "} else if (state.tracker.isOnlyVoter(state.id)) {",
        to: "} else if (state.tracker.isOnlyVoter(state.id) || state.tracker.quorumActive()) {",
      },
    ],
  },
  {
    name: "read-before-apply",
    what: "a confirmed read does not wait for its index to be applied",
    foundBy: 17,
    edits: [
      {
        file: "src/raft/driver/reads.ts",
        from: "filter(read => read.index <= index)",
        to: "filter(read => read.index <= index + 1_000)",
      },
    ],
  },
];

const APPLY_MUTANTS: readonly Mutant[] = [
  {
    name: "other-entry-answers",
    what: "a client gets a result although another entry has replaced its own",
    foundBy: null,
    edits: [{ file: PENDING, from: "if (pending.term === term)", to: "if (pending.term > 0)" }],
  },
  {
    name: "apply-skipped",
    what: "after a restart, committed entries count as applied",
    foundBy: 1,
    edits: [
      {
        file: START,
        from: "applied: snapshot?.index ?? 0,",
        to: "applied: Math.max(snapshot?.index ?? 0, hardState.commit),",
      },
    ],
  },
  {
    name: "apply-twice",
    what: "an entry is applied twice",
    foundBy: 1,
    edits: [
      {
        file: "src/raft/driver/applier.ts",
        from: "    const result = this.#execute(entry);\n",
        to: '    const result = this.#execute(entry);\n    if (entry.kind === "normal" && index % 16 === 0) this.#execute(entry);\n',
      },
    ],
  },
  {
    name: "apply-by-own-clock",
    what: "a member writes its own time into rows when it applies them",
    foundBy: 1,
    edits: [
      {
        file: STORE,
        from: "applyTransaction(this.#view.tables, decoded.tx, entry.index)",
        to: "applyTransaction(this.#view.tables, { ...decoded.tx, nowMs: this.#clock.nowMs() }, entry.index)",
      },
    ],
  },
  {
    name: "snapshot-late-image",
    what: "the content of a snapshot is newer than its index",
    foundBy: 2,
    edits: [
      {
        file: "src/raft/driver/snapshots.ts",
        from: "    const chunks = stateMachine.snapshot();\n",
        to: '    await new Promise<void>(done => clock.setTimer("late", 5, done));\n    const chunks = stateMachine.snapshot();\n',
      },
    ],
  },
  {
    name: "allocations-forgotten",
    what: "a new leader does not know which addresses are in use",
    foundBy: null,
    edits: [
      {
        file: ADDRESSES,
        from: '    for (const service of view.table("services").all()) this.#holdService(view, service);\n',
        to: "",
      },
      {
        file: ADDRESSES,
        from: "    for (const task of tasks) if (!isTerminal(task.status.state)) this.#holdTask(view, task);\n",
        to: "",
      },
    ],
  },
];

/** Bugs of consensus, of reads and of applied entries. */
export const RAFT_MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...REPLICATION_MUTANTS,
  ...MEMBERSHIP_MUTANTS,
  ...READ_MUTANTS,
  ...APPLY_MUTANTS,
  {
    name: "order-forgotten",
    what: "tasks of services that wait for others are admitted",
    foundBy: null,
    edits: [
      {
        file: "src/allocator/core/allocator.ts",
        from: "isHeldBack(service, task) ? [] : this.#admit",
        to: "this.#admit",
      },
    ],
  },
  {
    name: "silent-wait",
    what: "a prepared task does not say that it waits for its delay or for the old task",
    foundBy: 1,
    edits: [{ file: GATE, from: 'draft.explain(task, "", textOf(wait));', to: "return;" }],
  },
  {
    name: "reason-flips",
    what: "each plan changes the reason why a task waits",
    foundBy: 1,
    edits: [
      {
        file: GATE,
        from: 'draft.explain(task, "", textOf(wait));',
        to: 'draft.explain(task, "", message === textOf(wait) ? "waits" : textOf(wait));',
      },
    ],
  },
  {
    name: "canary-spreads",
    what: "new tasks get the newest spec during its canary phase",
    foundBy: null,
    edits: [
      {
        file: "src/orchestrator/core/canary.ts",
        from: "if (isUnproven(draft))",
        to: "if (isUnproven(draft) && false)",
      },
    ],
  },
  {
    name: "last-run-only",
    what: "only the last due time of a schedule is stored, so a clock that is set back repeats others",
    foundBy: null,
    edits: [
      {
        file: CRON,
        from: "dueMs === null || !isOpen(state, dueMs)",
        to: "dueMs === null || state.runs[0]?.dueMs === dueMs",
      },
    ],
  },
  {
    name: "identity-guessed-free",
    what: "a replica of a stateful service starts elsewhere when its node is down",
    foundBy: null,
    edits: [
      {
        file: "src/orchestrator/core/nodes.ts",
        from: 'if (nodeId !== "" && nodeOf(view, nodeId) === undefined) return false;',
        to: 'if (nodeId !== "" && isGone(nodeOf(view, nodeId))) return false;',
      },
      {
        file: "src/orchestrator/core/slot-home.ts",
        from: "(isGone(node) || volumesOn(service, slot, node).length > 0)",
        to: "volumesOn(service, slot, node).length > 0",
      },
      {
        file: "src/orchestrator/core/restart.ts",
        from: "if (standIn === undefined || draft.isStateful) return;",
        to: "if (standIn === undefined) return;",
      },
    ],
  },
];
