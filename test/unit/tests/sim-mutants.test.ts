import t from "tap";
import { MUTANTS } from "../../sim/mutants/catalog.ts";
import { edited, editedFiles } from "../../sim/mutants/copy.ts";
import { PROJECT_MUTANTS } from "../../sim/mutants/project.ts";
import { STANDBY_MUTANTS } from "../../sim/mutants/standby.ts";

const FEWEST_MUTANTS = 15;

t.test("each mutant can be applied to the present source", async t => {
  t.ok(MUTANTS.length >= FEWEST_MUTANTS);
  t.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length);
  for (const { name, edits } of [...MUTANTS, ...PROJECT_MUTANTS, ...STANDBY_MUTANTS]) {
    await t.resolves(
      editedFiles(edits),
      `${name}: when the source has moved on, move the edit with it`,
    );
  }
});

t.test("an edit must match exactly once", async t => {
  const edit = { file: "x.ts", from: "a > b", to: "a >= b" };
  t.equal(edited("if (a > b) c();", edit), "if (a >= b) c();");
  t.throws(() => edited("if (a < b) c();", edit), /0 times/);
  t.throws(() => edited("if (a > b) c(a > b);", edit), /2 times/);
});
