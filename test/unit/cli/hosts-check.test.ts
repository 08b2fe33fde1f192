import t from "tap";
import { ApiClient, ApiError } from "../../../cli/client.ts";
import { checkNetwork, untilActive } from "../../../cli/hosts/check.ts";
import { planEncryption } from "../../../cli/hosts/encryption.ts";
import { untilJoined } from "../../../cli/hosts/joining.ts";
import { reminding } from "../../../cli/remind.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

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
  t.strictSame([out, error], ["blocked: false", null]);
});

t.test("the plan refuses a public address, unless the admin has chosen", async t => {
  const plan = async (
    mesh: object,
    joiners: readonly string[],
    chosen: boolean | null = null,
  ): Promise<string> => {
    const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/mesh": mesh });
    const { out, error } = await runProgram(socket, ["plan"], (program, context) => {
      program.command("plan").action(async () => {
        await planEncryption(context, context.client(), chosen, joiners);
      });
    });
    return error?.message ?? out;
  };
  t.match(await plan({}, ["b"]), /^b would join at a public address.* --encrypt-all/);
  t.equal(await plan({ encryptsAll: true }, ["b"]), "");
  t.equal(await plan({ hasOptedOut: true }, ["b"]), "");
  t.equal(await plan({}, []), "");
  t.equal(await plan({}, ["b"], false), "");
  t.match(await plan({}, ["b"], true), /is turned on. Traffic stops/);
  t.match(await plan({ encryptsAll: true }, [], false), /is turned off. Traffic stops/);
});

t.test("a manager that goes on joining after its request is waited for", async t => {
  const join = async (NodeID: string): Promise<Error | null> => {
    const node = [{ ID: "n" }, { ManagerStatus: { Reachability: "reachable" } }];
    const { socket } = await fakeDaemon(t, {
      "GET /info": { Swarm: { NodeID } },
      "GET /nodes/n": () => node.shift(),
    });
    const { error } = await runProgram(socket, ["join"], (program, context) => {
      const client = context.client();
      program
        .command("join")
        .action(() =>
          untilJoined(context, Promise.reject(new ApiError(503, "too slow")), client, client),
        );
    });
    return error;
  };
  t.equal(await join("n"), null);
  t.match(await join(""), { message: /too slow/ });
});

t.test("a long step is named again and again, until it ends", async t => {
  const [clock, work] = [new VirtualClock(), Promise.withResolvers<string>()];
  let reminders = 0;
  const result = reminding(work.promise, () => reminders++, clock);
  for (const count of [1, 2]) {
    clock.advance(15_000);
    await eventually(() => reminders === count, { what: "a reminder" });
  }
  work.resolve("done");
  t.equal(await result, "done");
  t.equal(clock.pending, 0);
});
