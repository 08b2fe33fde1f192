import { setMaxListeners } from "node:events";
import { errorMessage } from "../../../src/base/errors.ts";
import { enter } from "../project/stand-ins/present.ts";
import { Cell } from "./cell.ts";
import { HAZARDS, type Hazard, OPERATIONS, type Operation } from "./table.ts";

/** Prints a line of JSON for each cell of the table. An argument chooses the cells whose names contain it. */

const LONGEST_RUN_MS = 30 * 60_000;

export interface CellResult {
  readonly name: string;
  /** Empty if the cluster has kept all rules. */
  readonly fault: string;
  /** Of the last command. */
  readonly output: string;
}

async function simulate(name: string, operation: Operation, hazard: Hazard): Promise<CellResult> {
  const cell = new Cell(operation);
  const { world, witness } = cell.scene.cluster;
  const ends: string[] = [];
  enter(cell.scene);
  world.after(0, async () => void ends.push(await cell.play(hazard).then(() => "", errorMessage)));
  await world.run(
    LONGEST_RUN_MS,
    () => ends.length > 0 || world.spins || witness.violation !== null,
  );
  const fault = witness.violation?.text ?? ends[0] ?? "it does not end";
  return { name, fault, output: cell.scene.commands.at(-1)?.output ?? "" };
}

setMaxListeners(0);
for (const operation of OPERATIONS) {
  for (const hazard of HAZARDS) {
    const name = `${operation.line}: ${hazard.name}`;
    if (name.includes(process.argv[2] ?? ""))
      process.stdout.write(`${JSON.stringify(await simulate(name, operation, hazard))}\n`);
  }
}
