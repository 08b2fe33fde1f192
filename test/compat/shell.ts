import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { LabHost } from "../lab/lab.ts";
import { CLUSTER_PORT } from "../lab/plan.ts";
import { plainEnv } from "../lab/run.ts";
import { programCommand } from "../support/program.ts";
import { get } from "./hosts.ts";
import { Mask, type Placeholder } from "./mask.ts";
import type { Shell } from "./steps.ts";

const HERE = import.meta.dirname;
const FIXTURES = join(HERE, "fixtures");
const COMMANDS_DIR = "compat-bin";
/** The results were recorded with these settings. */
const TERMINAL = {
  LC_ALL: "C",
  TZ: "UTC",
  NO_COLOR: "1",
  COLUMNS: "200",
  DOCKER_CLI_HINTS: "false",
};

/** Writes the commands that steps can run besides `docker`. */
export async function writeCommands(labDir: string): Promise<void> {
  const commands = {
    api: await programCommand("test/compat/api-main.ts"),
    hook: ["sh", join(HERE, "hook.sh"), resolve(HERE, "../.."), labDir],
  };
  await mkdir(join(labDir, COMMANDS_DIR), { recursive: true });
  for (const [name, words] of Object.entries(commands)) {
    const line = words.map(word => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
    await writeFile(join(labDir, COMMANDS_DIR, name), `#!/bin/sh\nexec ${line} "$@"\n`, {
      mode: 0o755,
    });
  }
}

/** Makes the directory, the variables and the mask of one case. */
export async function newShell(labDir: string, hosts: readonly LabHost[]): Promise<Shell> {
  const cwd = await mkdtemp(join(labDir, "case-"));
  const env = plainEnv({
    ...TERMINAL,
    PATH: `${join(labDir, COMMANDS_DIR)}:${process.env["PATH"]}`,
    DOCKER_CONFIG: join(labDir, "docker-config"),
    FIX: FIXTURES,
    TMP: cwd,
  });
  const placeholders: Placeholder[] = [
    [cwd, "<tmp>"],
    [FIXTURES, "<fix>"],
  ];
  for (const [i, host] of hosts.entries()) {
    const number = i + 1;
    const suffix = number === 1 ? "" : number;
    env[`H${number}`] = `unix://${host.socketPath}`;
    env[`ADDR${suffix}`] = host.addr;
    env[`NODE${suffix}`] = host.name;
    const { ServerVersion } = await get<{ ServerVersion: string }>(host, "/info");
    placeholders.push(
      [host.addr, `<addr${number}>`],
      [host.name, `<host${number}>`],
      [ServerVersion, "<engine-version>"],
    );
  }
  env["DOCKER_HOST"] = env["H1"];
  env["LISTEN"] = `${env["ADDR"]}:${CLUSTER_PORT}`;
  return { cwd, env, mask: new Mask(placeholders) };
}
