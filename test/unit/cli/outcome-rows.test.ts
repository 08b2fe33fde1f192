import t from "tap";
import { addCommands, newContext, newProgram } from "../../../cli/program.ts";
import { ONLY_IN_LAB, ROWS, WITHOUT_OUTCOME } from "../../sim/outcomes/table.ts";

t.test("each command has a row, or is listed as having no outcome", async t => {
  const program = newProgram();
  await addCommands(program, newContext(program, new AbortController().signal));
  const commands = program.commands.flatMap(parent =>
    parent.commands.length === 0
      ? parent.name()
      : parent.commands.map(one => `${parent.name()} ${one.name()}`),
  );
  const listed = [
    ...new Set(ROWS.map(({ command }) => command)),
    ...Object.keys(ONLY_IN_LAB),
    ...Object.entries(WITHOUT_OUTCOME).flatMap(([parent, names]) =>
      names.split(" ").map(name => `${parent} ${name}`.trim()),
    ),
  ];
  t.strictSame(listed.sort(), commands.sort(), "see test/sim/outcomes/table.ts");
});
