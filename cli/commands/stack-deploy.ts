import { Argument, type Command, Option } from "commander";
import { csvFields } from "../../src/model/text/csv-pairs.ts";
import { collect, offSwitch } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { timeoutFlag } from "../follow.ts";
import { interruptJobsFlag } from "../releases/job-wait.ts";
import { usage } from "../service/parse.ts";
import type { ConfigFlags, DeployFlags, Surroundings } from "../stack/deploy.ts";

/**
 * As in docker, the flag can be repeated and can contain several paths as CSV.
 */
function morePaths(value: string, all: readonly string[]): readonly string[] {
  const paths = csvFields(value);
  if (paths === null) throw usage("compose-file", value, 'a path with " or , needs quotes ("a,b")');
  return [...all, ...paths];
}

function fileFlag(): Option {
  return new Option("-c, --compose-file <file>", 'compose file, or "-" for standard input')
    .argParser<readonly string[]>(morePaths)
    .default([], "compose.yaml or docker-compose.yml in this directory");
}

function profileFlag(): Option {
  return new Option("--profile <profile>", "deploy the services of this profile, too")
    .argParser<readonly string[]>(collect)
    .default([], "COMPOSE_PROFILES");
}

/** Other commands need not wait until the reader of compose files is loaded. */
const stack = (): Promise<typeof import("../stack/deploy.ts")> => import("../stack/deploy.ts");

/** `swarmd stack deploy` and `swarmd stack config`. */
export function addStackFileCommands(
  group: Command,
  context: CliContext,
  surroundings: Surroundings = { environment: process.env, cwd: process.cwd() },
): void {
  group
    .command("deploy")
    .aliases(["up"])
    .description("Deploy a new stack or update an existing stack")
    .addArgument(new Argument("<stack>"))
    .addOption(fileFlag())
    .addOption(profileFlag())
    .option(
      "-d, --detach",
      "do not wait until the services have converged (the default; =false waits)",
    )
    .addOption(offSwitch("detach"))
    .addOption(timeoutFlag())
    .addOption(interruptJobsFlag())
    .option("--prune", "remove services that are no longer in the file")
    .option("-q, --quiet", "suppress progress output")
    .option(
      "--resolve-image <when>",
      "ask the registry for digests: always, changed or never",
      "always",
    )
    .option("--take-over", "also deploy over a stack that swarmd compose has made")
    .option("--with-registry-auth", "send registry credentials to the nodes")
    .action(async (name: string, flags: DeployFlags) =>
      (await stack()).deploy(context, surroundings, name, flags),
    );
  group
    .command("config")
    .description("Show the final compose file, after merging and interpolation")
    .addOption(fileFlag())
    .addOption(profileFlag())
    .option("--skip-interpolation", "skip interpolation")
    .action(async (flags: ConfigFlags) => (await stack()).showConfig(context, surroundings, flags));
}
