import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { Command, Option } from "commander";
import { sleep } from "../src/base/clock.ts";
import { PRODUCT_VERSION } from "../src/base/version.ts";
import { realClock } from "../src/system/real.ts";
import { ApiClient } from "./client.ts";
import { loadCommands } from "./commands/load.ts";
import type { CliContext } from "./context.ts";
import { impliedContext, namedContext, tlsOfEnvironment } from "./docker-contexts.ts";
import { visible } from "./format/visible.ts";
import { arrangeHelp, HELP_FORMAT } from "./help/help.ts";
import { outputWithGivenFlags, withGivenFlags } from "./printed-commands.ts";
import { DEFAULT_SOCKET } from "./remedies.ts";
import { worksWithAllReleases } from "./version-check.ts";

export function newContext(
  program: Command,
  signal: AbortSignal,
  interrupt = signal,
): CliContext & { close(): void } {
  // Each request listens to it, and Node.js warns of more than ten at once.
  setMaxListeners(0, signal, interrupt);
  let client: ApiClient | null = null;
  let checksVersion = true;
  program.hook("preAction", (_program, command) => {
    checksVersion = !worksWithAllReleases(wordsOf(command));
  });
  return {
    client: () => {
      client ??= clientOf(program, checksVersion);
      return client;
    },
    out: text => void process.stdout.write(visible(outputWithGivenFlags(program, text))),
    raw: (text, stream = "stdout") => void process[stream].write(text),
    input: () => buffer(process.stdin),
    secret: askSecret,
    warn: line => warn(withGivenFlags(program, line)),
    streams: process,
    stdoutIsTty: process.stdout.isTTY === true,
    // A terminal that nobody has given a size, as in CI, reports 0.
    columns: process.stdout.columns || 80,
    nowMs: () => Date.now(),
    sleep: ms => sleep(realClock, ms),
    signal,
    interrupt,
    close: () => client?.close(),
  };
}

function wordsOf(command: Command): string[] {
  return command.parent === null ? [] : [...wordsOf(command.parent), command.name()];
}

function warn(line: string): void {
  process.stderr.write(`${visible(line)}\n`);
}

/** Connects to the named daemon, else to this machine's, else to that of a Docker context. */
function clientOf(program: Command, checksVersion: boolean): ApiClient {
  const { host, context } = program.opts<{ host: string; context?: string }>();
  const isNamed = program.getOptionValueSource("host") !== "default";
  const isLocal = isNamed || existsSync(DEFAULT_SOCKET);
  const found = context === undefined ? (isLocal ? null : impliedContext()) : namedContext(context);
  const options = { warn, checksVersion };
  if (found !== null) return new ApiClient(found.host, { ...found, ...options });
  return new ApiClient(host, { ...(host.startsWith("tcp://") && tlsOfEnvironment()), ...options });
}

/** The terminal interface that reads the line writes its output nowhere, so nothing is shown. */
async function askSecret(prompt: string): Promise<string> {
  const { createInterface } = await import("node:readline");
  const isTty = process.stdin.isTTY === true;
  if (isTty) process.stderr.write(prompt);
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: isTty });
  try {
    for await (const line of lines) return line.trim();
    return "";
  } finally {
    lines.close();
    if (isTty) process.stderr.write("\n");
  }
}

export function newProgram(): Command {
  return new Command("swarmd")
    .description("A swarm of Docker hosts: replicated services, rolling updates, high availability")
    .addOption(
      new Option("-H, --host <host>", "daemon socket to connect to")
        .env("SWARMD_HOST")
        .default(`unix://${DEFAULT_SOCKET}`),
    )
    .option("--context <name>", "Docker context with the daemon to connect to")
    .version(PRODUCT_VERSION, "-v, --version", "print the version")
    .showHelpAfterError("(add --help for usage)")
    .configureHelp(HELP_FORMAT)
    .enablePositionalOptions()
    .exitOverride();
}

/** Adds all commands, or only those that the command with this name needs. */
export async function addCommands(
  program: Command,
  context: CliContext,
  name?: string,
): Promise<void> {
  await loadCommands(program, context, name);
  arrangeHelp(program);
}
