import t from "tap";
import { followMoves } from "../../../cli/volume/moves.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("a move whose record has expired during the wait may have succeeded", async t => {
  const daemon = await fakeDaemon(t, { "GET /swarmd/v1/moves": [] });
  const ran = await runProgram(daemon.socket, ["wait"], (program, context) => {
    program.command("wait").action(() => followMoves(context, [{ id: "gone" }]));
  });
  t.match(ran.error?.message, /may have succeeded/);
});
