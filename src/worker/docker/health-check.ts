import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { NS_PER_MS } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { execFailure } from "../../engine/exec.ts";
import { isDatabaseDirectory } from "../../model/service/database-servers.ts";
import type { InspectAnswer } from "./answers.ts";
import { listeningPorts } from "./processes.ts";

/** The Engine's default for the `timeout` of a health check. */
const CHECK_TIMEOUT_MS = 30_000;

/**
 * The entrypoint of a database fills a new volume with a temporary server, which passes checks such as
 * `pg_isready`. That server listens on no port that other containers can reach. In the host's network,
 * its ports cannot be told from those of other programs.
 */
async function mayBeInitializing(container: InspectAnswer): Promise<boolean> {
  const { State, Config, HostConfig, Mounts = [] } = container;
  const hasData = Mounts.some(({ Type, RW }) => Type !== "tmpfs" && RW);
  const isServer =
    Object.keys(Config.ExposedPorts ?? {}).some(port => port.endsWith("/tcp")) ||
    Mounts.some(({ Destination = "" }) => isDatabaseDirectory(Destination));
  if (!hasData || !isServer) return false;
  return (
    HostConfig?.NetworkMode === "host" || (await listeningPorts(State.Pid, "tcp")).length === 0
  );
}

/**
 * Runs the container's health check once, as the Engine would. Throws after its `timeout`. The check then
 * keeps running, because an exec cannot be killed, so the caller must not begin another one.
 */
export async function passesHealthCheck(
  engine: DockerEngine,
  clock: Clock,
  container: InspectAnswer,
  signal: AbortSignal,
): Promise<boolean> {
  if (container.State.Status !== "running" || (await mayBeInitializing(container))) return false;
  const { Healthcheck, Shell } = container.Config;
  const [kind, ...words] = Healthcheck?.Test ?? [];
  const Cmd = kind === "CMD-SHELL" ? [...(Shell ?? ["/bin/sh", "-c"]), ...words] : words;
  const options = { Cmd, AttachStdout: true, AttachStderr: true };
  const deps = { engine, engineSocket: engine.socketPath };
  const limitMs = (Healthcheck?.Timeout ?? 0) / NS_PER_MS || CHECK_TIMEOUT_MS;
  const failure = await withDeadline(clock, "the health check", limitMs, signal, inner =>
    execFailure(deps, container.Id, options, inner),
  );
  return failure === null;
}
