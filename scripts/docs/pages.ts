import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { exampleOf } from "../../cli/help/help.ts";
import { addCommands, newContext, newProgram } from "../../cli/program.ts";
import { KNOWN_ROUTES } from "../../src/api/routes/known-requests.ts";
import { SETTINGS, variableOf } from "../../src/daemon/config.ts";
import type { Family } from "../../src/metrics/core/exposition.ts";
import { LABEL_ROWS } from "../../src/model/service/labels.ts";
import { code, table, text } from "./markdown.ts";
import { allFamilies } from "./metrics.ts";

/** Returns the reference pages by file name, made from the program's own tables. */
export async function referencePages(): Promise<Readonly<Record<string, string>>> {
  const pages = {
    "commands.md": ["Commands", await commands()],
    "settings.md": ["Settings of the daemon", settings()],
    "labels.md": ["Labels of a service", labels()],
    "metrics.md": ["Metrics", metrics(allFamilies())],
    "api.md": ["Requests below /swarmd/v1", api()],
    "roles.md": ["Requests and roles", roles()],
  } as const;
  return Object.fromEntries(
    Object.entries(pages).map(([name, [title, body]]) => [
      name,
      `# ${title}\n\n<!-- Made by \`npm run docs\`. Change the code, not this page. -->\n\n${body}`,
    ]),
  );
}

async function commands(): Promise<string> {
  const program = newProgram();
  await addCommands(program, newContext(program, new AbortController().signal));
  const intro =
    "`swarmd COMMAND --help` prints the same. `swarmd swarm init` is `swarmd init`, and so on. Flags before the command apply to all commands:\n\n";
  const all = program.commands
    .filter(group => !["swarm", "help"].includes(group.name()))
    .flatMap(leavesOf);
  return `${intro}${flagsOf(program)}\n${all.map(commandSection).join("\n")}`;
}

/** Returns the commands that do something. The others only group them. */
function leavesOf(command: Command): readonly Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

function commandSection(command: Command): string {
  const usage = command.createHelp().commandUsage(command);
  const name = usage.split(/ [[<]/)[0] ?? usage;
  const flags = flagsOf(command);
  const example = exampleOf(command);
  const usages = example === undefined ? usage : `${usage}\n\n${example}`;
  const lines = [`## ${name}`, `${text(command.description())}.`, `\`\`\`\n${usages}\n\`\`\``];
  return `${lines.join("\n\n")}\n${flags === "" ? "" : `\n${flags}`}`;
}

function flagsOf(command: Command): string {
  const help = command.createHelp();
  const rows = help
    .visibleOptions(command)
    .filter(option => option.long !== "--help")
    .map(option => [code(help.optionTerm(option)), text(help.optionDescription(option))]);
  return rows.length === 0 ? "" : table(["flag", "meaning"], rows);
}

function settings(): string {
  const rows = Object.values(SETTINGS).map(({ flag, help, fallback }) => {
    const value = String(fallback);
    return [code(`--${flag}`), code(variableOf(flag)), text(help), value === "" ? "" : code(value)];
  });
  const intro =
    "A flag wins over its variable, and that over the same name in `/etc/swarmd/swarmd.yaml`.\n\n";
  return intro + table(["flag", "variable", "meaning", "default"], rows);
}

function labels(): string {
  const rows = LABEL_ROWS.map(({ key, allowed, effect }) => [
    code(key),
    text(allowed),
    text(effect),
  ]);
  const intro =
    "[services.md](../services.md) explains them. NETWORK is the full name of a network, " +
    "CHECK one of startup, ready and live.\n\n";
  return intro + table(["label", "value", "effect"], rows);
}

function metrics(families: readonly Family[]): string {
  const rows = families.map(({ name, type, help, samples }) => {
    const names = new Set(samples.flatMap(({ labels }) => Object.keys(labels ?? {})));
    names.delete("le");
    return [code(name), type, [...names].map(code).join(", "), text(help)];
  });
  const intro =
    "[monitoring.md](../monitoring.md) says how to collect them. Workers have those of the node and the process only.\n\n";
  return intro + table(["metric", "type", "labels", "meaning"], rows);
}

function api(): string {
  const rows = KNOWN_ROUTES.filter(({ pattern }) => pattern.startsWith("/swarmd/")).map(
    ({ method, pattern, help = "" }) => {
      if (help === "") throw new Error(`${method} ${pattern} has no help`);
      return [code(`${method} ${pattern}`), text(help)];
    },
  );
  const intro =
    "The daemon's socket answers these requests beside Docker's API. Errors are as in [errors.md](../errors.md).\n\n";
  return intro + table(["request", "what it does"], rows);
}

/** A test sends each request with each role, and keeps the answers here. */
const ROLES_GOLDEN = new URL("../../test/golden/api/access.txt", import.meta.url);

function roles(): string {
  const [head = [], ...lines] = readFileSync(ROLES_GOLDEN, "utf8")
    .trim()
    .split("\n")
    .map(line => line.split(/ {2,}/));
  const rows = lines.map(cells => {
    const least = head.find((name, i) => name !== "others" && cells[i] === "yes") ?? "admin";
    const role = least === "cluster" ? "`view` in the whole cluster" : code(least);
    const isUnknown = !cells.includes("yes") && cells.includes("unknown");
    return [code(cells[0] ?? ""), isUnknown ? "–" : role];
  });
  const intro =
    "The least role for each request of Docker's API and of swarmd's. Lists contain only what belongs to the person, and objects of " +
    "others look like unknown ones (–: for all people). What is not here needs `admin`. " +
    "Requests that change more can need more.\n\n";
  return intro + table(["request", "role"], rows);
}
