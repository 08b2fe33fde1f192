import t, { type Test } from "tap";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";

const ENVIRONMENT = { SET: "set", EMPTY: "", HOST: "h" };

/** Reads a file with one service, and adds the warnings to `told`. */
function read(keys: string, told: string[]): ReturnType<typeof loadStackFiles> {
  return loadStackFiles(
    { files: ["-"], verb: "config" },
    {
      environment: ENVIRONMENT,
      cwd: "/",
      input: async () => Buffer.from(`services: {a: {image: a, ${keys}}}`),
      warn: line => void told.push(line),
    },
  );
}

/** Returns the host name that a file gives its service. */
async function hostname(t: Test, value: string): Promise<unknown> {
  const told: string[] = [];
  const file = await read(`hostname: '${value}'`, told);
  t.strictSame(told, [], `no warning for ${value}`);
  return file.services["a"]?.["hostname"];
}

t.test("the operator of a variable is the one behind its name", async t => {
  t.equal(await hostname(t, "$" + "{SET:?must be set - see the README}"), "set");
  t.equal(await hostname(t, "$" + "{SET?why-not}"), "set");
  t.equal(await hostname(t, "$" + "{NONE-what?}"), "what?");
  t.equal(await hostname(t, "$" + "{NONE-a:-b}"), "a:-b");
  await t.rejects(hostname(t, "$" + "{NONE:?must be set - see the README}"), {
    message: /required variable NONE is missing a value: must be set - see the README"/,
  });
});

t.test("text behind a variable without braces stays", async t => {
  t.equal(await hostname(t, "app:$SET-alpine"), "app:set-alpine");
  t.equal(await hostname(t, "$SET:-x/$HOST?y"), "set:-x/h?y");
});

t.test("a default can contain variables", async t => {
  t.equal(await hostname(t, "$" + "{NONE:-$" + "{EMPTY:-a$HOST}}.b"), "ah.b");
  t.equal(await hostname(t, "$" + "{SET:-$" + "{NONE:?not needed}}"), "set");
  t.equal(await hostname(t, "$" + "{NONE:-a$$b}"), "a$b");
  await t.rejects(hostname(t, "$" + "{NONE:-$" + "{HOST}"), { message: /invalid interpolation/ });
});

t.test("a variable can be replaced if it is set", async t => {
  t.equal(
    await hostname(t, "a$" + "{SET:+.$HOST}$" + "{EMPTY:+x}$" + "{EMPTY+y}$" + "{NONE+z}"),
    "a.hy",
  );
});

t.test("an empty variable that gets the caller's value is named", async t => {
  const told: string[] = [];
  const file = await read('environment: {SET: "", EMPTY: "", NONE: "", HOST: }', told);
  t.strictSame(file.services["a"]?.["environment"], { SET: "set", EMPTY: "", NONE: "", HOST: "h" });
  t.match(told.join(), /^empty variables get the values of your own environment.*: SET$/);
});
