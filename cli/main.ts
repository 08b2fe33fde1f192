import { type Command, CommanderError } from "commander";
import { firstWord, plainSwitches } from "./argv.ts";
import type { CliContext } from "./context.ts";
import { CliError, EXIT_USAGE, ExitCode, faultText, NoConnectionError } from "./errors.ts";
import { visible } from "./format/visible.ts";
import { otherWord } from "./help/other-words.ts";
import { withGivenFlags } from "./printed-commands.ts";
import { addCommands, newContext, newProgram } from "./program.ts";

const EXIT_INTERRUPTED = 130;
const NODE_MIN = { major: 26, minor: 14 };

/**
 * Prints the error and returns the exit code. After Ctrl-C, or without a reader, streams break off.
 * Such errors are not printed, but refusals of the daemon still are.
 */
function exitCodeOf(error: unknown, program: Command, { signal, interrupt }: CliContext): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : EXIT_USAGE;
  const isRefusal = error instanceof CliError && !(error instanceof NoConnectionError);
  const isSaid = error instanceof ExitCode || (signal.aborted && !isRefusal);
  if (!isSaid) process.stderr.write(`${visible(withGivenFlags(program, faultText(error)))}\n`);
  if (interrupt.aborted) return EXIT_INTERRUPTED;
  if (signal.aborted && !isRefusal) return 0;
  return error instanceof CliError || error instanceof ExitCode ? error.exitCode : 1;
}

async function main(): Promise<void> {
  // npm installs a package for any version of Node.js, and an old one would fail half-way through a command.
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < NODE_MIN.major || (major === NODE_MIN.major && minor < NODE_MIN.minor)) {
    const oldest = `${NODE_MIN.major}.${NODE_MIN.minor}`;
    const need = `swarmd needs Node.js ${oldest} or newer, but this is ${process.version}`;
    process.stderr.write(`${need}: see https://nodejs.org/en/download\n`);
    process.exit(1);
  }
  // Without a listener, Node.js would open its debugger. The daemon has another one, too.
  process.on("SIGUSR1", () => undefined);
  const interrupt = new AbortController();
  process.once("SIGINT", () => interrupt.abort());
  const signal = AbortSignal.any([interrupt.signal, withoutReader()]);
  const program = newProgram();
  const context = newContext(program, signal, interrupt.signal);
  const [node = "", script = "", ...argv] = process.argv;
  await addCommands(program, context, firstWord(program, argv));
  // Subcommands inherit exitOverride only if they are created after it, so it is set on all of
  // them.
  for (const command of allCommands(program)) command.exitOverride();
  try {
    const other = otherWord(program, argv);
    if (other !== null) throw new CliError(other, EXIT_USAGE);
    await program.parseAsync([node, script, ...plainSwitches(program, argv)]);
  } catch (error) {
    process.exitCode = exitCodeOf(error, program, context);
  }
  context.close();
  await exit();
}

/**
 * The process ends with its command. Otherwise a child, a connection or an open standard input that
 * a failure has left behind would keep it alive.
 */
async function exit(): Promise<never> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise(resolve => stream.write("", resolve));
  }
  process.exit();
}

/**
 * `swarmd node ls | head -1` closes the pipe early. This is not a failure. Commands that only print,
 * such as a followed log, end then. A command that changes something continues to its end.
 */
function withoutReader(): AbortSignal {
  const gone = new AbortController();
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EPIPE") return gone.abort();
      process.stderr.write(`cannot write the output: ${error.message}\n`);
      process.exit(1);
    });
  }
  return gone.signal;
}

function allCommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(allCommands)];
}

await main();
