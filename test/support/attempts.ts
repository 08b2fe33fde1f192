import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { plainEnv } from "../lab/run.ts";
import { eventually } from "./eventually.ts";

/** A client that begins an attempt every 20 ms, whether or not the last one has ended. */

export interface Attempt {
  /** When it began, in epoch ms. */
  readonly atMs: number;
  readonly tookMs: number;
  /** Empty after a success. */
  readonly error: string;
}

/** One question to one server, so that no second try hides a lost packet. */
export function lookUp(server: string, name: string): string {
  return `const resolver = new dns.Resolver({ timeout: 5000, tries: 1 });
    resolver.setServers(["${server}"]);
    resolver.resolve4("${name}", done);`;
}

export function connectTo(addr: string, port: number): string {
  return `const socket = net.connect(${port}, "${addr}", () => { socket.destroy(); done(); });
    socket.on("error", done).setTimeout(900, () => socket.destroy(new Error("timeout")));`;
}

/** Returns the attempts from the first success to the end of `work`. `node` starts Node.js at the client's place. */
export async function attemptsDuring(
  node: readonly string[],
  attempt: string,
  work: () => Promise<unknown>,
): Promise<readonly Attempt[]> {
  const script = `const timer = setInterval(() => {
      const atMs = Date.now();
      const done = error => console.log(JSON.stringify({ atMs, tookMs: Date.now() - atMs, error: error?.message ?? "" }));
      ${attempt}
    }, 20);
    process.stdin.resume().on("end", () => clearInterval(timer));`;
  const [program = "", ...args] = [...node, "-e", script];
  const client = spawn(program, args, { env: plainEnv(), stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(client, "close");
  const attempts: Attempt[] = [];
  createInterface(client.stdout).on("line", line => attempts.push(JSON.parse(line)));
  let first: Attempt;
  try {
    first = await eventually(() => attempts.find(({ error }) => error === ""), {
      what: "a first success",
    });
    await work();
  } finally {
    client.stdin.end();
  }
  const [code] = await ended;
  if (code !== 0) throw new Error(`the client has exited with ${code}`);
  return attempts.filter(({ atMs }) => atMs >= first.atMs);
}

export function failed(attempts: readonly Attempt[]): readonly Attempt[] {
  return attempts.filter(({ error }) => error !== "");
}
