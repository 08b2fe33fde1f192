import t from "tap";
import { followMoves, moveAllVolumes } from "../../../cli/volume/moves.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("a move whose record has expired during the wait may have succeeded", async t => {
  const daemon = await fakeDaemon(t, { "GET /swarmd/v1/moves": [] });
  const ran = await runProgram(daemon.socket, ["wait"], (program, context) => {
    program.command("wait").action(async () => {
      await followMoves(context, [{ id: "gone" }]);
    });
  });
  t.match(ran.error?.message, /may have succeeded/);
});

for (const [before, after, fails] of [
  ["ready", "failed", true],
  ["ready", "ready", false],
  ["failed", "failed", false],
] as const) {
  t.test(`a service is ${before} before its move, and ${after} afterwards`, async t => {
    const place = {
      id: "m",
      kind: "move",
      volumes: ["data"],
      from: "w1",
      to: "w2",
      services: ["db"],
    };
    const move = {
      ...place,
      phase: "done",
      bytes: 1,
      lastCopyMs: 1,
      replaced: [],
      stopGraceMs: 120_000,
    };
    const states = [before];
    // It is serialized for each answer.
    const report = {
      toJSON: () => {
        const state = states.pop() ?? after;
        const [condition, running] = state === "ready" ? ["working", 1] : ["exited", 0];
        return { id: "s", name: "db", condition, text: "why", running, missing: 1 - running };
      },
    };
    const daemon = await fakeDaemon(t, {
      "POST /swarmd/v1/nodes/w1/move-data": [move],
      "GET /swarmd/v1/moves": [move],
      "GET /swarmd/v1/reports/services": [report],
    });
    const { out, error } = await runProgram(daemon.socket, [], (program, context) => {
      program.action(() => moveAllVolumes(context, "w1", {}));
    });
    t.match(out, /up to 120 seconds \(stop_grace_period\)/);
    t.match(
      error?.message ?? "",
      fails ? /db has failed: why.*active w1.*move w2\/data w1/s : /^$/,
    );
  });
}
