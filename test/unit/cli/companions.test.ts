import t from "tap";
import { addServiceReadCommands } from "../../../cli/commands/service-read.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("the command line shows companions", async t => {
  const service = (Name: string, Labels: object): object => {
    return { ID: `${Name}-id`, Version: { Index: 7 }, Spec: { Name, Labels, TaskTemplate: {} } };
  };
  const answers = {
    "GET /services/log": service("log", { "swarmd.with": "app" }),
    "GET /services/lost": service("lost", { "swarmd.with": "gone" }),
    "GET /services/app": service("app", {}),
    "GET /swarmd/v1/services/log/author": null,
    "GET /tasks": [],
    "GET /nodes": [],
  };
  const daemon = await fakeDaemon(t, answers);
  const run = (...words: string[]) =>
    runProgram(daemon.socket, ["service", ...words], (program, context) =>
      addServiceReadCommands(program.command("service"), context),
    );
  t.match((await run("inspect", "--pretty", "log")).out, /\nRuns With:\tapp \(one task for each/);
  t.match(await run("ps", "log"), { err: "", error: null });
  const { err } = await run("ps", "lost");
  t.match(err, /^lost: waits for service gone, which does not exist$/m);
  t.equal((await run("ps", "-q", "lost")).err, "", "--quiet prints no hint");
});
