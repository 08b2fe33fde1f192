import { writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { DaemonProgram } from "../../support/daemon-program.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";

t.setTimeout(NO_TIMEOUT);

t.test("SIGUSR1 logs a report, and opens no debugger", async t => {
  const daemon = await DaemonProgram.start(t);
  await daemon.logged("ready");
  daemon.signal("SIGUSR1");
  const report = await daemon.logged("process report");
  t.match(report["handles"], { [`pipe ${daemon.socketPath}`]: 1 });
  t.match(report, {
    heap: { usedMemory: Number },
    usage: { rss: Number },
    stack: /at processReport /,
  });
  t.notMatch(JSON.stringify(report), /PATH/, "the report contains no environment variables");
  t.notMatch(daemon.log, /Debugger/);
});

t.test("SIGHUP reads the settings again", async t => {
  const daemon = await DaemonProgram.start(t);
  await daemon.logged("ready");

  writeFileSync(join(daemon.dir, "swarmd.yaml"), "log-level: loud\n");
  daemon.signal("SIGHUP");
  const refused = await daemon.logged("no setting was changed");
  t.match(refused["error"], `${daemon.dir}/swarmd.yaml: log-level must be one of debug,`);

  daemon.writeSettings({ "log-level": "warn", "raft-tick-ms": 200 });
  daemon.signal("SIGHUP");
  t.match(await daemon.logged("some changed settings need a restart of the daemon"), {
    settings: exactly(["raft-tick-ms"]),
  });
  daemon.writeSettings({ "log-level": "debug", "node-generic-resource": ["gpu=1"] });
  daemon.signal("SIGHUP");
  const first = await daemon.logged("reloaded the settings");
  const changed = ["log-level", "node-generic-resource"];
  t.strictSame(
    first["changed"],
    changed,
    "a setting that was read before is not among the changed ones",
  );
});
