import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { LabHost } from "../lab/lab.ts";

/** Clients like those of a pool: each keeps its connection, sends nothing by itself, and has no time-out. */

export const TCP_PORT = 5_432;
/** A command for the image busybox. */
export const TCP_ECHO = ["nc", "-ll", "-p", `${TCP_PORT}`, "-e", "cat"];

const CLIENTS = `
for (const host of process.argv.slice(1)) {
  let socket;
  const connect = () => {
    socket = require("node:net").connect(${TCP_PORT}, host);
    socket.write("x");
    socket.on("data", () => console.log(host, "answer"));
    socket.on("error", ({ code }) => socket.bytesRead > 0 && console.log(host, code));
    socket.on("close", () => setTimeout(connect, 100));
  };
  connect();
  process.stdin.on("data", () => socket.write("x"));
}
process.stdin.on("end", () => process.exit());
`;

export interface TcpClients {
  /** For each address: "answer", and the errors of connections that had an answer, in their order. */
  readonly events: Readonly<Record<string, readonly string[]>>;
  /** Sends a request on each connection. */
  ask(): void;
  stop(): void;
}

/** `enter` are the words that start a command where the clients are. */
export function startTcpClients(enter: readonly string[], addrs: readonly string[]): TcpClients {
  const [program = "", ...args] = [...enter, process.execPath, "-e", CLIENTS, ...addrs];
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const events = Object.fromEntries(addrs.map((addr): [string, string[]] => [addr, []]));
  createInterface(child.stdout).on("line", line => {
    const [addr = "", event = ""] = line.split(" ");
    events[addr]?.push(event);
  });
  return { events, ask: () => void child.stdin.write("\n"), stop: () => void child.stdin.end() };
}

/** The words that start a program of this machine in the network of a container. */
export async function networkOf(host: LabHost, container: string): Promise<string[]> {
  const pid = (await host.docker(["inspect", "-f", "{{.State.Pid}}", container])).trim();
  return host.execCommand(["nsenter", "-t", pid, "-n"]);
}
