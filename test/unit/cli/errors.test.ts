import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { ApiError } from "../../../cli/client.ts";
import { addCommands } from "../../../cli/program.ts";
import { socketRemedy } from "../../../cli/remedies.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

const run = (socket: string, ...args: readonly string[]): Promise<Ran> =>
  runProgram(socket, args, addCommands);

t.test("a daemon that cannot be reached: the remedy fits the machine", async t => {
  const root = { isRoot: true, hasUnit: true, expectsDaemon: true, group: "root" };
  t.equal(socketRemedy("ENOENT", root), "Start it: systemctl start swarmd");
  const user = { isRoot: false, hasUnit: false, expectsDaemon: true, group: "docker" };
  t.match(socketRemedy("ECONNREFUSED", user), /^Start it: sudo swarmd daemon/);
  const laptop = { ...user, expectsDaemon: false };
  t.match(
    socketRemedy("ENOENT", laptop),
    /^This machine is not connected to a cluster. `swarmd up USER@HOST`/,
  );
  const denied = socketRemedy("EACCES", user);
  t.match(denied, /^Use sudo, or join its group .*: sudo usermod -aG docker \$USER$/);
  t.notMatch(
    denied,
    /Start/,
    "if the socket refuses the user, the error does not ask to start the daemon",
  );
  t.equal(socketRemedy("EACCES", { ...user, group: "root" }), "Use sudo");
  const { error } = await run("/nonexistent/socket", "service", "ls");
  t.match(error?.message, /unix:\/\/\/nonexistent\/socket \(no such socket\)\.\nStart it: /);
});

t.test("a worker names the managers", async t => {
  const folder = t.testdir();
  const refusal =
    "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state.";
  const managers = ["10.0.0.2:2377", "10.0.0.1:2377"].map(Addr => ({ NodeID: Addr, Addr }));
  const server = createServer(({ url = "" }, response) => {
    if (url === "/info")
      return response.end(JSON.stringify({ Swarm: { RemoteManagers: managers } }));
    const isContainer = url.startsWith("/containers/");
    const message = isContainer ? "No such container: web.1" : refusal;
    return response.writeHead(isContainer ? 404 : 503).end(JSON.stringify({ message }));
  });
  const socket = join(folder, "s");
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => server.close());
  for (const args of [
    ["service", "ls"],
    ["exec", "web.1", "sh"],
    ["cp", "web.1:/etc/hosts", "."],
  ]) {
    const { error } = await run(socket, ...args);
    t.match(error?.message, refusal, args.join(" "));
    t.match(
      error?.message,
      "Managers: 10.0.0.1, 10.0.0.2. From this machine: swarmd -H ssh://USER@10",
    );
  }
});

t.test("a manager that knows no such task says how to list them", async t => {
  // The paths of sockets are short, so the test's own folder may be too deep.
  const folder = mkdtempSync(join(tmpdir(), "swarmd-cli-"));
  const server = createServer(({ url = "" }, response) => {
    if (url === "/swarm") return response.end("{}");
    return response.writeHead(404).end(JSON.stringify({ message: "No such container: web.9" }));
  });
  const socket = join(folder, "s");
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const { error } = await run(socket, "exec", "web.9", "sh");
  t.equal(error?.message, "no such task or container: web.9. To list tasks: swarmd ps");
});

t.test("errors have the daemon's words without those of its protocol", async t => {
  const { message } = new ApiError(400, "rpc error: code = InvalidArgument desc = name is empty");
  t.equal(message, "Error response from daemon: name is empty");
});

t.test("`node update` names the words that it takes", async t => {
  const { error } = await run("/none", "node", "update", "--availability", "drained", "w1");
  t.match(error, { message: /"drained" .*use active or pause or drain$/, exitCode: 1 });
});

t.test("a node that is up cannot be removed: the error says what to do first", async t => {
  const { message } = new ApiError(
    400,
    "node 2x is not down and can't be removed",
    "node-not-down",
  );
  t.match(message, /can't be removed\n\(run `swarmd leave` on it first; `swarmd host rm NODE`/);
});

t.test("without a leader, the error and `info` say what is wrong in plain words", async t => {
  const text = "The swarm does not have a leader. It's possible that too few managers are online.";
  const raw = `rpc error: code = Unknown desc = ${text}`;
  t.match(new ApiError(500, raw).message, /online\.\n\(start swarmd on the managers that are down/);
  const Swarm = { LocalNodeState: "active", NodeID: "n", NodeAddr: "10.0.0.1", Error: raw };
  const { socket } = await fakeDaemon(t, { "GET /info": { Name: "m1", Swarm } });
  t.match((await run(socket, "info")).out, `\n Error: ${text}\n`);
});
