import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildSimulator } from "./bundle.ts";
import type { CellResult } from "./interruptions/seeds.ts";

/** Each operation that interrupts services meets each hazard. `SWARMD_CELLS=TEXT` chooses cells by name. */

t.setTimeout(NO_TIMEOUT);

t.test("services stop late and in order, and start in order", async t => {
  const simulator = await buildSimulator(new Map(), { interruptions: true });
  t.teardown(() => simulator.remove());
  const { code, output: lines } = await simulator.run([process.env["SWARMD_CELLS"] ?? ""]);
  if (code !== 0) throw new Error(lines);
  for (const line of lines.trim().split("\n")) {
    const { name, fault, output }: CellResult = JSON.parse(line);
    t.equal(fault, "", name, { output });
  }
});
