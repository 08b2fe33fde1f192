import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { aborted } from "../../base/async.ts";
import { sleep } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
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
  /** Its own program. The removal of the package, or a downgrade, deletes it. */
  readonly script: string;
  readonly nodeId: string;
  /** Has the daemon's last tables. */
  readonly dir: string;
  readonly pluginSocket: string;
  /** Where the next daemon finds the stand-in. */
  readonly socketPath: string;
}

export interface StandInDeps extends Pick<NamingDeps, "clock" | "rng" | "logger"> {
  readonly commands: Commands;
}

/** Keeps the overlay networks of a host usable while its daemon is away (docs/design/overlay.md). */
export class StandIn {
  readonly #options: StandInOptions;
  readonly #deps: StandInDeps;
  readonly #table = new OverlayTable();
  readonly #servers: DnsServer[] = [];
  readonly #ended = new AbortController();
  /** A daemon has taken the names, and ends the stand-in when it has the routes too. */
  #isRelieved = false;

  constructor(options: StandInOptions, deps: StandInDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  async run(): Promise<void> {
    const { dir, socketPath } = this.#options;
    if (!(await this.#isNeeded()) || (await isServed(socketPath))) return;
    const state = await LocalState.open({ dir, memoryDir: null });
    const tables = await state.loadTables();
    if (tables === null) return;
    this.#table.restore(tables);
    const joined = state.joined();
    const networks = tables.networks.filter(({ id, ingress }) => !ingress && joined.has(id));
    if (networks.length === 0) return;
    const opened = this.#openNames(networks, state);
    const server = createServer(socket => this.#onDaemon(socket, opened));
    await rm(socketPath, { force: true });
    await listenOnUnixSocket(server, socketPath);
    this.#deps.logger.warn("the daemon is away: a stand-in answers names", { pid: process.pid });
    const peers = tables.hosts.flatMap(({ id, index }) =>
      id === this.#options.nodeId ? [] : index,
    );
    const routes = networks.flatMap(({ id }) => {
      const families = new Set([...(joined.get(id) ?? [])].map(familyOf));
      return [...families].map(family => ({ id, ...returnRoutes(peers, family) }));
    });
    const namespaces = new Namespaces(this.#deps);
    await this.#each(routes, ({ id, add }) => namespaces.apply(id, add));
    await firstOf([this.#whileNeeded(), aborted(this.#ended.signal)]);
    this.#closeNames();
    server.close();
    await this.#each(routes, ({ id, remove }) => namespaces.apply(id, remove));
  }

  stop(): void {
    this.#ended.abort();
  }

  #openNames(networks: readonly OverlayNetwork[], state: LocalState): Promise<void> {
    const { nodeId } = this.#options;
    const naming = new Naming({
      ...this.#deps,
      nodeId,
      state,
      table: this.#table,
      signal: this.#ended.signal,
    });
    return this.#each(networks, async ({ id, subnets }) => {
      const subnet = subnets.find(({ gateway }) => familyOf(gateway) === "ipv4");
      if (subnet !== undefined) this.#servers.push(await naming.open(id, subnet.gateway));
    });
  }

  #closeNames(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }

  #onDaemon(socket: Socket, opened: Promise<void>): void {
    socket.on("error", () => socket.destroy());
    socket.once("data", async () => {
      this.#isRelieved = true;
      socket.once("close", () => this.stop());
      await opened;
      this.#closeNames();
      socket.write("\n");
    });
  }

  async #whileNeeded(): Promise<void> {
    while ((await this.#isNeeded()) || this.#isRelieved) await sleep(this.#deps.clock, CHECK_MS);
  }

  async #isNeeded(): Promise<boolean> {
    const { script, dir, pluginSocket } = this.#options;
    return existsSync(script) && existsSync(dir) && !(await isServed(pluginSocket));
  }

  /** A fault in one network must not cost the others their names. */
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

async function isServed(path: string): Promise<boolean> {
  const socket = await connectIfServed(path);
  socket?.destroy();
  return socket !== null;
}
