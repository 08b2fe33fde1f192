import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { text } from "node:stream/consumers";
import t from "tap";

const LOGGER = new URL("../../../src/system/logger.ts", import.meta.url);

t.test("a log on a full disk does not end the process", async t => {
  const full = openSync("/dev/full", "w");
  t.teardown(() => closeSync(full));
  const script = `const { newLogger } = await import("${LOGGER}");
    const logger = newLogger({ level: () => "info" });
    for (const text of ["one", "two"]) logger.info(text);`;
  const args = ["--input-type=module", "-e", script];
  t.equal(spawnSync(process.execPath, args, { stdio: ["ignore", "ignore", full] }).status, 0);
});

t.test("a log that nobody reads holds nothing up, and says later what it has lost", async t => {
  const script = `const { newLogger } = await import("${LOGGER}");
    const logger = newLogger({ level: () => "info" });
    for (let i = 0; i < 5000; i++) logger.info("x".repeat(1000));
    console.log("done");`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
  await once(child.stdout, "data");
  const lines = (await text(child.stderr)).trim().split("\n");
  t.match(JSON.parse(lines.pop() ?? ""), {
    msg: "lines of this log were lost",
    lines: 5000 - lines.length,
  });
});
