import type { Mutant } from "./catalog.ts";

const ARMING = "src/features/standby/core/arming.ts";
const EVIDENCE = "src/features/standby/core/evidence.ts";
const GATES = "src/features/standby/host/gates.ts";
const LEASE = "src/features/standby/lease.ts";

/** Bugs in the lease of a standby. */
export const STANDBY_MUTANTS: readonly Mutant[] = [
  {
    name: "promote-within-lease",
    what: "the leader promotes before the lease has ended",
    foundBy: 64,
    edits: [{ file: ARMING, from: "LEASE_MS + 5_000", to: "LEASE_MS - 5_000" }],
  },
  {
    name: "promote-unarmed",
    what: "the leader promotes a standby that is not armed",
    foundBy: 38,
    edits: [{ file: ARMING, from: "!isArmed || copy === null", to: "copy === null" }],
  },
  {
    name: "lease-from-renewal",
    what: "the lease counts from its renewal, and not from the snapshot",
    foundBy: 23,
    edits: [
      {
        file: GATES,
        from: "const untilMs = ticket.atMs + LEASE_MS;",
        to: "const untilMs = this.#deps.clock.monoMs() + LEASE_MS;",
      },
    ],
  },
  {
    name: "arm-without-gate",
    what: "a round is armed although the gate was not limited",
    foundBy: 64,
    edits: [{ file: LEASE, from: "blocker ?? gate.refusal", to: 'blocker ?? ""' }],
  },
  {
    name: "open-without-commit",
    what: "the gate opens although the row is still armed",
    foundBy: 38,
    edits: [
      {
        file: LEASE,
        from: 'await this.#deps.store.submit([patchOf("standbys", row, fields)], signal);',
        to: "",
      },
    ],
  },
  {
    name: "late-open",
    what: "an order to open is obeyed after the next arming",
    foundBy: null,
    edits: [{ file: GATES, from: "limits > ticket.limits", to: "limits < 0" }],
  },
  {
    name: "start-while-armed",
    what: "a container starts without a gate while the standby is armed",
    foundBy: 38,
    edits: [{ file: GATES, from: "() => this.#gatesOf(names).length === 0", to: "() => true" }],
  },
  {
    name: "forgotten-gates",
    what: "a daemon that restarts takes its gates for open",
    foundBy: null,
    edits: [
      {
        file: GATES,
        from: "this.#deps.rules.load().then(names =>",
        to: "Promise.resolve([]).then(names =>",
      },
    ],
  },
  {
    name: "no-disarming",
    what: "a late round silences the service",
    foundBy: 122,
    edits: [{ file: LEASE, from: "!gate.mustOpen && ", to: "" }],
  },
  {
    name: "stop-while-armed",
    what: "a daemon that stops in order leaves its gates limited",
    foundBy: 24,
    edits: [{ file: GATES, from: "gate.askedAtMs < sinceMs", to: "true" }],
  },
  {
    name: "trust-after-power-cut",
    what: "a copy still counts as verified after a power cut of its host",
    foundBy: 42,
    edits: [{ file: EVIDENCE, from: "before.chain?.epochs === epochs", to: "before.chain" }],
  },
  {
    name: "arm-unverified",
    what: "a copy is armed although it is not verified",
    foundBy: 19,
    edits: [{ file: ARMING, from: "row.copy && whyUnreliable(row.copy)", to: "null" }],
  },
  {
    name: "arm-without-image",
    what: "a standby is armed although it lacks the image",
    foundBy: 19,
    edits: [
      {
        file: "src/features/standby/rounds.ts",
        from: "copy, missingImage }",
        to: "copy, missingImage: null }",
      },
    ],
  },
  {
    name: "lease-by-snapshot",
    what: "the leader counts the lease from the first record of a snapshot that is recorded again",
    foundBy: 72,
    edits: [
      {
        file: LEASE,
        from: "record !== this.#seen.record",
        to: "!this.#seen.record?.startsWith(copy?.round ?? ' ')",
      },
    ],
  },
  {
    name: "changes-unseen",
    what: "a snapshot is recorded again although the volume has changed",
    foundBy: 23,
    edits: [{ file: EVIDENCE, from: "home.isUnchanged === true &&", to: "" }],
  },
  {
    name: "no-detour",
    what: "a node that cannot reach the leader tries no other way",
    foundBy: 10,
    edits: [{ file: "src/worker/session/client.ts", from: "relay === undefined ?", to: "true ?" }],
  },
];
