import { spawn } from "node:child_process";
import { basename } from "node:path";
import type { Clock } from "../base/clock.ts";
import type { Commands, LineListener, LineProgram, LinePrograms } from "../base/commands.ts";
import { programEnv } from "../base/commands.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { unprotected } from "./files/oom-score.ts";
import { gatherOutput } from "./output.ts";
import { type ProgramResult, Shells } from "./shells.ts";

const TIMEOUT_MS = 20_000;
const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;
const MAX_QUOTED_CHARS = 1_000;

/**
 * Most programs run through a pool of long-lived shells (shells.ts), and without the daemon's protection
 * from the OOM killer (`unprotected`). These two daemonize, so they are spawned directly: they would die
 * with their shell. They carry traffic, so they keep the protection.
 */
const DAEMONIZING = new Set(["wireguard-go", "haproxy"]);

/**
 * A prefix for a command that passes its input through a here-document. nft 0.9 opens its input by the name
 * /dev/stdin. That fails with the socket that Node.js gives a child as stdin, but works with what a shell
 * gives.
 */
const WITH_PIPE = ["sh", "-c", 'exec "$@" <<END\n$(cat)\nEND', "sh"];

/** Runs programs of this host, such as `ip`, `bridge`, `nft`, `nsenter`, `conntrack`, `iptables` and `wg`. */
export class HostCommands implements Commands, LinePrograms {
  readonly #shells: Shells;

  constructor(deps: { readonly clock: Clock }) {
    const limits = { timeoutMs: TIMEOUT_MS, maxOutputBytes: MAX_OUTPUT_BYTES };
    this.#shells = new Shells({ env: programEnv(process.env["PATH"]), ...limits }, deps);
  }

  run(command: readonly string[], input = ""): Promise<string> {
    if (DAEMONIZING.has(basename(command[0] ?? ""))) return this.#spawn(command, input);
    const running = this.#shells.run(command, input);
    // Null means that no shell is free, or that the input is too long for one.
    return running === null
      ? unprotected(() => this.#spawn(command, input))
      : outputOf(command, running);
  }

  #spawn(command: readonly string[], input: string): Promise<string> {
    const needsPipe = input !== "" && command.includes("nft");
    const [program = "", ...args] = needsPipe ? [...WITH_PIPE, ...command] : command;
    return new Promise((resolve, reject) => {
      const child = spawn(program, args, {
        env: programEnv(process.env["PATH"]),
        stdio: "pipe",
        timeout: TIMEOUT_MS,
      });
      const stdout = gatherOutput(child.stdout, MAX_OUTPUT_BYTES);
      const stderr = gatherOutput(child.stderr, MAX_OUTPUT_BYTES);
      child.on("error", error => reject(failure(command, error.message)));
      child.on("close", (code, signal) => {
        if (code === 0) resolve(stdout());
        else reject(failure(command, stderr() || stdout() || `exited with ${code ?? signal}`));
      });
      // The program may end without reading its input. Its output explains why.
      child.stdin.on("error", () => undefined);
      child.stdin.end(input);
    });
  }

  /** Starts a program that keeps running and reads lines from stdin. `onOutput` gets only its stderr. */
  start(command: readonly string[], { onOutput, onEnded }: LineListener): LineProgram {
    const [program = "", ...args] = command;
    // Without a home directory, the program writes no history file.
    const env = { ...programEnv(process.env["PATH"]), HOME: "/dev/null" };
    const child = unprotected(() =>
      spawn(program, args, { env, stdio: ["pipe", "ignore", "pipe"] }),
    );
    const gone = new Promise<void>(resolve => {
      child.once("error", () => resolve());
      child.once("close", () => resolve());
    });
    void gone.then(onEnded);
    child.stderr.setEncoding("utf8").on("data", onOutput);
    // The end of the program is reported separately.
    child.stdin.on("error", () => undefined);
    return {
      write: text => child.stdin.write(text),
      kill: async () => {
        child.kill("SIGKILL");
        await gone;
      },
    };
  }
}

async function outputOf(
  command: readonly string[],
  running: Promise<ProgramResult>,
): Promise<string> {
  const { code, stdout, stderr } = await running.catch((error: unknown) => {
    throw failure(command, errorMessage(error));
  });
  if (code === 0) return stdout;
  throw failure(command, stderr || stdout || `exited with ${code}`);
}

function failure(command: readonly string[], output: string): SwarmError {
  const text = output.trim().slice(0, MAX_QUOTED_CHARS);
  return new SwarmError("failed_precondition", `${command.slice(0, 6).join(" ")}: ${text}`);
}
