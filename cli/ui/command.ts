import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { Command } from "commander";
import { aborted } from "../../src/base/async.ts";
import { PORT_MAX } from "../../src/base/units.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

const DEFAULT_PORT = "8420";
const TOKEN_BYTES = 32;

interface UiFlags {
  readonly port: string;
  readonly write?: boolean;
}

async function serve(context: CliContext, flags: UiFlags): Promise<void> {
  const port = Number(flags.port);
  if (!/^\d{1,5}$/.test(flags.port) || port > PORT_MAX) {
    throw new CliError(`invalid port '${flags.port}'`, EXIT_USAGE);
  }
  const [{ localUser }, { readPageFiles }, { UiServer }] = await Promise.all([
    import("../releases/provenance.ts"),
    import("./page-files.ts"),
    import("./server.ts"),
  ]);
  const client = context.client();
  const { headers } = (await client.open("GET", "/_ping")).resume();
  // Other nodes than managers refuse this, and the error says what to do.
  if (headers["swarm"] !== "active/manager") await client.get("/nodes");
  const token = randomBytes(TOKEN_BYTES).toString("base64url");
  const files = await readPageFiles(join(import.meta.dirname, "ui"));
  const mayWrite = flags.write === true;
  const server = new UiServer({ port, token, files, mayWrite, user: localUser() }, client);
  context.out(`http://127.0.0.1:${await server.listen()}/#${token}\n`);
  context.warn("Open this address in a browser on this machine. Press Ctrl-C to stop.");
  await aborted(context.signal);
  server.close();
}

export function addUiCommand(program: Command, context: CliContext): void {
  program
    .command("ui")
    .description("Show the cluster in a browser on this machine")
    .option("--port <port>", "port on 127.0.0.1; 0 picks a free one", DEFAULT_PORT)
    .option(
      "--write",
      "let the web UI change services, stacks and nodes, and open terminals in tasks",
    )
    .action((flags: UiFlags) => serve(context, flags));
}
