import type { Mutant } from "./catalog.ts";

/** Faults that release 0.3 had, for `--project`. `npm test` only runs the first; `--seed` takes a `foundBy`. */
export const PROJECT_MUTANTS: readonly Mutant[] = [
  {
    name: "compose-wait-flag",
    what: "`compose up -d --wait` does not wait",
    foundBy: 1,
    edits: [{ file: "cli/compose/up.ts", from: " && flags.wait !== true;", to: ";" }],
  },
  {
    name: "slow-start-update",
    what: "the old task stops before the new one listens",
    foundBy: 21,
    edits: [
      {
        file: "src/orchestrator/core/restart.ts",
        from: "portsToAwait(draft, key, specVersion)",
        to: "[]",
      },
    ],
  },
  {
    name: "deploy-kills-migration",
    what: "a deployment or rollback stops a job that runs",
    foundBy: 17,
    edits: [
      {
        file: "src/features/releases/core/running-jobs.ts",
        from: "if (job === undefined)",
        to: "if (true)",
      },
    ],
  },
  {
    name: "exit-zero-release",
    what: "any service of a project that exits with 0 at once has done its work",
    foundBy: 4,
    edits: [
      {
        file: "src/model/service/lifetime.ts",
        from: 'if (isJob) return "once";',
        to: 'if (isJob || isCompose) return "once";',
      },
      {
        file: "src/model/service/role.ts",
        from: 'if (task.status.state !== "complete") return false;',
        to: "return false;",
      },
    ],
  },
  {
    name: "up-twice",
    what: "a second `compose up` of the same files ignores the open release",
    foundBy: 958,
    edits: [
      {
        file: "cli/releases/release-wait.ts",
        from: " number = found.number;",
        to: " number = made;",
      },
    ],
  },
  {
    name: "rollback-old-external-secret",
    what: "a rollback brings back a password that was replaced",
    foundBy: 203,
    edits: [
      { file: "src/features/releases/core/steps.ts", from: "? id : row.id;", to: "? id : id;" },
    ],
  },
  {
    name: "bucket-init-overwrites",
    what: "a repository that cannot be read is created anew",
    foundBy: 503,
    edits: [
      {
        file: "src/features/backups/catalog.ts",
        from: "if (!isRecorded) return repository.create();",
        to: "return repository.restic.reach().catch(() => repository.restic.init());",
      },
    ],
  },
  {
    name: "restore-two-moments",
    what: "each uploaded snapshot counts, and each volume gets its own newest one",
    foundBy: null,
    edits: [
      {
        file: "src/features/backups/repository.ts",
        from: "completeIn(snapshots, receipts, this.#clock.nowMs())",
        to: "snapshots.toReversed()",
      },
      { file: "src/features/backups/core/choice.ts", from: "members.some(belongs)", to: "false" },
    ],
  },
  {
    name: "backup-task-stops-in-pause",
    what: "a backup counts although a container has run during its pause",
    foundBy: 325,
    edits: [
      { file: "src/features/backups/host/pause.ts", from: "await check(end.atMs);", to: "" },
      { file: "src/features/backups/host/pause.ts", from: "failure ??= notResumed;", to: "" },
    ],
  },
];
