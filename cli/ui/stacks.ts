import { harmsText } from "../../src/model/answers/harm.ts";
import type { StackReport } from "../../src/model/answers/stack-report.ts";
import type { ApiClient } from "../client.ts";
import { composeError } from "../compose-file/core/errors.ts";
import { checkStackName } from "../compose-file/core/names.ts";
import { loadStackFiles } from "../compose-file/files.ts";
import { stackApi } from "../stack/api.ts";
import { forgetReleases } from "../stack/removal.ts";
import { type DeployDeps, deployStack, planStack } from "../stack/requests/deploy.ts";
import { removeStack } from "../stack/requests/remove.ts";

/** Requests of the page that the page's server carries out itself, with many calls of the daemon. */

export interface StackRequest {
  readonly stack: string;
  readonly action: "plan" | "deploy" | "remove";
  /** The text of the compose file. Empty to remove the stack. */
  readonly file: string;
  /** Whether services that are not in the file are removed. */
  readonly prune: boolean;
  /** For the history of releases. */
  readonly user: string;
}

/** Stands for the folder of the file. The page knows none, so paths below it are refused. */
const NO_FOLDER = "/folder-of-the-file";

const ROUTE = /^\/stacks\/([^/]+)\/(plan|deploy|remove)$/;

/** Returns null if the path is none of these requests. */
export function stackRoute(path: string): Pick<StackRequest, "stack" | "action"> | null {
  const [, stack, action] = ROUTE.exec(path) ?? [];
  if (stack === undefined) return null;
  return { stack, action: action as StackRequest["action"] };
}

export async function answerStack(
  client: Pick<ApiClient, "get" | "call" | "own">,
  { stack, action, file, prune, user }: StackRequest,
): Promise<StackReport> {
  const api = stackApi(client);
  checkStackName(stack);
  if (action === "remove") {
    const failures: string[] = [];
    await removeStack(
      api,
      stack,
      () => undefined,
      ({ kind, name }, { message }) => failures.push(`${kind} ${name}: ${message}`),
    );
    if (failures.length > 0) throw composeError(`Not removed:\n${failures.join("\n")}`);
    await forgetReleases(client, stack);
    return { warnings: [], created: [], services: [] };
  }
  const warnings: string[] = [];
  const warn = (line: string): void => void warnings.push(line.trim());
  // A page in a browser gets no files and no variables of this machine.
  const readBytes = (path: string): never => {
    const name = path.replace(`${NO_FOLDER}/`, "");
    throw composeError(
      `${name}: the web UI cannot read files. Use \`swarmd stack deploy\` for this one`,
    );
  };
  const compose = await loadStackFiles(
    { files: ["-"], verb: "deploy" },
    { environment: {}, cwd: NO_FOLDER, input: async () => Buffer.from(file), warn, readBytes },
  );
  const relative = new RegExp(`"${NO_FOLDER}/?([^"]*)"`).exec(JSON.stringify(compose.services));
  if (relative !== null) {
    throw composeError(
      `./${relative[1]}: the web UI does not know the directory of the file. Write the absolute ` +
        "path, or use `swarmd stack deploy`",
    );
  }
  const options = {
    stack,
    prune,
    resolveImage: "always",
    provenance: { user, commit: "" },
  } as const;
  const deps: DeployDeps = {
    api,
    out: () => undefined,
    warn,
    readBytes,
    lookUp: () => undefined,
    authOf: () => Promise.resolve(null),
  };
  try {
    if (action === "deploy") {
      await deployStack(compose, options, deps);
      return { warnings, created: [], services: [] };
    }
    const plan = await planStack(compose, options, deps);
    if (plan.harms?.length) throw composeError(harmsText(plan.harms));
    const notes = [...warnings, ...plan.warnings];
    return { warnings: notes, created: plan.objects, services: plan.steps ?? [] };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw composeError([error.message, ...warnings].join("\n"));
  }
}
