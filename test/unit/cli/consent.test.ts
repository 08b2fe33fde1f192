import { PassThrough } from "node:stream";
import t from "tap";
import { type ConsentFlags, consentTo } from "../../../cli/compose/harms.ts";
import type { CliContext } from "../../../cli/context.ts";
import type { Harm } from "../../../src/model/answers/harm.ts";

const DATA: Harm = { kind: "left-data", message: "data", consent: "label", question: "Leave?" };
const WRITER: Harm = { kind: "second-writer", message: "writer", consent: "flag" };

function atTerminal(answer: string, harms: readonly Harm[], flags: ConsentFlags = {}) {
  const stdin = Object.assign(new PassThrough().end(`${answer}\n`), { isTTY: true });
  const context: Partial<CliContext> = {
    streams: { stdin, stdout: new PassThrough(), stderr: new PassThrough() },
    interrupt: new AbortController().signal,
    warn: () => undefined,
  };
  return consentTo(context as CliContext, harms, flags);
}

t.test("at a terminal, an answer consents to a harm that has a question", async t => {
  t.strictSame(await atTerminal("y", [DATA]), ["left-data"]);
  await t.rejects(atTerminal("", [DATA]), { message: "nothing was changed" });
  await t.rejects(atTerminal("y", [DATA, WRITER]), { message: "data\nlabel\nwriter\nflag" });
  for (const flags of [{ yes: true }, { dryRun: true }])
    await t.rejects(atTerminal("y", [DATA], flags), { message: "data\nlabel" });
});
