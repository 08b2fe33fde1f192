import { EventEmitter } from "node:events";
import { SwarmError } from "../../../../src/base/errors.ts";
import type * as rounds from "../../../../src/features/volumes/host/move-rounds.ts";
import type * as programs from "../../../../src/features/volumes/host/programs.ts";
import type * as rsync from "../../../../src/features/volumes/host/rsync.ts";
import type { Survey } from "../../../../src/features/volumes/host/survey.ts";
import { Tunnel } from "../tunnel.ts";
import { flush } from "./files.ts";
import { machineOf, present } from "./present.ts";

/** The programs that a host runs on its volumes. */

const COPY_MS = 3_000;
/** Some take so long that a move repeats them. */
const LIVE_COPY_MS = 14_000;

function run(command: readonly string[]): string {
  const line = command.join(" ");
  const dir = command.find(word => word.startsWith("/")) ?? "";
  if (line.endsWith("restic version")) return "restic 0.14.0";
  if (line.endsWith("command -v rsync")) return "rsync";
  const { volumes } = machineOf(dir);
  const { records } = volumes.at(dir).folder;
  if (command[0] === "du") return `${records.length}\t${dir}`;
  if (line.endsWith("-mindepth 1 -delete")) volumes.fill(dir, []);
  // The times of single files are not simulated.
  else if (!line.includes("touch")) throw new Error(`not simulated: ${line}`);
  return "";
}

export async function surveyFolder(dir: string): Promise<Survey> {
  const {
    records: { length },
    mtimeMs,
  } = machineOf(dir).volumes.at(dir).folder;
  return { bytes: length, length, files: length, changedAtMs: mtimeMs };
}

export const outputOf: typeof programs.outputOf = async command => run(command);

export const runProgram: typeof programs.runProgram = async command =>
  command.includes("--reflink=always")
    ? { code: 1, stdout: "", stderr: "not supported" }
    : { code: 0, stdout: run(command), stderr: "" };

export const copyFolder: typeof rsync.copyFolder = async ({ from, to }, tolerance, signal) => {
  if (tolerance === "any" || tolerance === "vanished") await flush(from, signal);
  const machine = machineOf(from);
  const records = machine.volumes.recordsIn(from);
  await machine.spend(COPY_MS, signal);
  machine.volumes.fill(to, records);
  return true;
};

/** As on a file system that reports no changes. */
export const Journal = { start: async (): Promise<null> => null };

export const sendFolder: typeof rsync.sendFolder = async ({ dir, stream, signal }) => {
  const tunnel = Tunnel.of(stream);
  tunnel.records = machineOf(dir).volumes.recordsIn(dir);
  while (tunnel.isOpen) await machineOf(dir).spend(1_000, signal);
};

export const receiveRound: typeof rounds.receiveRound = async (
  { dir, stream, signal },
  { flushedAtMs },
) => {
  const [machine, tunnel] = [machineOf(dir), Tunnel.of(stream)];
  do {
    await machine.spend(flushedAtMs === null ? COPY_MS : LIVE_COPY_MS, signal);
    if (!tunnel.isOpen) throw new SwarmError("failed_precondition", "rsync: connection closed");
  } while (tunnel.records === null);
  machine.volumes.fill(dir, tunnel.records);
  await flush(dir, signal);
};

/** The process that resumes paused containers at the limit, or when the daemon dies. */
export function spawn(_: string, [, , socket = "", limitMs, ...ids]: readonly string[]): object {
  const { engine, daemon } = machineOf(socket);
  const kill = (): void => {
    limit.cancel();
    forget();
  };
  const end = (): void => {
    kill();
    for (const id of ids) engine.resume(id);
  };
  const limit = present().clock.setTimer("guard", Number(limitMs), end);
  const forget = daemon.onKill(end);
  const stdout = new EventEmitter();
  daemon.after(50, () => stdout.emit("data"));
  const stdin = Object.assign(new EventEmitter(), { write: () => true, end });
  return Object.assign(new EventEmitter(), { stdin, stdout, kill });
}

/** `host reboot` asks for the boot id of the user's machine. */
export function execFile(
  _file: string,
  _args: readonly string[],
  done: (error: null, result: object) => void,
): void {
  done(null, { stdout: "laptop" });
}
