import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { errnoOf } from "../src/base/errors.ts";
import { type LoadMessage, loadFailure } from "../src/model/answers/load-messages.ts";
import { gatherOutput } from "../src/system/output.ts";
import type { CliContext } from "./context.ts";
import { isDockerAtCluster, localContextNames } from "./docker-contexts.ts";
import { CliError } from "./errors.ts";

const TAR = { "Content-Type": "application/x-tar" } as const;
const ERROR_MAX_BYTES = 64 * 1024;

/** Sends an image of this machine's Docker to the manager. */
export async function pushImage(context: CliContext, image: string): Promise<void> {
  const env = await engineWith(image, context.interrupt);
  const saving = spawn("docker", ["save", "--", image], { env, stdio: ["ignore", "pipe", "pipe"] });
  const errors = gatherOutput(saving.stderr, ERROR_MAX_BYTES);
  const closed = once(saving, "close");
  const checkSaved = async (): Promise<void> => {
    const [code] = await closed;
    if (code !== 0) throw new CliError(`docker cannot save ${image}: ${errors().trim()}`);
  };
  try {
    const query = { quiet: true, image };
    const options = { query, headers: TAR, stream: saving.stdout, signal: context.interrupt };
    checkLoaded(await text(await context.client().open("POST", "/images/load", options)));
  } catch (error) {
    // An archive that has ended early is the cause. Otherwise docker waits for a reader, for ever.
    if (saving.stdout.readableEnded) await checkSaved();
    saving.kill("SIGKILL");
    throw error;
  }
  saving.stdout.resume();
  await checkSaved();
  context.out(`${image}\n`);
}

/** The Engine reports failures in the lines of a successful answer. */
function checkLoaded(answer: string): void {
  const lines = answer.split("\n").filter(line => line.trim() !== "");
  if (lines.length === 0) throw new CliError("the manager's Engine has loaded no image");
  for (const line of lines) {
    const failure = loadFailure(JSON.parse(line) as LoadMessage);
    if (failure !== null) throw new CliError(failure);
  }
}

/**
 * Returns the environment in which `docker` reaches an Engine with the image. If `docker` is set to use a
 * cluster, it would save the manager's own image. Then the Engines of this machine are asked, such as that
 * of Docker Desktop.
 */
async function engineWith(image: string, signal: AbortSignal): Promise<NodeJS.ProcessEnv> {
  const { DOCKER_HOST: _host, DOCKER_TLS_VERIFY: _verify, DOCKER_TLS: _tls, ...rest } = process.env;
  const isAtCluster = isDockerAtCluster() || (await isSwarmd(process.env, signal));
  const choices = isAtCluster
    ? localContextNames().map(name => ({ ...rest, DOCKER_CONTEXT: name }))
    : [process.env];
  const failures: string[] = [];
  for (const env of choices) {
    const { failure } = await docker(
      ["image", "inspect", "-f", "{{.Id}}", "--", image],
      env,
      signal,
    );
    if (failure === null) return env;
    failures.push(failure);
  }
  const where = isAtCluster
    ? "docker is set to use a cluster, and this machine's Docker"
    : "docker";
  throw new CliError(`${where} does not find ${image}: ${failures.join("\n")}`);
}

async function isSwarmd(env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<boolean> {
  const names = "{{range .Server.Components}}{{println .Name}}{{end}}";
  const { stdout } = await docker(["version", "-f", names], env, signal);
  return stdout.split("\n").includes("swarmd");
}

function docker(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<{ readonly stdout: string; readonly failure: string | null }> {
  return new Promise((resolve, reject) => {
    execFile("docker", args, { env, signal }, (error, stdout, stderr) => {
      if (errnoOf(error) === "ENOENT") reject(new CliError("this machine has no docker command"));
      else resolve({ stdout, failure: error === null ? null : stderr.trim() || error.message });
    });
  });
}
