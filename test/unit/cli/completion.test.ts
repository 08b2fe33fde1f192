import { spawnSync } from "node:child_process";
import { Command } from "commander";
import t from "tap";
import { verbsOf } from "../../../cli/commands/completion.ts";
import { ExitCode } from "../../../cli/errors.ts";
import { completionScript } from "../../../cli/format/completion.ts";
import { addCommands } from "../../../cli/program.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

function program(): Command {
  const root = new Command("swarmd").option("-H, --host <host>", "daemon socket");
  const service = root.command("service").description("Manage services");
  service.command("create").description("It's new").option("--replicas <n>", "how many");
  service.command("ls").description("List services").option("-q, --quiet", "ids");
  root.command("node").description("Manage nodes").command("ls").option("--json", "as JSON");
  return root;
}

/** `names` is what `swarmd completion` prints. */
function complete(words: readonly string[], names = ""): string[] {
  const own = `swarmd() { if [[ "$1 $2" == "completion bash" ]]; then printf '${names}'; fi; }`;
  const script = `${completionScript("bash", verbsOf(program()))}\n${own}`;
  const list = words.map(word => `'${word}'`).join(" ");
  const ask = `COMP_WORDS=(${list}); COMP_CWORD=${words.length - 1}; _swarmd; echo "\${COMPREPLY[@]}"`;
  const { stdout, status, stderr } = spawnSync("bash", ["-c", `${script}\n${ask}`]);
  if (status !== 0) throw new Error(String(stderr));
  return String(stdout).trim().split(/\s+/);
}

t.test("bash completes commands and their flags", async t => {
  t.strictSame(complete(["swarmd", ""]), ["service", "node", "--host", "--help"]);
  t.strictSame(complete(["swarmd", "service", "c"]), ["create"]);
  t.strictSame(complete(["swarmd", "service", "create", "--"]), ["--replicas", "--help"]);
  t.strictSame(complete(["swarmd", "-H", "unix:///x", "node", "ls", "--j"]), ["--json"]);
  t.strictSame(complete(["swarmd", "service", "nosuch", "l"]), ["ls"]);
});

t.test("zsh and fish have the same tables", async t => {
  const zsh = completionScript("zsh", verbsOf(program()));
  t.match(zsh, /^#compdef swarmd/);
  t.match(zsh, /"service create"\) candidates="--replicas --help" ;;/);
  const fish = completionScript("fish", verbsOf(program()));
  t.ok(
    fish.includes(
      "complete -c swarmd -f -n 'not __fish_seen_subcommand_from service node' -a node",
    ),
  );
  t.ok(fish.includes("-a create -d 'It\\'s new'"), "descriptions with quotes are escaped");
  t.match(
    fish,
    /__fish_seen_subcommand_from service; and __fish_seen_subcommand_from ls' -l quiet/,
  );
});

t.test("bash asks swarmd for names where an argument or a value stands", async t => {
  const names = "web\\nworker\\ndb\\n";
  t.strictSame(complete(["swarmd", "service", "create", "w"], names), ["web", "worker"]);
  t.strictSame(complete(["swarmd", "service", "create", ""], names), ["web", "worker", "db"]);
  t.strictSame(complete(["swarmd", "service", "create", "--r"], names), ["--replicas"]);
  t.strictSame(complete(["swarmd", "service", "create", "--replicas", "=", "w"], names), [
    "web",
    "worker",
  ]);
  t.strictSame(complete(["swarmd", "service", "create", "--replicas", "="], names).length, 3);
  t.strictSame(
    complete(["swarmd", "service", "ls", ""]),
    [""],
    "an empty word gets no flags as suggestions",
  );
  t.strictSame(complete(["swarmd", "service", ""], names), ["create", "ls", "--help"]);
});

t.test("names and values that may follow", async t => {
  const named = (...names: string[]) => names.map(Name => ({ ID: `id-${Name}`, Spec: { Name } }));
  const labels = { "com.docker.stack.namespace": "shop" };
  const daemon = await fakeDaemon(t, {
    "GET /services": [...named("web"), { ID: "id-api", Spec: { Name: "api", Labels: labels } }],
    "GET /nodes": [{ ID: "n1", Description: { Hostname: "w1" } }],
    "GET /tasks": [{ ID: "t1", ServiceID: "id-web", Slot: 2 }],
    "GET /networks": [{ Name: "backend" }],
    "GET /secrets": named("key"),
    "GET /configs": named("site.conf"),
    "GET /swarmd/v1/cron": [{ id: "id1", name: "nightly" }],
    "GET /swarmd/v1/access": [{ name: "ada" }, { name: "ada" }],
  });
  const after = async (...words: string[]): Promise<string> => {
    const args = ["completion", "bash", "--", ...words];
    const ran = await runProgram(daemon.socket, args, addCommands);
    if (ran.error instanceof ExitCode) return "any text";
    t.equal(ran.error, null, words.join(" "));
    return ran.out.trimEnd().replaceAll("\n", " ");
  };
  t.equal(await after("logs", "-f", ""), "api web");
  t.equal(await after("service", "ps", "web", ""), "api web", "`service ps` accepts several names");
  t.equal(await after("scale", "w"), "api= web=");
  t.equal(await after("exec", "-it", ""), "web.2");
  t.equal(await after("node", "drain", ""), "w1");
  t.equal(await after("network", "inspect", ""), "backend");
  t.equal(await after("secret", "rm", ""), "key");
  t.equal(await after("config", "inspect", "--pretty", ""), "site.conf");
  t.equal(await after("stack", "ps", ""), "shop");
  t.equal(await after("node", "update", "--availability", ""), "active pause drain");
  t.equal(await after("service", "create", "--network", ""), "backend");
  t.equal(await after("service", "update", "--secret-add", ""), "key");
  t.equal(await after("node", "rm", "--force", ""), "w1", "after a switch comes the next argument");
  t.equal(await after("completion", ""), "bash zsh fish");
  t.equal(await after("cron", "run", ""), "nightly");
  t.equal(await after("access", "rm", ""), "ada");
  t.equal(await after("access", "add", "bob", "--role", ""), "view operate deploy admin");
  t.equal(await after("access", "add", "bob", "--project", ""), "shop");
  t.equal(
    await after("backup", ""),
    "any text",
    "for an argument that is a file, the shell completes",
  );
});
