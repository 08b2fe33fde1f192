import { setMaxListeners } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessage } from "../../../src/base/errors.ts";
import { UndoStory } from "./story.ts";

/** Plays months of a project: `node test/sim/undo/seeds.ts FIRST COUNT DAYS`. */

const SHOWN_STEPS = 8;
const [first = 1, count = 2, days = 60] = process.argv.slice(2).map(Number);
// `up` leaves its note there.
const dir = mkdtempSync(join(tmpdir(), "swarmd-undo-"));
Object.assign(process.env, { TMPDIR: dir, TZ: "UTC" });
setMaxListeners(0);

for (let seed = first; seed < first + count && !process.exitCode; seed += 1) {
  const story = new UndoStory(seed);
  try {
    await story.play(days);
    const counts = [...story.counts].map(([name, times]) => `${name}: ${times}`).sort();
    process.stdout.write(`seed ${seed} passes with ${counts.join(", ")}\n`);
  } catch (error) {
    process.stdout.write(
      `${story.trace.slice(-SHOWN_STEPS).join("\n")}\nseed ${seed} breaks ${errorMessage(error)}\n`,
    );
    process.exitCode = 1;
  }
}
rmSync(dir, { recursive: true });
