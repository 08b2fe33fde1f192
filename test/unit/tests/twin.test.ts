import { readdirSync, readFileSync } from "node:fs";
import t from "tap";
import type { Played } from "../../twin/core/evidence.ts";
import { type Facts, sourceOf } from "../../twin/core/facts.ts";
import { generate } from "../../twin/core/generate.ts";
import { type History, history, project } from "../../twin/core/history.ts";
import { judge } from "../../twin/core/judge.ts";
import { shrink } from "../../twin/core/shrink.ts";
import { COMPOSE_VERSION, RECORDINGS, readRecording } from "../../twin/recordings.ts";
import { SCENARIOS } from "../../twin/scenarios/all.ts";

/** Tests that the twin's judge cannot miss a serious fault, and that its recordings are current. */

/** As if swarmd had agreed in each step, and had printed nothing. */
function agreeing(scenario: History): Played[] {
  const recorded = readRecording(scenario) ?? [];
  return scenario.steps.map((step, index) => {
    const facts = recorded[index] ?? {};
    return { ...step, compose: facts, swarmd: facts, output: "" };
  });
}

/** Damages each chosen fact of each recorded step, and returns those that the judge lets pass. */
function unnoticed(isChosen: (key: string, facts: Facts) => boolean, value?: string): string[] {
  const attempts = SCENARIOS.flatMap(scenario =>
    agreeing(scenario).flatMap((step, index, steps) =>
      Object.keys(step.compose)
        .filter(key => isChosen(key, step.compose))
        .map(key => {
          const { [key]: _, ...rest } = step.compose;
          const swarmd = value === undefined ? rest : { ...rest, [key]: value };
          const { faults } = judge([...steps.slice(0, index), { ...step, swarmd }]);
          return faults.length > 0 ? [] : [`${scenario.name}, ${step.command}: ${key}`];
        }),
    ),
  );
  return attempts.length === 0 ? ["no recording has such a fact"] : attempts.flat();
}

function isMounted(kind: string) {
  return (key: string, facts: Facts): boolean => {
    const [container = "", own, path = ""] = key.split(" ");
    return own === kind && sourceOf(facts, container, path) !== "";
  };
}

t.test("each scenario has a current recording of the pinned version", async t => {
  const outdated = SCENARIOS.filter(one => readRecording(one) === null).map(({ name }) => name);
  t.strictSame(outdated, [], "otherwise run: npm run twin -- NAME");
  t.strictSame(readdirSync(RECORDINGS).sort(), SCENARIOS.map(({ name }) => `${name}.yaml`).sort());
  t.match(readFileSync("scripts/bootstrap.sh", "utf8"), `docker-compose=${COMPOSE_VERSION};`);
});

t.test("no row of the table hides a serious fault", async t => {
  t.strictSame(unnoticed(isMounted("file")), [], "lost data");
  t.strictSame(unnoticed(isMounted("writable")), [], "lost write access");
  t.strictSame(
    unnoticed(key => key.includes(" running ")),
    [],
    "a service that stops",
  );
  t.strictSame(
    unnoticed(key => / (file|variable) /.test(key), "old"),
    [],
    "old code or files",
  );
  t.strictSame(
    unnoticed(key => key.includes(" name ")),
    [],
    "a name that does not answer",
  );
  t.strictSame(
    unnoticed(key => key === "command exit code", "99"),
    [],
    "another exit code",
  );
});

t.test("only a release or another host may replace a container", async t => {
  const lost = unnoticed(key => key.includes(" kept "));
  t.strictSame(
    lost.filter(line => !/\b(up|run|scale) |\bup:/.test(line)),
    [],
  );
  const compose = { "web.1 process user": "0", "web.1 kept container": "yes" };
  const faultsWith = (facts: Facts): number => {
    const swarmd = { "web.1 process user": "0", ...facts };
    return judge([{ files: {}, command: "compose restart", output: "", compose, swarmd }]).faults
      .length;
  };
  t.equal(faultsWith({}), 1);
  t.equal(faultsWith({ "web.1 moved host": "m2" }), 0);
});

t.test("a seed determines its history", async t => {
  t.strictSame(generate(1, 10), generate(1, 10));
  t.strictNotSame(generate(1, 10).steps, generate(2, 10).steps);
});

t.test("a history shrinks to what its fault needs", async t => {
  const large = project({ web: { user: "1000", init: true }, db: {} });
  const fails = async ({ steps }: History) => /"user".*"stop".*"start"/.test(JSON.stringify(steps));
  t.strictSame(
    await shrink(history("fault", large, "up", "stop", "ps", "start"), fails),
    history("fault", project({ web: { user: "1000" } }), "stop", "start"),
  );
});

t.test("a joining service may lack write access only if the owner has had it", async t => {
  const mounts = (container: string, user: string, isWritable: boolean): Facts => ({
    [`${container} process user`]: user,
    [`${container} source /m`]: "./uploads",
    [`${container} file /m`]: "directory",
    ...(isWritable && { [`${container} writable /m`]: "yes" }),
  });
  const db = mounts("db.1", "999:999", true);
  const step = (command: string, facts: Facts): Played => ({
    files: {},
    command,
    output: "",
    compose: facts,
    swarmd: facts,
  });
  const joined = {
    ...step("compose up", { ...db, ...mounts("web.1", "1000:1000", true) }),
    swarmd: { ...db, ...mounts("web.1", "1000:1000", false) },
    output: "./uploads has one owner, and db (user 999) comes before web (user 1000).",
  };
  const [up, down] = [step("compose up", db), step("compose down", {})];
  t.equal(judge([up, joined]).faults.length, 0);
  t.equal(judge([up, down, joined]).faults.length, 0);
  t.equal(judge([down, joined]).faults.length, 1);
});
