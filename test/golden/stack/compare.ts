import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { printFile } from "../../../cli/compose-file/core/print.ts";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";
import { writeYaml } from "../../../cli/compose-file/yaml-write.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { NEWEST_RELEASE, preparedPrograms } from "../../lab/engines.ts";
import { assertProperty } from "../../support/properties.ts";
import { COMPOSE_ENVIRONMENT, composeText } from "./arbitrary.ts";

/**
 * Compares `swarmd stack config` with docker's on generated files.
 *
 *   [SWARMD_SEED=N] node test/golden/stack/compare.ts [RUNS]
 */
const DOCKER = [
  process.env["DOCKER"] ?? "docker",
  // Docker 20.10, which Debian 12 has, does not know `stack config`.
  join(preparedPrograms(NEWEST_RELEASE), "docker"),
].find(knowsStackConfig);

function knowsStackConfig(docker: string): boolean {
  // Docker 20.10 answers with the help of `docker stack`.
  const { stdout } = spawnSync(docker, ["stack", "config", "--help"], { encoding: "utf8" });
  return stdout?.includes("docker stack config") === true;
}

/** Whether there is a docker command line with `stack config`. */
export function canCompare(): boolean {
  return DOCKER !== undefined;
}

/** The output of a program, or its error. */
type Outcome = { readonly printed: string } | { readonly refused: string };

function byDocker(file: string): Outcome {
  if (DOCKER === undefined) throw new Error("no docker command line with `stack config`");
  const env = { PATH: process.env["PATH"], ...COMPOSE_ENVIRONMENT };
  const run = spawnSync(DOCKER, ["stack", "config", "-c", file], { env, encoding: "utf8" });
  return run.status === 0 ? { printed: run.stdout } : { refused: run.stderr.trim() };
}

async function bySwarmd(file: string): Promise<Outcome> {
  const deps = {
    environment: COMPOSE_ENVIRONMENT,
    cwd: tmpdir(),
    input: () => Promise.resolve(new Uint8Array()),
    warn: () => undefined,
  };
  try {
    const loaded = await loadStackFiles({ files: [file], verb: "config" }, deps);
    return { printed: writeYaml(printFile(loaded)) };
  } catch (error) {
    return { refused: errorMessage(error) };
  }
}

/** Older versions are printed as a version whose rules the printed forms meet. */
const OLD_VERSION = /^version: "3\.[0-4]"/;

/** The printed address of a port, which docker loses. */
const PORT_ADDRESS = /^ +host_ip: .*\n/gm;

/** Fails with the smallest file that the two programs read differently. */
export async function compareWithDocker(options: fc.Parameters<[string]>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-compare-"));
  const file = join(dir, "stack.yml");
  try {
    await assertProperty(
      fc.property(composeText, async text => {
        writeFileSync(file, text);
        const [docker, swarmd] = [byDocker(file), await bySwarmd(file)];
        if ("refused" in docker && "refused" in swarmd) return;
        const shown = (one: Outcome): string =>
          "printed" in one ? one.printed.replace(OLD_VERSION, 'version: "3.5"') : one.refused;
        if (shown(docker) === shown(swarmd).replaceAll(PORT_ADDRESS, "")) return;
        throw new Error(`docker:\n${shown(docker)}\nswarmd:\n${shown(swarmd)}`);
      }),
      options,
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
}

if (process.argv[1] === import.meta.filename) {
  const [runs = "1000"] = process.argv.slice(2);
  await compareWithDocker({ numRuns: Number(runs) });
  process.stdout.write(`${runs} files read alike\n`);
}
