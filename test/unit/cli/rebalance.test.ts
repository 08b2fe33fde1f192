import type { Command } from "commander";
import t, { type Test } from "tap";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import type { CliContext } from "../../../cli/context.ts";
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
    "GET /swarmd/v1/reports/services": [],
    "GET /tasks": [{ ID: "old", DesiredState: state, Status: { State: state } }],
  });
  const ran = await runProgram(daemon.socket, ["service", "rebalance", ...flags], addCommands);
  return { ...ran, hasStarted: daemon.seen.some(({ method }) => method === "POST") };
}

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
