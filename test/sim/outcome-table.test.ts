import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildSimulator } from "./bundle.ts";
import { type CellResult, HAZARDS, type Hazard, ROWS, type Row } from "./outcomes/table.ts";

/** Each command that starts or replaces tasks meets each hazard, in the simulator. */

t.setTimeout(NO_TIMEOUT);

/** What the output of a failure says. Null if the command must succeed. */
function failureOf(
  { wayBack, isSuperseded, isProven }: Row,
  hazard: Hazard,
): readonly RegExp[] | null {
  if (hazard === "late crash")
    return isProven ? null : [/non-zero exit \(1\)|a new task did not run/];
  if (hazard === "500") return wayBack && [/shop\.example\.com answers with 500/, wayBack];
  return hazard === "other deployment" && isSuperseded ? [/another deployment has/] : null;
}

t.test("each command reports what has become of its services", async t => {
  const simulator = await buildSimulator(new Map(), { outcomes: true });
  t.teardown(() => simulator.remove());
  const { code, output } = await simulator.run([]);
  if (code !== 0) throw new Error(output);
  const lines = output.split("\n");
  for (const row of ROWS) {
    for (const hazard of HAZARDS) {
      const cell: CellResult = JSON.parse(lines.shift() ?? "");
      const name = `${row.command} ${row.args ?? ""}: ${hazard}`;
      const failure = failureOf(row, hazard);
      const evidence =
        row.wasStopped && hazard === "slow start" ? { output: /warning: .* 503/ } : { status: 200 };
      t.match(cell, failure ? { code: 1 } : { code: 0, ...evidence }, name, {
        output: cell.output,
      });
      for (const text of failure ?? []) t.match(cell.output, text, name);
    }
  }
});
