import { dirname, resolve } from "node:path";
import { checkStackName } from "../compose-file/core/names.ts";
import { printFile, withEscapedDollars } from "../compose-file/core/print.ts";
import { loadStackFiles, type StackFileDeps } from "../compose-file/files.ts";
import { readBytes } from "../compose-file/read-bytes.ts";
import { writeYaml } from "../compose-file/yaml-write.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { NO_REPORTS } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { type JobWaitFlags, waitForJobs } from "../releases/job-wait.ts";
import { provenanceOf } from "../releases/provenance.ts";
import { waitForServices } from "../service/progress.ts";
import { stackApi } from "./api.ts";
import { composeFiles } from "./find-file.ts";
import { type DeployOptions, deployStack } from "./requests/deploy.ts";
import { registryAuth } from "./requests/registry-auth.ts";

/** The parts of the caller's environment that compose files can refer to. */
export interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
}

export interface FileFlags {
  readonly composeFile: readonly string[];
  readonly profile: readonly string[];
}

export interface DeployFlags extends FileFlags, JobWaitFlags {
  readonly detachOff?: boolean;
  readonly prune?: boolean;
  readonly quiet?: boolean;
  readonly resolveImage: string;
  readonly takeOver?: boolean;
  readonly timeout?: string;
  readonly withRegistryAuth?: boolean;
}

export interface ConfigFlags extends FileFlags {
  readonly skipInterpolation?: boolean;
}

const RESOLVE_IMAGE: readonly DeployOptions["resolveImage"][] = ["always", "changed", "never"];

function fileDeps(context: CliContext, surroundings: Surroundings): StackFileDeps {
  return {
    ...surroundings,
    input: () => context.input(),
    warn: line => context.warn(line),
  };
}

function resolveImageOf(said: string): DeployOptions["resolveImage"] {
  const found = RESOLVE_IMAGE.find(choice => choice === said);
  if (found === undefined) throw new CliError(`Invalid option ${said} for flag --resolve-image`);
  return found;
}

/** `swarmd stack deploy`. */
export async function deploy(
  context: CliContext,
  surroundings: Surroundings,
  stack: string,
  flags: DeployFlags,
): Promise<void> {
  checkStackName(stack);
  if (flags.composeFile.length === 0 && /\.ya?ml$/i.test(stack)) {
    const text = `expected a stack name, not the file ${stack}`;
    throw new CliError(`${text}: swarmd stack deploy -c ${stack} NAME`, EXIT_USAGE);
  }
  const files = composeFiles(context, flags.composeFile, surroundings.cwd);
  const file = await loadStackFiles(
    { files, profiles: flags.profile, verb: "deploy" },
    fileDeps(context, surroundings),
  );
  const resolveImage = resolveImageOf(flags.resolveImage);
  const sendsAuth = flags.withRegistryAuth === true;
  const [first = "-"] = files;
  const provenance = provenanceOf(first === "-" ? null : dirname(resolve(surroundings.cwd, first)));
  const waits = flags.detachOff === true || flags.timeout !== undefined;
  let before = NO_REPORTS;
  const ids = await deployStack(
    file,
    {
      stack,
      prune: flags.prune === true,
      takesOver: flags.takeOver === true,
      resolveImage,
      provenance,
    },
    {
      api: stackApi(context.client()),
      out: text => context.out(text),
      warn: line => context.warn(line),
      readBytes,
      lookUp: name => surroundings.environment[name],
      interrupt: context.interrupt,
      beforeChanges: async () => {
        await waitForJobs(context, stack, flags);
        if (waits) before = await reportsBefore(context, { stack });
      },
      authOf: image =>
        sendsAuth
          ? registryAuth(image, { ...surroundings, warn: line => context.warn(line) })
          : Promise.resolve(null),
    },
  );
  const wayBack = `The stack is deployed. To undo it: swarmd stack rollback ${stack}`;
  if (waits) await waitForServices(context, ids, { ...flags, before, wayBack });
}

/** `swarmd stack config`. */
export async function showConfig(
  context: CliContext,
  surroundings: Surroundings,
  flags: ConfigFlags,
): Promise<void> {
  const interpolates = flags.skipInterpolation !== true;
  const files = composeFiles(context, flags.composeFile, surroundings.cwd);
  const file = await loadStackFiles(
    { files, profiles: flags.profile, verb: "config", interpolates },
    fileDeps(context, surroundings),
  );
  const printed = printFile(file);
  context.out(writeYaml(interpolates ? withEscapedDollars(printed) : printed));
}
