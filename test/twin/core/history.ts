/** A history is what a user does with one project. It does not say which result is right. */

export type Service = Readonly<Record<string, unknown>>;

export interface ComposeFile {
  readonly services: Readonly<Record<string, Service>>;
  readonly [key: string]: unknown;
}

/** By path. Null deletes the file, "->TARGET" makes a link, and a text with "#!" is executable. */
export type Files = Readonly<Record<string, string | ComposeFile | null>>;

/** What can happen only to a cluster. The containers must not notice it in their data. */
export type ClusterEvent = "move a volume" | "drain a host" | "kill the leader";

export interface Step {
  /** Happens before the step. */
  readonly event?: ClusterEvent;
  readonly files: Files;
  /**
   * A line for the shell, with the command `compose`. The input of the command `show` is compared.
   * Its variables are PROJECT, REGISTRY, and the HOST, ENGINE and API of the first server, which on a
   * cluster is swarmd's socket. `on_hosts` repeats a command with the Engine of each server.
   * `advised WORDS COMMAND…` runs a command, and then each `swarmd WORDS …` that its output suggests.
   * A comment is one of the faults below.
   */
  readonly command: string;
}

export interface History {
  readonly name: string;
  readonly steps: readonly Step[];
}

export const APP = "twin/app:1";
export const DB = "twin/db:1";
export const UP = "compose up -d";
export const REBOOT = "# reboot";
export const POWER_CUT = "# power-cut";
export const ENGINE_RESTART = "# engine-restart";
export const crash = (service: string): string => `# crash ${service}`;
export const prune = (kind: string, flags = ""): string =>
  `on_hosts docker ${kind} prune --force ${flags}`.trim();
/** An image of this project alone, and the command that moves its tag in the registry. */
export const MOVING = "twin/$PROJECT";
export const moveTag = (version: number): string =>
  `docker pull twin/app:${version} && docker tag twin/app:${version} $REGISTRY/${MOVING} && docker push $REGISTRY/${MOVING}`;
/** Without a policy, `docker compose` leaves a container down after a fault. */
export const RESTARTED = { restart: "unless-stopped" };
export const JOB = { command: ["migrate"] };
/** The steps whose layers all projects share. */
export const SHARED_STEPS = `FROM ${APP}\nARG A`;
/** Histories run at the same time. With a shared build cache, one could get the image of another. */
export const DOCKERFILE = `${SHARED_STEPS}\nENV A=$A\nCOPY code /m/`;
export const builtFrom = (context: string): Service => ({
  build: { context, args: { A: "$PROJECT" } },
});
export const HEALTHY = { healthcheck: { test: "test -e /dev/shm/ready", interval: "2s" } };

/** Each string is a command. The files before it are written first. */
export function history(name: string, ...parts: readonly (Files | string)[]): History {
  const steps: Step[] = [];
  let files: Files = {};
  for (const part of parts) {
    if (typeof part === "string") steps.push({ files, command: part });
    files = typeof part === "string" ? {} : { ...files, ...part };
  }
  return { name, steps };
}

/** Whether a history does something to the hosts that other projects would notice. */
export function affectsHosts({ steps }: History): boolean {
  return steps.some(
    ({ command }) =>
      [REBOOT, POWER_CUT, ENGINE_RESTART].includes(command) || command.includes(" prune "),
  );
}

/** By default, each service is a server that answers with its name. */
export function composeFile(services: ComposeFile["services"], rest: object = {}): ComposeFile {
  const complete = Object.entries(services).map(([name, service]) => [
    name,
    { ...(!service["build"] && { image: APP }), command: ["serve", name], ...service },
  ]);
  return { services: Object.fromEntries(complete), ...rest };
}

export function project(services: ComposeFile["services"], rest: object = {}): Files {
  return { "compose.yaml": composeFile(services, rest) };
}

/** A service's dependency on another. */
export function after(name: string, condition = "started", options: object = {}): Service {
  return { depends_on: { [name]: { condition: `service_${condition}`, ...options } } };
}

/** A variable that a step can change, as in `VERSION=2 compose up -d`. */
export const VERSIONED = { environment: ["VERSION"] };
