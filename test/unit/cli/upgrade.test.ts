import t, { type Test } from "tap";
import { ApiClient } from "../../../cli/client.ts";
import { SSH_LABEL } from "../../../cli/hosts/core/ssh-label.ts";
import { FACTS_SCRIPT } from "../../../cli/hosts/facts-script.ts";
import { PackageSource } from "../../../cli/hosts/packages.ts";
import { RemoteHost } from "../../../cli/hosts/remote-host.ts";
import { addCommands } from "../../../cli/program.ts";
import type { SshHost } from "../../../cli/ssh/address.ts";
import { SshConnection, SshError } from "../../../cli/ssh/connection.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

function aNode(ID: string, Role: string, address = ID) {
  return {
    ID,
    Spec: { Role, Availability: "active", Labels: { [SSH_LABEL]: address } },
    Status: { State: "ready" },
    ...(Role === "manager" && { ManagerStatus: { Leader: true, Reachability: "reachable" } }),
  };
}

function factsOf(NodeID: string): string {
  const Swarm = { NodeID, LocalNodeState: "active" };
  return `kernel=Linux\nmachine=x86_64\nhas=systemd\nhas=apt\nfreeKib=99999999
engine=running\nswarmd=0.3.0\nbuild=old\nswarmdInfo=${JSON.stringify({ Swarm })}`;
}

/** Runs the command with hosts that run no script. `w2` is the address of that node for ssh. */
async function upgrade(t: Test, line: string, w2 = "w2") {
  const nodes = [aNode("m1", "manager"), aNode("w1", "worker"), aNode("w2", "worker", w2)];
  const { socket } = await fakeDaemon(t, {
    "GET /swarm": { ID: "c1", Spec: {} },
    "GET /info": { Swarm: { LocalNodeState: "active" } },
    "GET /nodes": nodes,
    "GET /nodes/w1": nodes[1],
  });
  const client = new ApiClient(`unix://${socket}`);
  t.teardown(() => client.close());
  const sentTo: string[] = [];
  t.capture(PackageSource.prototype, "build", async () => "new");
  t.capture(PackageSource.prototype, "debian", async () => "swarmd.deb");
  t.capture(SshConnection, "open", async ({ host }: SshHost) => {
    if (host === "away") throw new SshError("No route to host");
    return {
      run: async () => ({ code: 0, stdout: "root" }),
      hold: async () => ({ line: "locked" }),
      close: () => undefined,
    };
  });
  t.capture(RemoteHost.prototype, "client", async () => client);
  t.capture(RemoteHost.prototype, "run", async function (this: RemoteHost, script: string) {
    return script === FACTS_SCRIPT ? factsOf(this.name) : "";
  });
  t.capture(RemoteHost.prototype, "upload", async function (this: RemoteHost) {
    if (this.ssh.host === "full") throw new Error("No space left on device");
    sentTo.push(this.name);
  });
  const { error } = await runProgram(socket, ["upgrade", ...line.split(" ")], addCommands);
  return { error: error?.message, sentTo: sentTo.join(" ") };
}

for (const [what, line, w2, sentTo, error] of [
  ["all hosts, the leader last", "-y", "w2", "w1 w2 m1"],
  ["only the named hosts", "-y w1 w1", "w2", "w1"],
  ["nothing in a dry run", "--dry-run", "w2", ""],
  ["the hosts that it reaches, and fails", "-y", "away", "w1 m1", "1 of 3 hosts were skipped"],
  ["no host after one has failed", "-y", "full", "w1", "No space left on device"],
] as const) {
  t.test(`upgrade changes ${what}`, async t => {
    t.same(await upgrade(t, line, w2), { sentTo, error });
  });
}
