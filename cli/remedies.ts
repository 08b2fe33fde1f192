import { existsSync, readFileSync, statSync } from "node:fs";
import type { Refusal } from "../src/model/api/answer-notes.ts";
import type { ApiInfo } from "./types.ts";

export const DEFAULT_SOCKET = "/run/swarmd/swarmd.sock";
const DEFAULT_DATA = "/var/lib/swarmd";
const UNIT_FOLDERS = ["/etc", "/usr/local/lib", "/usr/lib", "/lib"];

/** The facts about this machine that decide which remedy works. */
export interface Machine {
  readonly isRoot: boolean;
  /** Whether systemd has a unit for the daemon. */
  readonly hasUnit: boolean;
  /** Whether the user named the socket, or a daemon has run here before. A laptop has neither. */
  readonly expectsDaemon: boolean;
  /** The group that may use the socket; null if it cannot be read. */
  readonly group: string | null;
}

/** Reads what the remedies for this machine depend on. */
export function thisMachine(socketPath: string): Machine {
  return {
    isRoot: process.getuid?.() === 0,
    hasUnit: UNIT_FOLDERS.some(folder => existsSync(`${folder}/systemd/system/swarmd.service`)),
    expectsDaemon: socketPath !== DEFAULT_SOCKET || existsSync(DEFAULT_DATA),
    group: groupOf(socketPath),
  };
}

function groupOf(path: string): string | null {
  const { gid } = statSync(path, { throwIfNoEntry: false }) ?? {};
  if (gid === undefined || !existsSync("/etc/group")) return null;
  const rows = readFileSync("/etc/group", "utf8").split("\n");
  const [name] = rows.find(row => row.split(":")[2] === String(gid))?.split(":") ?? [];
  return name ?? null;
}

/** Says how the user gets an answer at a local socket that gave none. */
export function socketRemedy(code: string, machine: Machine): string {
  const { isRoot, hasUnit, expectsDaemon, group } = machine;
  const sudo = isRoot ? "" : "sudo ";
  if (code === "EACCES") {
    const join = `, or join its group and log in again: sudo usermod -aG ${group} $USER`;
    return `Use sudo${group === null || group === "root" ? "" : join}`;
  }
  if (hasUnit) return `Start it: ${sudo}systemctl start swarmd`;
  if (!expectsDaemon) {
    return (
      "This machine is not connected to a cluster. `swarmd up USER@HOST` connects it to the " +
      `cluster of a manager, or creates one there. To run a node on this machine: ${sudo}swarmd ` +
      "init"
    );
  }
  return `Start it: ${sudo}swarmd daemon. \`swarmd init\` and \`swarmd join\` start it, too`;
}

/**
 * The daemon's errors are Docker's, and some advise a `docker swarm` command. Without DOCKER_HOST
 * that would create a swarm of the Engine itself, so the hint names swarmd's command.
 */
export function ownCommands(message: string, refusal: Refusal | null): string {
  if (refusal === "no-leader") {
    return (
      "\n(start swarmd on the managers that are down: `swarmd info` has their addresses. If most " +
      "are permanently lost: `swarmd init --force-new-cluster` on a remaining one)"
    );
  }
  if (refusal === "node-not-down") {
    return "\n(run `swarmd leave` on it first; `swarmd host rm NODE` moves its tasks and does both)";
  }
  const verbs = [...message.matchAll(/"docker swarm ([a-z-]+)"/g)].map(([, verb]) => verb);
  if (verbs.length === 0) return "";
  const own = verbs.map(verb => `"swarmd ${verb}"`).join(" or ");
  return `\n(${own}, that is: docker itself connects to the Engine unless DOCKER_HOST is this socket)`;
}

/** Names the managers, because a worker refuses and cannot answer itself. */
export function managersHint({ RemoteManagers }: ApiInfo["Swarm"]): string {
  const hosts = (RemoteManagers ?? []).map(({ Addr }) => Addr.replace(/:\d+$/, "")).sort();
  const [first] = hosts;
  if (first === undefined) return "";
  return `\nManagers: ${hosts.join(", ")}. From this machine: swarmd -H ssh://USER@${first} COMMAND`;
}
