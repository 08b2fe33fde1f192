import type { Command } from "commander";
import t from "tap";
import { addPlanCommands } from "../../../cli/commands/plan.ts";
import { addServiceReadCommands } from "../../../cli/commands/service-read.ts";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import { addSettingsCommands } from "../../../cli/commands/swarm-settings.ts";
import type { CliContext } from "../../../cli/context.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

function addCommands(program: Command, context: CliContext): void {
  const service = program.command("service");
  addServiceReadCommands(service, context);
  addServiceWriteCommands(service, context);
  addPlanCommands(program, context);
  addSettingsCommands(program, context);
}

const LABELS = {
  "swarmd.device": "/dev/ttyUSB0,/dev/kvm:r",
  "swarmd.gpus": "all",
  "swarmd.privileged": "true",
  other: "1",
};

t.test("flags of docker run for services", async t => {
  const Spec = { Name: "web", Labels: LABELS, TaskTemplate: { ContainerSpec: { Image: "a" } } };
  const service = { ID: "id1", Version: { Index: 7 }, Spec };
  const services = [{ name: "web", options: ["privileged"] }];
  const daemon = await fakeDaemon(t, {
    "GET /services/web": service,
    "POST /services/create": { ID: "id1" },
    "POST /services/id1/update": {},
    "GET /swarmd/v1/services/web/author": null,
    "POST /swarmd/v1/plan": { nodes: [], waiting: [], unfinished: false },
    "POST /swarmd/v1/privileged": { allowed: false, services },
    "GET /tasks": [],
    "GET /nodes": [],
  });
  const run = (...words: string[]) => runProgram(daemon.socket, words, addCommands);
  const labelsAfter = async (...words: string[]): Promise<unknown> => {
    t.equal((await run(...words)).error, null, words.join(" "));
    return (daemon.seen.at(-1)?.body as { Labels?: unknown } | undefined)?.Labels;
  };
  const devices = ["--device", "/dev/ttyUSB0", "--device", "/dev/kvm:r"];
  const others = ["--gpus", "all", "--privileged", "--label", "other=1"];
  t.strictSame(await labelsAfter("service", "create", "-d", ...devices, ...others, "a"), LABELS);
  t.strictSame(
    await labelsAfter(
      ...["service", "update", "-d", "--device-add", "/dev/kvm:/dev/k", "--privileged=false"],
      ...["--device-rm", "/dev/ttyUSB0", "--gpus", "", "--tmpfs-add", "/run", "web"],
    ),
    { "swarmd.device": "/dev/kvm:/dev/k", "swarmd.tmpfs": "/run", other: "1" },
  );
  t.match(await run("service", "create", "--ipc", "shared", "a"), {
    error: /invalid argument "shared" for "--ipc" flag: it must be one of none, private/,
  });

  const shown = "device=/dev/ttyUSB0,/dev/kvm:r, gpus=all, privileged";
  t.equal((await run("service", "ps", "web")).err, `web: ${shown}\n`);
  t.equal((await run("service", "ps", "-q", "web")).err, "", "--quiet prints no hint");
  t.match((await run("plan", "update", "web")).err, `web: ${shown}\n`);
  t.match((await run("service", "inspect", "--pretty", "web")).out, / Options:\tdevice=\/dev\/tty/);

  const off = await run("update", "--allow-privileged=false");
  t.match(off, { out: "Swarm updated.\n", err: /until you update them: web \(privileged\)\n$/ });
  t.match(daemon.seen.at(-1), { url: "/swarmd/v1/privileged", body: { Allowed: false } });
  t.equal((await run("update", "--allow-privileged")).err, "");
});
