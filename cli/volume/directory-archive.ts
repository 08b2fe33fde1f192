import { spawn } from "node:child_process";
import { lstatSync, readdirSync } from "node:fs";
import { text } from "node:stream/consumers";
import { errorMessage } from "../../src/base/errors.ts";
import { CliError } from "../errors.ts";

/** More than tar writes from its end mark on: two blocks, and padding to a record of 10 KiB. */
const END_BYTES = 64 * 1024;

export const CHANGED = "a file changed meanwhile. Stop what writes to it first";

export function importFailure(path: string, reason: string): CliError {
  // sudo-rs ignores -E, and root has neither the user's contexts nor the user's programs.
  const sudo = 'sudo env PATH="$PATH" DOCKER_CONFIG="$HOME/.docker"';
  const remedy = /permission denied/i.test(reason)
    ? `. Run the command as root: put ${sudo} before it`
    : "";
  return new CliError(`${path} was not imported: ${reason}${remedy}`);
}

/**
 * A tar archive of a directory of this machine. Its end comes only if it has every file, and if none has
 * changed meanwhile. In a pipe, tar skips what it cannot read and still writes the end, so the receiver
 * would take a part of a database for the whole.
 */
export async function* archiveOf(directory: string): AsyncGenerator<Buffer, void> {
  const fail = (reason: string): never => {
    throw importFailure(directory, reason);
  };
  const stamp = (): number => {
    try {
      return lastChangeMs(`${directory}/`);
    } catch (error) {
      return fail(errorMessage(error));
    }
  };
  const before = stamp();
  // Otherwise the tar of macOS adds a file `._NAME` for each one.
  const env = { ...process.env, COPYFILE_DISABLE: "1", LC_MESSAGES: "C" };
  using tar = spawn("tar", ["-cf", "-", "."], {
    cwd: directory,
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const said = text(tar.stderr);
  const failure = new Promise<string | null>(resolve => {
    tar.on("error", error => resolve(`cannot run tar: ${errorMessage(error)}`));
    tar.on("close", async (code, signal) => {
      const [line] = (await said).split("\n", 1);
      resolve(code === 0 ? null : line || `tar exited with ${code ?? signal}`);
    });
  });
  const held: Buffer[] = [];
  let heldBytes = 0;
  for await (const chunk of tar.stdout as AsyncIterable<Buffer>) {
    held.push(chunk);
    heldBytes += chunk.length;
    for (let [first] = held; first && heldBytes - first.length >= END_BYTES; [first] = held) {
      held.shift();
      heldBytes -= first.length;
      yield first;
    }
  }
  const reason = await failure;
  if (reason !== null) fail(reason);
  if (stamp() !== before) fail(CHANGED);
  yield* held;
}

/** When anything in the path was last written, created or removed. Asynchronous calls would be far slower. */
function lastChangeMs(path: string): number {
  const stats = lstatSync(path);
  const names = stats.isDirectory() ? readdirSync(path) : [];
  let last = stats.ctimeMs;
  for (const name of names) last = Math.max(last, lastChangeMs(`${path}/${name}`));
  return last;
}
