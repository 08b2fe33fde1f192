import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { OverlayNetwork } from "../../model/state/overlay.ts";
import { familyOf } from "../../model/text/ip.ts";
import { listenOnUnixSocket } from "../../rpc/unix-socket.ts";
import { returnRoutes } from "../core/program.ts";
import { OverlayTable } from "../core/table.ts";
import { Namespaces } from "../kernel/namespaces.ts";
import { LocalState } from "../local-state.ts";
import type { DnsServer } from "../names/dns-server.ts";
import { Naming, type NamingDeps } from "../names/naming.ts";
import { connectIfServed } from "./link.ts";

const CHECK_MS = 1_000;

export interface StandInOptions {
  /** The path of the stand-in's own script. Removing or downgrading the package deletes it. */
  readonly script: string;
  readonly nodeId: string;
  /** The folder with the daemon's last saved tables. */
  readonly dir: string;
  readonly pluginSocket: string;
  /** Where the next daemon finds the stand-in. */
  readonly socketPath: string;
}

export interface StandInDeps extends Pick<NamingDeps, "clock" | "rng" | "logger"> {
  readonly commands: Commands;
  /** The name servers are open, so the daemon can close its own. */
  readonly onReady: () => void;
}

/**
 * The *stand-in*: a separate process that keeps a host's overlay networks usable while its daemon is
 * stopped (docs/design/overlay.md). It answers DNS queries from the last saved tables, and routes answers
 * back to tasks that have started on other hosts since. It ends when a new daemon has taken over.
 */
export class StandIn {
  readonly #options: StandInOptions;
  readonly #deps: StandInDeps;
  readonly #table = new OverlayTable();
  readonly #servers: DnsServer[] = [];
  #isStopped = false;
  /**
   * The connections of new daemons. Each keeps the stand-in running until that daemon has set up the routes.
   */
  readonly #daemons = new Set<Socket>();
  #wake: () => void = () => undefined;

  constructor(options: StandInOptions, deps: StandInDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  async run(): Promise<void> {
    const { dir, socketPath } = this.#options;
    if (!(await this.#isNeeded())) return;
    const state = await LocalState.open({ dir, memoryDir: null });
    const tables = await state.loadTables();
    if (tables === null) return;
    this.#table.restore(tables);
    const joined = state.joined();
    const networks = tables.networks.filter(({ id, ingress }) => !ingress && joined.has(id));
    if (networks.length === 0) return;
    await this.#openNames(networks, state);
    await endPredecessor(socketPath);
    const server = createServer(socket => this.#onDaemon(socket));
    await rm(socketPath, { force: true });
    await listenOnUnixSocket(server, socketPath);
    this.#deps.onReady();
    this.#deps.logger.info("the daemon is away: a stand-in answers names", { pid: process.pid });
    const peers = tables.hosts
      .filter(({ id }) => id !== this.#options.nodeId)
      .map(({ index }) => index);
    const routes = networks.flatMap(({ id }) => {
      const families = new Set([...(joined.get(id) ?? [])].map(familyOf));
      return [...families].map(family => ({ id, ...returnRoutes(peers, family) }));
    });
    const namespaces = new Namespaces(this.#deps);
    await this.#each(routes, ({ id, add }) => namespaces.apply(id, add));
    await this.#whileNeeded();
    server.close();
    await Promise.all([
      ...this.#servers.map(names => names.drain()),
      this.#each(routes, ({ id, remove }) => namespaces.apply(id, remove)),
    ]);
    for (const socket of this.#daemons) socket.destroy();
  }

  stop(): void {
    this.#isStopped = true;
    this.#wake();
  }

  #openNames(networks: readonly OverlayNetwork[], state: LocalState): Promise<void> {
    const { nodeId } = this.#options;
    const naming = new Naming({ ...this.#deps, nodeId, state, table: this.#table });
    return this.#each(networks, async ({ id, subnets }) => {
      const subnet = subnets.find(({ gateway }) => familyOf(gateway) === "ipv4");
      if (subnet !== undefined) this.#servers.push(await naming.open(id, subnet.gateway));
    });
  }

  #onDaemon(socket: Socket): void {
    this.#daemons.add(socket);
    socket.on("error", () => socket.destroy());
    // Any data is a request to end at once. It comes from the next stand-in.
    socket.once("data", () => this.stop());
    socket.once("close", () => {
      this.#daemons.delete(socket);
      this.#wake();
    });
  }

  async #whileNeeded(): Promise<void> {
    while (((await this.#isNeeded()) || this.#daemons.size > 0) && !this.#isStopped) {
      await new Promise<void>(resolve => {
        this.#wake = resolve;
        this.#deps.clock.setTimer("stand-in", CHECK_MS, resolve);
      });
    }
  }

  /** Whether swarmd is still installed and has its data, but no daemon serves the plugin's socket. */
  async #isNeeded(): Promise<boolean> {
    const { script, dir, pluginSocket } = this.#options;
    return existsSync(script) && existsSync(dir) && !(await isServed(pluginSocket));
  }

  /** Runs a step for each network and only logs errors, so that one network cannot break the others. */
  async #each<T extends { readonly id: string }>(
    networks: readonly T[],
    step: (network: T) => Promise<void>,
  ): Promise<void> {
    for (const network of networks) {
      await step(network).catch((error: unknown) => {
        const facts = { network: network.id, error: errorMessage(error) };
        this.#deps.logger.warn("the stand-in cannot change a network", facts);
      });
    }
  }
}

/**
 * Ends a stand-in that still runs, as when a daemon stops again before it has taken over. The old one cannot
 * simply stay: on a shared port the newest socket gets the queries, and that is the daemon's. The queries
 * that are queued there when it closes would be lost.
 */
async function endPredecessor(path: string): Promise<void> {
  const socket = await connectIfServed(path);
  if (socket !== null)
    await new Promise(resolve => socket.resume().once("close", resolve).write("\n"));
}

async function isServed(path: string): Promise<boolean> {
  const socket = await connectIfServed(path);
  socket?.destroy();
  return socket !== null;
}
