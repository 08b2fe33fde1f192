import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { addHelpCommand } from "../help/help.ts";

type Add = (program: Command, context: CliContext) => void;

interface CommandModule {
  /** The commands that it adds to the program, and flags that need no other module. */
  readonly names: readonly string[];
  readonly load: () => Promise<Add>;
}

/** In the order of the reference. */
const MODULES: readonly CommandModule[] = [
  {
    names: ["ps", "logs", "scale"],
    load: async () => (await import("./service.ts")).addEverydayCommands,
  },
  {
    names: ["exec", "cp", "forward", "stats"],
    load: async () => (await import("./container.ts")).addContainerCommands,
  },
  { names: ["run"], load: async () => (await import("./run.ts")).addRunCommand },
  { names: ["events", "top"], load: async () => (await import("./watch.ts")).addWatchCommands },
  { names: ["status"], load: async () => (await import("./status.ts")).addStatusCommand },
  { names: ["ui"], load: async () => (await import("../ui/command.ts")).addUiCommand },
  { names: ["compose"], load: async () => (await import("./compose.ts")).addComposeCommands },
  { names: ["stack"], load: async () => (await import("./stack.ts")).addStackCommands },
  { names: ["service"], load: async () => (await import("./service.ts")).addServiceCommands },
  { names: ["plan"], load: async () => (await import("./plan.ts")).addPlanCommands },
  { names: ["cron"], load: async () => (await import("./cron.ts")).addCronCommands },
  { names: ["edge"], load: async () => (await import("./edge.ts")).addEdgeCommands },
  { names: ["image"], load: async () => (await import("./image.ts")).addImageCommands },
  { names: ["volume"], load: async () => (await import("./volume.ts")).addVolumeCommands },
  {
    names: ["secret", "config"],
    load: async () => (await import("./objects.ts")).addObjectCommands,
  },
  { names: ["network"], load: async () => (await import("./network.ts")).addNetworkCommands },
  { names: ["host"], load: async () => (await import("./host.ts")).addHostCommands },
  { names: ["up"], load: async () => (await import("./up.ts")).addUpCommand },
  { names: ["upgrade"], load: async () => (await import("./upgrade.ts")).addUpgradeCommand },
  {
    names: ["init", "join", "join-token", "leave", "update", "unlock", "unlock-key", "ca", "swarm"],
    load: async () => (await import("./swarm.ts")).addSwarmCommands,
  },
  { names: ["node"], load: async () => (await import("./node.ts")).addNodeCommands },
  { names: ["notify"], load: async () => (await import("./notify.ts")).addNotifyCommands },
  { names: ["access"], load: async () => (await import("./access.ts")).addAccessCommands },
  { names: ["bucket"], load: async () => (await import("./bucket.ts")).addBucketCommands },
  {
    names: ["backup", "restore"],
    load: async () => (await import("./backup.ts")).addBackupCommands,
  },
  {
    names: ["info", "version", "dial-stdio", "--version", "-v"],
    load: async () => (await import("./system.ts")).addSystemCommands,
  },
  { names: ["daemon"], load: async () => (await import("./daemon.ts")).addDaemonCommand },
  { names: ["debug"], load: async () => (await import("./debug.ts")).addDebugCommand },
  // Without a name, because these two need all commands.
  { names: [], load: async () => (await import("./completion.ts")).addCompletionCommand },
  { names: [], load: async () => addHelpCommand },
];

/**
 * Adds the command with this name and the others of its module. Loading all modules takes longer
 * than most commands, so it happens only if no module has the name.
 */
export async function loadCommands(
  program: Command,
  context: CliContext,
  name: string | undefined,
): Promise<void> {
  const found = MODULES.filter(({ names }) => name !== undefined && names.includes(name));
  const modules = found.length > 0 ? found : MODULES;
  for (const add of await Promise.all(modules.map(({ load }) => load()))) add(program, context);
}
