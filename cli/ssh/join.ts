import type { ChildProcessWithoutNullStreams } from "node:child_process";
import type { Socket } from "node:net";
import { CliError } from "../errors.ts";

const MARKER = Buffer.from("-- swarmd --\n");

/**
 * The command that joins its standard input and output with a socket on its host. The quotes and
 * words mean the same in all shells, also in fish and csh.
 */
export function joinCommand(socket: string): string[] {
  if (!/^[\w./-]+$/.test(socket)) throw new CliError(`'${socket}' is not a valid socket path`);
  const own = `exec swarmd -H unix://${socket} dial-stdio`;
  const docker = `exec docker -H unix://${socket} system dial-stdio`;
  return ["sh", "-c", `'echo "-- swarmd --"; command -v docker >/dev/null && ${docker}; ${own}'`];
}

/** Joins a local connection with the `joinCommand` that runs on a host. */
export function joinSocket(client: Socket, command: ChildProcessWithoutNullStreams): void {
  client.on("error", () => command.kill());
  client.on("close", () => command.kill());
  command.on("error", () => client.destroy());
  command.on("close", () => client.destroy());
  command.stdin.on("error", () => client.destroy());
  command.stderr.resume();
  client.pipe(command.stdin);
  let before = Buffer.alloc(0);
  const skip = (chunk: Buffer): void => {
    before = Buffer.concat([before, chunk]);
    const at = before.indexOf(MARKER);
    if (at < 0) return;
    command.stdout.off("data", skip);
    client.write(before.subarray(at + MARKER.length));
    command.stdout.pipe(client);
  };
  command.stdout.on("data", skip);
}
