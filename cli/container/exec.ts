import { type ApiClient, ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, ExitCode, faultText } from "../errors.ts";
import { POLL_MS } from "../follow.ts";
import { readEnvFile, variable } from "../variables.ts";
import { inContainer } from "./missing.ts";
import { runSession } from "./session.ts";

export interface ExecFlags {
  readonly detach?: boolean;
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly interactive?: boolean;
  readonly privileged?: boolean;
  readonly tty?: boolean;
  readonly user?: string;
  readonly workdir?: string;
}

const CONFLICT = 409;
/** Twice the default limit of a backup's pause. A container that a user has paused fails after that. */
const PAUSE_PATIENCE_MS = 10_000;

/** Repeats the request while the container is paused, as it is for a backup. */
async function afterPause<T>(context: CliContext, request: () => Promise<T>): Promise<T> {
  const untilMs = context.nowMs() + PAUSE_PATIENCE_MS;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      const isPaused =
        error instanceof ApiError && error.status === CONFLICT && /is paused/.test(error.message);
      if (!isPaused || context.interrupt.aborted || context.nowMs() >= untilMs) throw error;
    }
    await context.sleep(POLL_MS);
  }
}

/**
 * Runs a command in a task's container. This program ends with the exit code of the command.
 *
 * `afterwards` runs while the exit code is fetched, so that it takes no time of its own.
 */
export async function execInTask(
  context: CliContext,
  task: string,
  command: readonly string[],
  flags: ExecFlags & { readonly afterwards?: () => Promise<void> },
): Promise<void> {
  const client = context.client();
  const [tty, interactive] = [flags.tty === true, flags.interactive === true];
  if (tty && interactive && context.streams.stdin.isTTY !== true) {
    throw new CliError("the input device is not a terminal: omit -t to send a file or a pipe");
  }
  const attached = flags.detach !== true;
  const fromFiles = (flags.envFile ?? []).flatMap(file => readEnvFile(context, file));
  const create = () =>
    client.post<{ readonly Id: string }>(`/containers/${encodeURIComponent(task)}/exec`, {
      AttachStdin: attached && interactive,
      AttachStdout: attached,
      AttachStderr: attached,
      Tty: tty,
      Cmd: command,
      Env: [...fromFiles, ...(flags.env ?? []).flatMap(variable)],
      Privileged: flags.privileged === true,
      User: flags.user ?? "",
      WorkingDir: flags.workdir ?? "",
    });
  const { Id: execId } = await inContainer(client, task, () => afterPause(context, create));
  if (!attached) {
    await client.post(`/exec/${execId}/start`, { Detach: true, Tty: tty });
    return;
  }
  const [path, resizePath] = [`/exec/${execId}/start`, `/exec/${execId}/resize`];
  await runSession(context, client, {
    path,
    body: { Detach: false, Tty: tty },
    resizePath,
    tty,
    interactive,
  });
  const [code] = await Promise.all([exitCodeOf(client, execId), flags.afterwards?.()]);
  if (code !== 0) throw new ExitCode(code);
}

/** The stream does not show whether the command has ended or its node was lost. */
async function exitCodeOf(client: ApiClient, execId: string): Promise<number> {
  try {
    const path = `/exec/${execId}/json`;
    return (await client.get<{ readonly ExitCode: number }>(path)).ExitCode;
  } catch (error) {
    throw new CliError(`lost the connection to the container: ${faultText(error)}`);
  }
}
