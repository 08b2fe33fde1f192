import type { Command, Help } from "commander";

/** The names of commands by their heading, in the order of the help. */
type Groups = Readonly<Record<string, readonly string[]>>;
type Item = readonly [term: string, description: string];

const COMMON: Groups = {
  "Set up and deploy:": ["up", "init", "join", "compose", "edge", "bucket", "notify"],
  "Inspect:": ["status", "ps", "logs", "top", "ui", "exec"],
  "Manage:": [
    ...["service", "stack", "network", "volume", "secret"],
    ...["host", "node", "access", "upgrade"],
  ],
};

const ALL: Groups = {
  ...COMMON,
  "Tasks:": ["run", "scale", "cp", "forward", "stats", "events", "plan"],
  "Other objects:": ["config", "image", "cron"],
  "As in docker swarm:": ["swarm", "join-token", "leave", "update", "ca", "unlock", "unlock-key"],
  "The cluster's state:": ["backup", "restore"],
  "This host:": ["info", "version", "daemon", "debug", "dial-stdio", "completion", "help"],
};

/** The help of `swarmd` itself. No command is hidden, so that all are suggested after a typing error. */
export function overview(program: Command, help: Help, showsAll: boolean): string {
  const terms = help.visibleOptions(program).map(option => help.optionTerm(option));
  const options = help
    .visibleOptions(program)
    .map((option): Item => [help.optionTerm(option), help.optionDescription(option)]);
  const commandsOf = (names: readonly string[]): readonly Item[] =>
    names
      .flatMap(name => program.commands.filter(command => command.name() === name))
      .map(command => [command.name(), command.description()]);
  const groups = Object.entries(showsAll ? ALL : COMMON);
  const names = groups.flatMap(([, own]) => own);
  const section = (heading: string, items: readonly Item[], column: readonly string[]): string => {
    const width = Math.max(...column.map(({ length }) => length));
    const lines = items.map(([term, text]) => help.formatItem(term, width, text, help));
    return [heading, ...lines].join("\n");
  };
  const more = showsAll ? "" : "All commands: swarmd help --all\n";
  return [
    `Usage: ${help.commandUsage(program)}`,
    program.description(),
    ...groups.map(([heading, own]) => section(heading, commandsOf(own), names)),
    section("Options:", options, terms),
    `${more}One command: swarmd help COMMAND\n`,
  ].join("\n\n");
}
