import t from "tap";
import { parseFacts } from "../../../cli/hosts/core/facts.ts";
import {
  offerSecurityUpdates,
  type SecurityUpdateOptions,
} from "../../../cli/hosts/security-updates.ts";
import { runProgram } from "../../support/cli-rig.ts";

const FRESH = { host: "fresh", facts: parseFacts("has=apt", 0) };
const OTHERS = [
  { host: "member", facts: parseFacts('has=apt\nswarmdInfo={"Swarm":{"NodeID":"a"}}', 0) },
  { host: "without-apt", facts: parseFacts("", 0) },
];

/** `typed` is empty without a terminal. */
async function chosen(flags: Partial<SecurityUpdateOptions>, typed: string): Promise<string[]> {
  const options = { wantsSecurityUpdates: false, isSure: false, ...flags };
  let names: string[] = [];
  const { error } = await runProgram(
    "/none",
    ["up"],
    (program, context) => {
      Object.assign(context.streams.stdin, { isTTY: typed !== "" });
      program.command("up").action(async () => {
        const hosts = await offerSecurityUpdates(context, [FRESH, ...OTHERS], options);
        names = hosts.map(({ host }) => host);
      });
    },
    Buffer.from(typed),
  );
  if (error !== null) throw error;
  return names;
}

t.test("security updates need their own question or flag", async t => {
  t.strictSame(await chosen({}, ""), []);
  t.strictSame(await chosen({}, "\n"), []);
  t.strictSame(await chosen({ isSure: true }, "y\n"), []);
  t.strictSame(await chosen({}, "y\n"), ["fresh"]);
  t.strictSame(await chosen({ wantsSecurityUpdates: true }, ""), [
    "fresh",
    "member",
    "without-apt",
  ]);
});
