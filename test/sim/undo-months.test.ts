import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildSimulator, type CommandResult } from "./bundle.ts";
import type { Edit } from "./mutants/copy.ts";
import { editedFiles } from "./mutants/copy.ts";
import type { Rule } from "./undo/rules.ts";

/** Plays months of a project's releases and undos against a model (docs/design/undo.md). */

t.setTimeout(NO_TIMEOUT);

const RELEASES = "src/features/releases/core";

/** Faults that release 0.5 had. */
const MUTANTS: Readonly<Record<string, readonly [Rule, ...Edit[]]>> = {
  "a named release gets its first saved data": [
    "no unnamed loss",
    {
      file: `${RELEASES}/undo-choice.ts`,
      from: "const [only, second] = points;",
      to: "return points[0];",
    },
  ],
  "a repeated undo runs again": [
    "no unnamed loss",
    { file: `${RELEASES}/undo-choice.ts`, from: "return isSame &&", to: "return false &&" },
  ],
  "a run of new code is not recorded": [
    "code and data fit",
    { file: "src/features/releases/ops/deploy.ts", from: "...runs, ...renames", to: "...renames" },
  ],
  "up skips a job whose work was undone": [
    "code and data fit",
    {
      file: "src/features/releases/ops/deploy.ts",
      from: "if (isUndone(service)) return true;",
      to: "",
    },
  ],
  "a scheduled run is never ended": [
    "every restore ends",
    { file: `${RELEASES}/restore-jobs.ts`, from: "[...scheduled, ...oneOffs]", to: "oneOffs" },
  ],
  "a path of the host is not named": [
    "code and data fit",
    {
      file: "src/features/releases/ops/restore-notes.ts",
      from: "[...paths, ...places]",
      to: "places",
    },
  ],
  "a stopped service has one slot": [
    "code and data fit",
    {
      file: "src/model/volumes/users.ts",
      from: "for (const slot of slotsOf(service)) {",
      to: "for (const slot of service.isStopped ? [1] : slotsOf(service)) {",
    },
  ],
  "retention keeps the last backup of a day, however partial": [
    "backups last",
    {
      file: "src/features/backups/core/retention.ts",
      from: "[dated, complete, together]",
      to: "[dated]",
    },
  ],
};

async function play(edits: readonly Edit[]): Promise<CommandResult> {
  const simulator = await buildSimulator(await editedFiles(edits), { undo: true });
  return simulator.run([]).finally(() => simulator.remove());
}

t.test("two projects keep all rules for two months", async t => {
  const { code, output } = await play([]);
  t.equal(code, 0, output);
  t.match(output, /choice: .*restored: \d\d.*undo of the undo/);
});

for (const [what, [rule, ...edits]] of Object.entries(MUTANTS)) {
  t.test(`it is found if ${what}`, async t => {
    t.match((await play(edits)).output.trim().split("\nseed ").at(-1), `breaks ${rule}`);
  });
}
