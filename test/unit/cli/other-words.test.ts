import type { Command } from "commander";
import t from "tap";
import type { CliContext } from "../../../cli/context.ts";
import { OTHER_WORDS, otherWord, RUN_FLAGS } from "../../../cli/help/other-words.ts";
import { addCommands, newContext, newProgram } from "../../../cli/program.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

async function program(): Promise<Command> {
  const made = newProgram();
  const context: CliContext = newContext(made, new AbortController().signal);
  await addCommands(made, context);
  return made;
}

t.test("words of docker, compose and kubectl lead to swarmd's command", async t => {
  const all = await program();
  const told = (line: string): string | null => otherWord(all, line.split(" "));
  t.match(told("plan -c compose.yaml shop"), /no `plan -c`.*`swarmd compose up --dry-run`/);
  t.match(told("plan shop -c compose.yaml"), null, "commander names the unknown command");
  t.match(told("-H unix:///s create nginx"), /no `create`\. Use `swarmd service create IMAGE`/);
  t.match(told("ps -a"), /no `ps -a`/);
  t.match(told("service create --name db -v data:/var/lib/db postgres"), /Use `--mount source=/);
  t.match(told("service update --memory=1G db"), /Use `--limit-memory`/);
  t.match(told("service update --env A=B web"), /Use `--env-add`$/);
  t.match(told("service update -p 80:80 web"), /Use `--publish-add`$/);
  for (const line of [
    "service create --name db postgres -v",
    "service create --network net -p 80:80 web",
    "ps web",
    "service create --name run busybox ps -a",
    "exec web.1 ps -a",
    "stack deploy -c compose.yaml shop",
    "plan update --replicas 3 web",
    "help run",
    "serivce ls",
    "",
  ]) {
    t.equal(told(line), null, line);
  }
});

t.test("the words are none of swarmd's, and what they lead to exists", async t => {
  const all = await program();
  const find = (line: string): Command | undefined =>
    line.split(" ").reduce<Command | undefined>((command, word) => {
      const isLast = command?.commands.length === 0;
      return isLast ? command : command?.commands.find(one => one.name() === word);
    }, all);
  for (const [word, hint] of OTHER_WORDS) {
    t.equal(otherWord(all, word.split(" ")), `swarmd has no \`${word}\`. Use ${hint}`);
    for (const [, line = ""] of hint.matchAll(/`swarmd ([a-z -]+?)(?: -| [A-Z]|`|=)/g)) {
      t.ok(find(line), `${word}: swarmd ${line}`);
    }
  }
});

t.test("flags of `docker run` lead to flags of services", async t => {
  const create = (await program()).commands
    .find(one => one.name() === "service")
    ?.commands.find(one => one.name() === "create");
  const known = create?.options.map(({ long }) => long) ?? [];
  for (const [flag, hint] of RUN_FLAGS) {
    const [, own = ""] = /^`(--[a-z-]+)/.exec(hint) ?? [];
    t.ok(own === "" || known.includes(own), `${flag}: ${hint}`);
    t.notOk(known.includes(flag), flag);
  }
});

t.test("`ps` with the name of a stack names the command for stacks", async t => {
  const { socket } = await fakeDaemon(t, { "GET /services": [{ ID: "a" }] });
  const { error }: Ran = await runProgram(socket, ["ps", "shop"], addCommands);
  t.equal(error?.message, "no such service: shop. It is a stack: swarmd stack ps shop");
});
