import { type ChildProcess, spawn } from "node:child_process";
import type { Lab, LabHost } from "../lab/lab.ts";
import { eventually } from "../support/eventually.ts";
import type { Client } from "./client.ts";
import type { ServiceShape, Violation } from "./core/history.ts";
import { UDP_PORT } from "./specs.ts";
import type { World } from "./world.ts";

/** Services that exist during the whole run, and the clients of one of them. */

const DATAGRAM_RULE = "a client that keeps its UDP socket is answered again";
const SCHEDULE_RULE = "a schedule goes on";
const CREATE_TIMEOUT_MS = 60_000;
/** A scheduled run is due every 10 s, and a busy machine needs some seconds for it. */
const ANSWER_TIMEOUT_MS = 45_000;

const SHAPE: ServiceShape = {
  image: "swarmd/app:1",
  generation: 0,
  mode: "datagrams",
  replicas: 2,
  workersOnly: false,
  order: "stop-first",
  restart: "any",
  secretId: "",
  secretName: "",
};

/** Prints a line for each answer. It has one socket for its whole life. */
const CLIENT = `
const [host, port] = JSON.parse(process.argv[1]);
const socket = require("node:dgram").createSocket("udp4");
socket.on("message", () => console.log("answered"));
socket.on("error", () => {});
setInterval(() => socket.send("x", port, host, () => {}), 500);
`;

interface UdpClient {
  readonly host: string;
  readonly process: ChildProcess;
  lastAnswerMs: number;
}

export class Residents {
  readonly #lab: Lab;
  readonly #world: World;
  #clients: readonly UdpClient[] = [];

  constructor(deps: { readonly lab: Lab; readonly world: World }) {
    this.#lab = deps.lab;
    this.#world = deps.world;
  }

  async create(client: Client, receiptsDir: string): Promise<void> {
    await this.#add("datagrams", client, SHAPE);
    await this.#add("schedule", client, {
      ...SHAPE,
      mode: "scheduled",
      replicas: 0,
      restart: "on-failure",
    });
    // The label comes first, or the other service could start on any host.
    await this.#add("keeper", client, { ...SHAPE, mode: "kept", replicas: 1, receiptsDir });
    await this.#add("sharer", client, { ...SHAPE, mode: "sharing", replicas: 1, receiptsDir });
    this.#clients = this.#lab.hosts().map(host => this.#ask(host));
  }

  async #add(name: string, client: Client, shape: ServiceShape): Promise<void> {
    const object = this.#world.add("service", name);
    object.isKept = true;
    object.busy = true;
    const attempt = async (): Promise<boolean> => {
      await client.create(object, shape);
      return object.exists === "yes";
    };
    await eventually(attempt, { what: `service ${name} exists`, timeoutMs: CREATE_TIMEOUT_MS });
    object.busy = false;
  }

  #ask({ name, addr }: LabHost): UdpClient {
    const what = JSON.stringify([addr, UDP_PORT]);
    const words = this.#lab.clientCommand([process.execPath, "-e", CLIENT, what]);
    const [program = "", ...args] = words;
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
    const client: UdpClient = { host: name, process: child, lastAnswerMs: 0 };
    child.stdout?.on("data", () => {
      client.lastAnswerMs = Date.now();
    });
    return client;
  }

  /** Called when the cluster is at rest. */
  async judge(scheduledRuns: () => number): Promise<readonly Violation[]> {
    const [sinceMs, before] = [Date.now(), scheduledRuns()];
    const options = { timeoutMs: ANSWER_TIMEOUT_MS, everyMs: 100 };
    const found = await Promise.all([
      ...this.#clients.map(client =>
        eventually(() => client.lastAnswerMs > sinceMs, { what: "an answer", ...options }).then(
          () => [],
          () => [violation(DATAGRAM_RULE, `the client of ${client.host} gets no answer`)],
        ),
      ),
      eventually(() => scheduledRuns() > before, { what: "a run", ...options }).then(
        () => [],
        () => [violation(SCHEDULE_RULE, "no run started after the last fault")],
      ),
    ]);
    return found.flat();
  }

  end(): void {
    for (const { process } of this.#clients) process.kill("SIGKILL");
  }
}

function violation(rule: string, text: string): Violation {
  return { rule, text, atMs: 0 };
}
