import { DAEMON_ENV, DAEMON_FLAGS, UNREACHABLE_DEBUGGER } from "../src/base/node-flags.ts";

/**
 * The flags of Node.js for all commands.
 *
 * swarmd trusts only the root certificate of its cluster. Without `--use-openssl-ca`, Node.js reads
 * its 140 public ones at the first TLS connection, which takes some 40 ms of a join.
 *
 * Node.js looks for its own `--env-file` up to `--`, also among the arguments of the script.
 */
const COMMAND_FLAGS = ["--use-openssl-ca", UNREACHABLE_DEBUGGER, "--"] as const;

/** The flags of Node.js for the daemon. */
export const NODE_FLAGS = [...DAEMON_FLAGS, ...COMMAND_FLAGS] as const;

/** Returns a line of the shell that runs the script with its arguments. */
export function startLine(node: string, script: string): string {
  const env = Object.entries(DAEMON_ENV).map(([name, value]) => `export ${name}=${value};`);
  const heap = `[ "$1" != daemon ] || { ${env.join(" ")} heap="${DAEMON_FLAGS.join(" ")}"; }`;
  return `heap=; ${heap}; exec ${node} $heap ${COMMAND_FLAGS.join(" ")} ${script} "$@"`;
}

/**
 * The first lines of `dist/swarmd.js`. The kernel passes only one argument to the interpreter of a
 * script, and `env -S` is missing in BusyBox. So the shell runs the second line, which is a string
 * and a comment in JavaScript.
 */
export const SCRIPT_HEAD = `#!/bin/sh\n":" //; ${startLine("node", '"$0"')}\n`;
