import type { Command } from "commander";
import t, { type Test } from "tap";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import type { CliContext } from "../../../cli/context.ts";
import { explainStayingServices } from "../../../cli/hosts/staying-services.ts";
import type { RebalanceView } from "../../../src/model/answers/pool-views.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const PLAN: RebalanceView = {
  moves: [{ taskId: "old", service: "web", slot: 2, from: "m1", to: "w1" }],
  underway: [],
  skipped: [{ service: "db", reason: "it is stateful" }],
};

function addCommands(program: Command, context: CliContext): void {
  addServiceWriteCommands(program.command("service"), context);
}

/** `state` is that of the old task after the move. */
async function rebalance(t: Test, state: string, ...flags: string[]) {
  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/rebalance": PLAN,
    "POST /swarmd/v1/rebalance": PLAN,
    "GET /tasks": [{ ID: "old", DesiredState: state, Status: { State: state } }],
  });
  const ran = await runProgram(daemon.socket, ["service", "rebalance", ...flags], addCommands);
  return { ...ran, hasStarted: daemon.seen.some(({ method }) => method === "POST") };
}

t.test("after hosts were added, the services that cannot use them are named", async t => {
  const kept = { Labels: { "swarmd.data": "keep" } };
  const specs = [
    { Name: "web", ...kept },
    { Name: "db", ...kept },
    { Name: "agent", Mode: { Global: {} } },
    { Name: "movable" },
  ];
  const skipped = ["web", "db", "agent"].map(service => ({ service, reason: "it has data" }));
  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/rebalance": { ...PLAN, skipped },
    "GET /services": specs.map(Spec => ({ Spec })),
  });
  const { out } = await runProgram(daemon.socket, ["up"], (program, context) => {
    program.command("up").action(() => explainStayingServices(context, context.client()));
  });
  t.match(out, /new hosts:\n {2}db, web: it has data\nTo move .* swarmd volume move /);
});

t.test("nothing moves without consent", async t => {
  const shown = { out: /^TASK +FROM +TO\nweb\.2 +m1 +w1\n$/, hasStarted: false };
  t.match(await rebalance(t, "running", "--dry-run"), {
    ...shown,
    err: /db stays: it is stateful/,
  });
  t.match(await rebalance(t, "running"), { ...shown, error: { message: /add --yes/ } });
});

t.test("the command says how each move has ended", async t => {
  t.match(await rebalance(t, "shutdown", "--yes"), { error: null, out: /web\.2 has left m1\n$/ });
  t.match(await rebalance(t, "running", "--yes"), {
    error: { message: /web\.2 stayed.*swarmd ps web/ },
  });
});
