import t from "tap";
import { HOOKS_LABEL } from "../../../src/model/service/options/hooks.ts";
import { startedNode } from "../../support/sim-node.ts";
import { assign, aTask } from "../../support/tasks.ts";
import { elapse } from "../../support/virtual-run.ts";

/** In the simulated Engine, a command is its exit code and its duration. */
function withHooks(hooks: Record<string, string[]>) {
  const hookOf = (command: string) => {
    return { Cmd: command.split(" "), Env: [], User: "", WorkingDir: "", Privileged: false };
  };
  const all = Object.entries(hooks).map(([kind, commands]) => [kind, commands.map(hookOf)]);
  return { id: "a", spec: { Labels: { [HOOKS_LABEL]: JSON.stringify(Object.fromEntries(all)) } } };
}

t.test(
  "a task has started only after post_start, which the next daemon does not repeat",
  async t => {
    const node = await startedNode();
    await node.want(withHooks({ post_start: ["0 5000", "0 1"] }));
    await node.until(() => node.executor.hooks.length > 0, "the first hook");
    await elapse(node.clock, 4_000);
    t.match(node.statuses.get("a"), {
      state: "starting",
      pid: 0,
      err: /post_start hook is running/,
    });
    await node.reaches("a", "running");
    await node.stop();
    await node.start();
    await elapse(node.clock, 10_000);
    t.strictSame(node.executor.hooks, ["0 5000", "0 1"]);
    t.equal(node.statuses.get("a")?.hookFailure, undefined);
  },
);

t.test("after a failed post_start, the container runs and later hooks do not", async t => {
  const node = await startedNode();
  await node.want(withHooks({ post_start: ["3", "0"] }));
  await node.reaches("a", "running");
  t.equal(node.statuses.get("a")?.hookFailure, "its post_start hook failed: exit code 3");
  t.strictSame(node.executor.hooks, ["3"]);
});

t.test("in a release, a failed post_start fails the task before it runs", async t => {
  const node = await startedNode();
  const inRelease = (id: string, command: string) =>
    assign({ ...aTask({ ...withHooks({ post_start: [command] }), id }), mustPassHooks: true });
  await node.apply([inRelease("a", "3"), inRelease("b", "0")]);
  t.match((await node.reaches("a", "failed")).err, /its post_start hook failed: exit code 3$/);
  await node.reaches("b", "running");
  t.strictSame(node.executor.runningTasks(), ["b"]);
  t.notMatch(node.history.join(), /a running/);
});

t.test("a post_start that never ends does not delay the stop", async t => {
  const node = await startedNode();
  const task = withHooks({ post_start: ["0 99999999"] });
  await node.want(task);
  await node.until(() => node.executor.hooks.length > 0, "the hook");
  await node.want({ ...task, task: { desiredState: "shutdown" } });
  await node.reaches("a", "shutdown");
  t.equal(node.statuses.get("a")?.hookFailure, undefined);
});

for (const [command, failure] of [
  ["0 60000", undefined],
  ["1 60000", /pre_stop hook failed: exit code 1/],
  ["0 99999999", /pre_stop hook/],
] as const) {
  t.test(`the container stops after the pre_stop hook "${command}"`, async t => {
    const node = await startedNode();
    const task = withHooks({ pre_stop: [command] });
    await node.want(task);
    await node.reaches("a", "running");
    await node.want({ ...task, task: { desiredState: "shutdown" } });
    await elapse(node.clock, 50_000);
    t.strictSame(node.executor.runningTasks(), ["a"]);
    await elapse(node.clock, 600_000);
    t.equal(node.statuses.get("a")?.state, "shutdown");
    const said = node.statuses.get("a")?.hookFailure;
    if (failure === undefined) t.equal(said, undefined);
    else t.match(said, failure);
  });
}

t.test("a container that a release replaces stops without pre_stop", async t => {
  const node = await startedNode();
  const task = withHooks({ pre_stop: ["0"] });
  await node.want(task);
  await node.reaches("a", "running");
  const ending = aTask({ ...task, task: { desiredState: "shutdown" } });
  await node.apply([assign({ ...ending, isReplaced: true })]);
  await node.reaches("a", "shutdown");
  t.strictSame(node.executor.hooks, []);
});
