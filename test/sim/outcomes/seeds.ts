import { setMaxListeners } from "node:events";
import { simulateCell } from "./cell.ts";
import { HAZARDS, ROWS } from "./table.ts";

/** Prints a line of JSON for each cell of the table, row by row. */

setMaxListeners(0);
for (const row of ROWS) {
  for (const hazard of HAZARDS)
    process.stdout.write(`${JSON.stringify(await simulateCell(row, hazard))}\n`);
}
