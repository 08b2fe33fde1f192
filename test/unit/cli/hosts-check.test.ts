import t from "tap";
import { ApiClient } from "../../../cli/client.ts";
import { checkNetwork, untilActive } from "../../../cli/hosts/check.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("an upgrade that waits for a locked manager says what to do", async t => {
  const { socket } = await fakeDaemon(t, { "GET /info": { Swarm: { LocalNodeState: "locked" } } });
  const client = new ApiClient(`unix://${socket}`);
  const host = { name: "m1", client: () => Promise.resolve(client) };
  const { error } = await runProgram(socket, ["wait"], (program, context) => {
    program.command("wait").action(() => untilActive(context, host));
  });
  client.close();
  t.match(error, { message: /m1 is locked: run `swarmd unlock` there/ });
});

t.test("the test of the network waits for a node that connects again", async t => {
  const away = { what: "node", from: "m2", to: "", problem: "it could not probe", advice: "" };
  const findings = [[away], []];
  const { socket } = await fakeDaemon(t, {
    "POST /swarmd/v1/network-doctor": () => ({ findings: findings.shift() }),
  });
  const { out, error } = await runProgram(socket, ["check"], (program, context) => {
    program.command("check").action(async () => {
      context.out(`blocked: ${await checkNetwork(context, context.client())}`);
    });
  });
  t.same([out, error], ["blocked: false", null]);
});
