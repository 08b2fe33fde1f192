import t, { type Test } from "tap";
import { settledHosts } from "../../../cli/hosts/reboot.ts";
import { switchToStandbys, untilVisitorsLeft } from "../../../cli/hosts/reboot-host.ts";
import { addCommands } from "../../../cli/program.ts";
import type { ApiNode } from "../../../cli/types.ts";
import { fakeDaemon, inTurn, runProgram } from "../../support/cli-rig.ts";

const DUE = "swarmd.reboot.due";
const TURN = { "swarmd.reboot": "active 1" };

/**
 * The nodes have no address for ssh. So the command ends at the first host that it examines, which it
 * does unless it is that host's turn.
 */
async function reboot(t: Test, line: string, w2: object, Availability = "active") {
  const nodes = [{}, w2].map((Labels, i) => ({
    ID: `w${i + 1}`,
    Version: { Index: 1 },
    Spec: { Role: "worker", Availability, Labels },
    Status: { State: "ready" },
  }));
  const { socket, seen } = await fakeDaemon(t, {
    "GET /nodes": nodes,
    "GET /nodes/w1": nodes[0],
    "GET /nodes/w2": nodes[1],
    "POST /nodes/w2/update": {},
  });
  const { error } = await runProgram(socket, ["host", "reboot", ...line.split(" ")], addCommands);
  const [, first] = /^the address of (\S+)/.exec(error?.message ?? "") ?? [];
  return { first, written: seen.find(({ method }) => method === "POST")?.body };
}

t.test("only the same command continues an abandoned reboot", async t => {
  for (const [due, line, first] of [
    ["all", "--all", "w2"],
    ["w2 w1,w2", "w2 w1", "w2"],
    ["w2", "--all", "w1"],
    ["true", "--all", "w1"],
    ["all", "w1 w2", "w1"],
    ["all", "--all --if-needed", "w1"],
  ] as const) {
    t.equal((await reboot(t, line, { [DUE]: due })).first, first, `${line} after ${due}`);
  }
});

t.test("a command takes no host from an earlier one", async t => {
  const { written } = await reboot(t, "w2", { ...TURN, [DUE]: "all" }, "drain");
  t.match(written, { Labels: { [DUE]: /^all w2$/ } });
});

t.test("the turn of a node that a user has made active is over", async t => {
  t.equal((await reboot(t, "w2", TURN)).first, "w2");
});

t.test("the next reboot waits a while for a manager that is unreachable again", async t => {
  const managers = (third: string) =>
    ["reachable", "reachable", third].map((Reachability, i) => ({
      ID: `m${i + 1}`,
      Spec: { Role: "manager", Availability: "active" },
      Status: { State: "ready" },
      ManagerStatus: { Reachability },
    }));
  for (const later of ["reachable", "unreachable"]) {
    const nodes = inTurn(managers("unreachable"), managers(later));
    const { socket } = await fakeDaemon(t, { "GET /nodes": nodes });
    const { out } = await runProgram(socket, [], (program, context) => {
      program.action(async () => {
        const hosts = await settledHosts(context, new Set(["m1"]));
        context.out(`up: ${hosts.filter(({ isUp }) => isUp).length}`);
      });
    });
    t.match(out, later === "reachable" ? /up: 3$/ : /up: 2$/);
  }
});

t.test("a host that serves sites beside others reboots 30 s after its drain", async t => {
  const node = { ID: "n1", Spec: {}, Description: { Hostname: "w1" } } as ApiNode;
  for (const [hosts, sites, expectedMs] of [
    [["w1", "w2"], [{}], 30_000],
    [["w1", "w2"], [], 0],
    [["w1"], [{}], 0],
    [["w2", "w3"], [{}], 0],
  ] as const) {
    const edge = { isOn: true, sites, nodes: hosts.map(hostname => ({ hostname })) };
    const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/edge": edge });
    const { out } = await runProgram(socket, [], (program, context) => {
      program.action(async () => {
        await untilVisitorsLeft(context, node, 0);
        context.out(`${context.nowMs()}`);
      });
    });
    t.equal(Number(out), expectedMs, `${sites.length} sites on ${hosts}`);
  }
});

t.test("volumes switch to their standbys before the reboot, and a failure only warns", async t => {
  const node = { ID: "n1", Spec: {}, Description: { Hostname: "w1" } } as ApiNode;
  const volume = { nodeId: "n1", state: "in use", standby: { hostname: "w2" } };
  const move = { id: "m", kind: "move", volumes: ["db"], from: "w1", to: "w2", phase: "done" };
  const { socket, seen } = await fakeDaemon(t, {
    "GET /swarmd/v1/volumes": [
      { ...volume, name: "refused" },
      { ...volume, name: "failing" },
      { ...volume, name: "db" },
      { ...volume, name: "plain", standby: undefined },
      { ...volume, name: "elsewhere", nodeId: "n2" },
    ],
    "POST /swarmd/v1/volumes/n1/db/move": [move],
    "POST /swarmd/v1/volumes/n1/failing/move": [{ id: "f" }],
    "GET /swarmd/v1/moves": [move, { ...move, id: "f", phase: "failed" }],
  });
  const result = await runProgram(socket, [], (program, context) => {
    program.action(() => switchToStandbys(context, node, "1m"));
  });
  t.match(result, {
    out: /db is on w2 now/,
    err: /refused are down during the reboot.*failing are down/s,
  });
  t.equal(seen.filter(({ method }) => method === "POST").length, 3);
});
