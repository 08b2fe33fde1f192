import t from "tap";
import { loadCommands } from "../../../cli/commands/load.ts";
import { contextNameOf } from "../../../cli/commands/up.ts";
import { parseTime } from "../../../cli/format/typed-time.ts";
import { outputWithGivenFlags } from "../../../cli/printed-commands.ts";
import { newContext, newProgram } from "../../../cli/program.ts";
import { splitShell } from "../../../src/base/shell-words.ts";
import { never } from "../../support/control-calls.ts";

/** The times that users type, and the commands that they are advised to type. */

t.test("times", async t => {
  process.env["TZ"] = "Europe/Berlin";
  const nowMs = Date.parse("2026-03-10T23:30:00Z");
  const read = (text: string): string => new Date(parseTime(text, nowMs).firstMs).toISOString();
  for (const [text, time] of Object.entries({
    "2d": "03-08T23:30:00.000",
    "1w1d1h30m": "03-02T22:00:00.000",
    "03:00": "03-10T02:00:00.000",
    "0:15": "03-10T23:15:00.000",
    "23:45 UTC": "03-09T23:45:00.000",
    "20:00-08:00": "03-10T04:00:00.000",
    "2026-03-01": "02-28T23:00:00.000",
    "2026-03-01 14:00 +0530": "03-01T08:30:00.000",
    "2026-03-01T14:00:07.123456789Z": "03-01T14:00:07.123",
  }))
    t.equal(read(text), `2026-${time}Z`, text);
  for (const text of ["2026-02-30", "2026-03-29 02:30", "24:00", "1:00+25:00"])
    t.throws(() => read(text), /there is no such/, text);
  for (const text of ["", "UTC", "-2h", "2x", "release 3", "1 Mar 2026"])
    t.throws(() => read(text), /use 14:00/, text);
});

t.test("the user's clock follows each form of TZ", async t => {
  for (const [zone, hour] of Object.entries({ "Asia/Tokyo": "05", "JST-9": "05", "": "14" })) {
    process.env["TZ"] = zone;
    const wantedMs = Date.parse(`2026-03-01T${hour}:00Z`);
    t.equal(parseTime("2026-03-01 14:00", 0).firstMs, wantedMs, `TZ=${zone}`);
  }
});

async function parsed(line: string, name: string) {
  const program = newProgram();
  await loadCommands(program, newContext(program, never), name);
  for (const verb of program.commands.flatMap(one => [one, ...one.commands]))
    verb.action(() => undefined);
  await program.parseAsync(splitShell(line), { from: "user" });
  return program;
}

async function printedBy(line: string, text: string, name = "compose"): Promise<string> {
  return outputWithGivenFlags(await parsed(line, name), text);
}

t.test("advice has the cluster, the project and the files of the command", async t => {
  const start = `-H ssh://a compose -f a.yaml -f 'it'\\''s $&.yaml' -p staging`;
  t.equal(
    await printedBy(`${start} up`, "Run: swarmd compose start"),
    `Run: swarmd ${start} start`,
  );
  t.equal(
    await printedBy("--context b compose -p x up", "swarmd compose -p x ps, or swarmd volume ls"),
    "swarmd --context b compose -p x ps, or swarmd --context b volume ls",
  );
  for (const text of ["swarmd compose needs swarmd 0.3", "swarmd join", "  | swarmd compose up"])
    t.equal(await printedBy(`${start} up`, text), text);
  t.equal(await printedBy(`${start} config`, "a: swarmd compose up"), "a: swarmd compose up");
});

t.test("no advice in a drill reaches another cluster", async t => {
  const commands = [
    "bucket restore",
    "scale db=0",
    "up HOST",
    "ca --rotate",
    "compose -p shop start",
  ];
  const advice = (start: string): string => commands.map(one => `${start} ${one}`).join(", ");
  const onHost = "Run there: swarmd unlock, swarmd leave --force, swarmd volume lift-gate";
  for (const [name, line] of Object.entries({
    up: "up --context drill --restore shop.recovery spare",
    status: "--context drill status",
    node: "--context drill node drain spare",
  })) {
    t.equal(await printedBy(line, advice("swarmd"), name), advice("swarmd --context drill"), line);
    t.equal(await printedBy(line, onHost, name), onHost);
  }
  t.equal(await printedBy("up host", advice("swarmd"), "up"), advice("swarmd"));
});

t.test("up takes its context from before or after its name", async t => {
  for (const [line, name] of Object.entries({
    "--context drill up": "drill",
    "up --context drill": "drill",
    up: "swarmd",
  }))
    t.strictSame((await parsed(line, "up")).commands.map(contextNameOf), [name], line);
});
