import type { Command } from "commander";
import t from "tap";
import { firstWord, plainSwitches } from "../../../cli/argv.ts";
import { exampleOf, pathOf } from "../../../cli/help/help.ts";
import { addCommands, newContext, newProgram } from "../../../cli/program.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

/** Runs the whole command line, as people type it. */
const run = (socket: string, ...args: readonly string[]): Promise<Ran> =>
  runProgram(socket, args, addCommands);

function withSubcommands(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

t.test("each command has an example that the program accepts", async t => {
  const program = newProgram();
  const context = newContext(program, new AbortController().signal);
  t.teardown(() => context.close());
  await addCommands(program, context);
  let called = "";
  const all = withSubcommands(program);
  // All are replaced before the first example is read: `swarmd init` would start a daemon.
  for (const command of all) {
    command.exitOverride().configureOutput({ writeErr: () => undefined });
    command.action(() => {
      called = pathOf(command);
    });
  }
  for (const command of all.filter(({ commands }) => commands.length === 0)) {
    const example = exampleOf(command) ?? "";
    const [, words = ""] = /swarmd ([^()<>]+)/.exec(example) ?? [];
    called = "";
    await program.parseAsync(plainSwitches(program, words.trim().split(/\s+/)), { from: "user" });
    t.equal(
      called,
      pathOf(command).replace(/^swarm /, ""),
      `the example of ${pathOf(command)} calls this command: ${example}`,
    );
  }
});

t.test("each command is found without the modules of the others", async t => {
  const context = newContext(newProgram(), new AbortController().signal);
  t.teardown(() => context.close());
  const namesWith = async (word?: string): Promise<readonly string[]> => {
    const program = newProgram();
    await addCommands(program, context, word);
    return program.commands.map(command => command.name());
  };
  const all = await namesWith();
  for (const name of all.filter(one => !["completion", "help"].includes(one))) {
    const some = await namesWith(name);
    t.ok(
      some.includes(name) && some.length < 10,
      `the command ${name} loads only a few others: ${some.join(" ")}`,
    );
  }
  t.strictSame(await namesWith("completion"), all, "the command for completion loads all commands");
  t.strictSame(
    await namesWith("sevrice"),
    all,
    "a misspelled command loads all commands, to suggest one",
  );
  const host = ["-H", "unix:///ps", "node", "ls"];
  t.equal(firstWord(newProgram(), host), "node");
  t.equal(firstWord(newProgram(), []), undefined);
});

const SERVICE = {
  ID: "s1",
  Version: { Index: 7 },
  Spec: { Name: "web", Mode: { Replicated: { Replicas: 1 } } },
};
const TASK = {
  ID: "t1",
  ServiceID: "s1",
  NodeID: "n1",
  Slot: 1,
  DesiredState: "running",
  CreatedAt: "1970-01-01T00:00:00Z",
  Spec: { ContainerSpec: { Image: "app:1" } },
  Status: { State: "running", Timestamp: "1970-01-01T00:00:00Z" },
};
const NODE = { ID: "n1", Description: { Hostname: "w1" }, Spec: {}, Status: { State: "ready" } };

t.test("ps, logs and scale work without the word `service`", async t => {
  const { socket, seen } = await fakeDaemon(t, {
    "GET /tasks": [TASK],
    "GET /nodes": [NODE],
    "GET /services": [SERVICE],
    "GET /services/web": SERVICE,
    "GET /services/web/logs": "",
    "POST /services/s1/update": {},
  });
  const all = await run(socket, "ps");
  t.match(all, { error: null, out: /^t1 +web\.1 +app:1 +w1 +Running/m });
  t.equal(seen[0]?.url, "/tasks", "`ps` without a service lists all tasks");
  t.match(await run(socket, "ps", "web"), { error: null, out: /web\.1/ });
  t.match(await run(socket, "scale", "-d", "web=3"), { out: "web scaled to 3\n" });
  await run(socket, "logs", "--tail", "5", "web");
  t.match(seen.at(-1)?.url, /^\/services\/web\/logs\?.*tail=5/);
});

t.test("short switches accept a value, as docker's do", async t => {
  const program = newProgram();
  const context = newContext(program, new AbortController().signal);
  t.teardown(() => context.close());
  await addCommands(program, context);
  const plain = (...words: string[]): string[] => plainSwitches(program, words);
  t.strictSame(plain("stack", "rm", "-d=false", "a"), ["stack", "rm", "--detach-off", "a"]);
  t.strictSame(plain("service", "scale", "-d=true", "a=1"), ["service", "scale", "-d", "a=1"]);
  t.strictSame(plain("service", "scale", "-d=0", "a=1"), ["service", "scale", "a=1"]);
  t.strictSame(
    plain("service", "create", "-e=1"),
    ["service", "create", "-e=1"],
    "a value is not taken for a switch",
  );
});

t.test("help knows commands below others", async t => {
  const program = newProgram();
  const context = newContext(program, new AbortController().signal);
  t.teardown(() => context.close());
  await addCommands(program, context);
  let out = "";
  for (const command of withSubcommands(program)) {
    const write = (text: string): void => {
      out += text;
    };
    command.exitOverride().configureOutput({ writeOut: write, writeErr: write });
  }
  const help = (...words: string[]) => program.parseAsync(["help", ...words], { from: "user" });
  await t.rejects(help("service", "scale"), { message: /outputHelp/ });
  t.match(out, /^Usage: swarmd service scale [\s\S]*Example:\n {2}swarmd service scale web=3/);
  out = "";
  await t.rejects(help("service", "update"), { message: /outputHelp/ });
  t.match(
    out,
    /\nService:\n[\s\S]*\nNetworks:\n[\s\S]*--publish-rm <port> +remove published ports/,
  );
  t.notMatch(out, /default: \[\]/);
  await t.rejects(help("service", "sclae"), { message: /unknown command 'sclae': use create, / });
  const listed = async (...words: string[]): Promise<string[]> => {
    out = "";
    await t.rejects(help(...words), { message: /outputHelp/ });
    return [...(out.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? [])];
  };
  t.equal((await listed()).length, 22);
  t.match(out, "swarmd help --all");
  t.strictSame((await listed("--all")).sort(), program.commands.map(one => one.name()).sort());
  await t.rejects(program.parseAsync(["netwrok"], { from: "user" }), /Did you mean network/);
});

t.test("tables show a shared build under the name of each service", async t => {
  for (const [name, shown = name] of [
    ["shop_migrate:swarmd-build", "shop_web:swarmd-build"],
    ["blog_web:swarmd-build"],
    ["shop_mine-1-df0ecf:swarmd-build"],
    ["shop_migrate:1"],
  ]) {
    const Spec = { ContainerSpec: { Image: `${name}@sha256:abc` } };
    const service = { ...SERVICE, Spec: { Name: "shop_web", TaskTemplate: Spec } };
    const { socket } = await fakeDaemon(t, {
      "GET /tasks": [{ ...TASK, Spec }],
      "GET /nodes": [NODE],
      "GET /services": [service],
      "GET /services/s1": service,
    });
    for (const list of [["ps"], ["service", "ls"]]) {
      t.match((await run(socket, ...list)).out, ` ${shown}`);
      t.equal((await run(socket, ...list, "--format", "{{.Image}}")).out, `${name}\n`);
    }
  }
});
