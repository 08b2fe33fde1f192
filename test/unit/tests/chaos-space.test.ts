import t from "tap";
import { checkSpace } from "../../chaos/project/core/check-space.ts";
import type { ProjectHistory, Runaway, Visit } from "../../chaos/project/core/history.ts";
import { exactly } from "../../support/exactly.ts";

const FREE = { before: 1_000, failed: 70, after: 900 };
const RUNAWAY: Runaway = {
  startMs: 0,
  failedAtMs: 100_000,
  endMs: 200_000,
  freeMb: FREE,
  wasNamed: true,
};

function findings(runaway: Partial<Runaway>, ...failedAtMs: readonly number[]): readonly string[] {
  const visits = failedAtMs.map((startMs): Visit => {
    const error = "could not extend file: No space left on device";
    return { target: "postgres", record: 1, startMs, endMs: startMs + 1, error, server: "" };
  });
  const history: ProjectHistory = {
    runaways: [{ ...RUNAWAY, ...runaway }],
    visits,
    rounds: [],
    restores: [],
    readings: [],
    backups: [],
    containers: [],
    statuses: [],
    messages: [],
    ending: null,
  };
  return checkSpace(history).map(({ text }) => text);
}

t.test("the rule of space refuses each wrong history", async t => {
  t.strictSame(findings({}, 110_000), []);
  t.match(findings({}, 50_000), exactly([/but no disk was full/]));
  t.match(
    findings({ freeMb: { ...FREE, failed: 500 } }),
    exactly([/while its disk had 500 MB free/]),
  );
  t.match(findings({ freeMb: { ...FREE, after: 300 } }), exactly([/300 MB after its deletion/]));
  t.match(findings({ wasNamed: false }), exactly([/has not named the full pool/]));
});
