import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { checkDataFormat, DATA_FORMAT } from "../../../src/daemon/disk/data-format.ts";
import { HOST_STEPS } from "../../../src/migrations/host/steps.ts";

function recordIn(dataDir: string): unknown {
  return JSON.parse(readFileSync(join(dataDir, "format.json"), "utf8"));
}

t.test("a data directory has a format number", async t => {
  const dataDir = t.testdir();
  const record = { format: DATA_FORMAT, by: "0.1.0", lastMigration: HOST_STEPS.length };
  await checkDataFormat(dataDir, "0.1.0");
  t.strictSame(recordIn(dataDir), record);
  await checkDataFormat(dataDir, "0.2.0");
  t.strictSame(
    recordIn(dataDir),
    record,
    "a newer program with the same format leaves the record alone",
  );
  t.strictSame(readdirSync(dataDir), ["format.json"]);
});

t.test("a data directory of a newer release is refused", async t => {
  const dataDir = t.testdir({ "format.json": '{"format":7,"by":"9.9.9"}' });
  await t.rejects(checkDataFormat(dataDir, "0.1.0"), {
    code: "failed_precondition",
    message: /written by swarmd 9\.9\.9 in format 7; this is swarmd 0\.1\.0, .* up to 1\. Start/,
  });
});

t.test("a damaged format number is refused", async t => {
  for (const text of ["", "null", "[]", '{"format":"1"}', '{"format":0}', '{"by":"x"}']) {
    const dataDir = t.testdir({ "format.json": text });
    await t.rejects(checkDataFormat(dataDir, "0.1.0"), {
      code: "data_loss",
    });
  }
});

t.test("a member's directory from before the format number needs all migrations", async t => {
  const dataDir = t.testdir({ "node.json": "{}" });
  t.equal((await checkDataFormat(dataDir, "0.9.0")).last, 0);
});
