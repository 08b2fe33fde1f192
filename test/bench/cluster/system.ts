import type { LabMode } from "../../lab/context.ts";
import type { LabHost } from "../../lab/lab.ts";

/** A measured system: the daemon on each host, its socket, and how it starts and ends. */
export interface System {
  readonly id: "swarmd" | "docker";
  /** The lab's start for the system: its daemons run, without a cluster. */
  readonly mode: LabMode;
  socket(host: LabHost): string;
  pid(host: LabHost): Promise<number | null>;
  /** Starts the daemon again. Resolves when it answers. */
  start(host: LabHost): Promise<void>;
}

export const SWARMD: System = {
  id: "swarmd",
  mode: "bare",
  socket: host => host.socketPath,
  pid: host => host.pid(),
  start: host => host.start(),
};

/** The swarm mode of the Engine, which is the manager itself. */
export const DOCKER: System = {
  id: "docker",
  mode: "engines-only",
  socket: host => host.dockerSocketPath,
  pid: host => host.enginePid(),
  start: host => host.startEngine(),
};
