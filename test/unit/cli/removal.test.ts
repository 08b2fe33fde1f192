import t, { type Test } from "tap";
import { ApiClient } from "../../../cli/client.ts";
import type { SeenCluster } from "../../../cli/hosts/core/facts.ts";
import {
  checkQuorumWithout,
  quorumWarning,
  removeNode,
  successorOf,
} from "../../../cli/hosts/removal.ts";
import type { ApiNode } from "../../../cli/types.ts";
import { OWN_VERSION } from "../../../src/model/state/versions.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const NODE = {
  ID: "n1",
  Version: { Index: 7 },
  CreatedAt: "",
  UpdatedAt: "",
  Status: { State: "ready" },
  Description: { Hostname: "w1" },
  Spec: { Role: "manager", Availability: "active" },
} as const;

/** Removes node n1, whose host answers with `Swarm`. Returns what the two daemons were told. */
async function remove(t: Test, Swarm: Readonly<Record<string, string>>) {
  const host = await fakeDaemon(t, { "GET /info": { Swarm }, "POST /swarm/leave": {} });
  const manager = await fakeDaemon(t, {
    "GET /nodes/n1": NODE,
    "GET /nodes": [NODE],
    "GET /tasks": [],
    "GET /services": [],
    "POST /nodes/n1/update": {},
    "DELETE /nodes/n1": {},
  });
  const client = new ApiClient(`unix://${host.socket}`);
  const ran = await runProgram(manager.socket, ["rm"], (program, context) => {
    program.command("rm").action(() => removeNode(context, NODE, client, undefined));
  });
  client.close();
  t.equal(ran.error, null);
  const changes = [...manager.seen, ...host.seen].filter(({ method }) => method !== "GET");
  const told = changes.map(({ method, url, body }) => {
    const { Availability = "", Role = "" } = (body ?? {}) as Record<string, string>;
    return `${method} ${url.split("?")[0]} ${Availability} ${Role}`.trim();
  });
  return { out: ran.out, told };
}

const DEMOTED = "POST /nodes/n1/update active worker";

t.test("a node is drained, demoted, and leaves before it is removed", async t => {
  const { told } = await remove(t, { NodeID: "n1", LocalNodeState: "active" });
  const drained = "POST /nodes/n1/update drain manager";
  t.strictSame(told, [drained, DEMOTED, "DELETE /nodes/n1", "POST /swarm/leave"]);
});

t.test("an interrupted removal can be repeated after the node has left", async t => {
  const { told } = await remove(t, { NodeID: "", LocalNodeState: "inactive" });
  t.strictSame(
    told,
    [DEMOTED, "DELETE /nodes/n1", "POST /swarm/leave"],
    "its pool may have volumes",
  );
});

t.test("a host that has joined again as another node stays", async t => {
  const { out, told } = await remove(t, { NodeID: "n2", LocalNodeState: "active" });
  t.strictSame(told, [DEMOTED, "DELETE /nodes/n1"]);
  t.match(out, /joined again as node n2, which stays/);
});

/** Nodes n1, n2 … by a letter each: m is a manager, w a worker. Capitals are down. */
function clusterOf(letters: string): SeenCluster {
  const nodes = [...letters].map((letter, i) => ({
    id: `n${i + 1}`,
    name: `h${i + 1}`,
    role: /m/i.test(letter) ? ("manager" as const) : ("worker" as const),
    isLeader: false,
    isDown: false,
    isUsable: /[mw]/.test(letter),
    managerAddr: "",
  }));
  return { id: "c", version: OWN_VERSION, nodes, remembered: { managers: null, apiAddr: null } };
}

t.test("--promote replaces a manager by a worker that is ready", async t => {
  t.equal(successorOf(NODE, clusterOf("mmmWw"), true)?.id, "n5");
  t.equal(successorOf(NODE, clusterOf("mmmw"), false), null);
  t.equal(
    successorOf(NODE, clusterOf("mmmmw"), true),
    null,
    "a repeated command promotes no second one",
  );
  t.throws(() => successorOf(NODE, clusterOf("mmmW"), true), /no worker is ready/);
  t.throws(() => successorOf(NODE, clusterOf("mw"), false), /only manager: add --promote/);
  t.throws(() => successorOf(NODE, clusterOf("m"), false), /only manager w1. Add a host/);
});

function nodesOf(letters: string): readonly ApiNode[] {
  return clusterOf(letters).nodes.map(({ id, role, isUsable }) => ({
    ...NODE,
    ID: id,
    Description: { Hostname: id },
    Spec: { ...NODE.Spec, Role: role },
    ManagerStatus: { Reachability: isUsable ? "reachable" : "unreachable" },
  }));
}

t.test("a manager stays if the others need its vote", async t => {
  t.throws(() => checkQuorumWithout(NODE, nodesOf("mmM")), /no quorum.* host rm --force n3$/);
  for (const letters of ["mm", "mmm", "Mmm", "mmmM", "MmmmM"]) {
    t.doesNotThrow(() => checkQuorumWithout(NODE, nodesOf(letters)), letters);
  }
});

t.test("a cluster that cannot lose a manager is told so", async t => {
  const warning = (letters: string): string | null => quorumWarning(nodesOf(letters));
  t.equal(warning("mmm"), null);
  t.equal(warning("mmmm"), null);
  t.match(warning("mmw"), /it has 2, and needs 3. Promote a worker: swarmd node promote n3$/);
  t.match(warning("m"), /Add a host/);
  t.match(warning("mmmM"), /it has 4, and only 3 of them work/);
});
