import type { Clock } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_S } from "../../base/units.ts";
import { FIRST_MESH, MESH_LAGGING_MAX } from "../../model/state/mesh.ts";
import { MESH_ID, type OverlayHost, type OverlayMesh } from "../../model/state/overlay.ts";
import type { MeshKey } from "../../model/state/rows.ts";
import {
  chooseRoutes,
  laggingHosts,
  type MeshRoutes,
  meshChanges,
  meshConfig,
  meshMtu,
  parseHandshakes,
  routeLines,
  SESSION_MS,
} from "../core/mesh.ts";
import { meshAddr, meshDevice, meshPort } from "../core/names.ts";
import type { MeshFacts } from "../core/plan.ts";
import { MeshKeys, type MeshKeysOptions } from "./mesh-keys.ts";

export interface MeshDeps {
  readonly commands: Commands;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly hosts: () => ReadonlyMap<string, OverlayHost>;
  /** What managers sent about the mesh; null without an encrypted network. */
  readonly wanted: () => OverlayMesh | null;
  /** Whether an encrypted network exists on this node. */
  readonly isNeeded: () => boolean;
  readonly underlayMtu: () => number;
  /** Called when `publicKeys`, `lagging` or the MTU have changed, so that the managers are told. */
  readonly onChanged: () => void;
}

interface DeviceState {
  readonly config: string;
  readonly addr: string;
  readonly mtu: number;
}

/**
 * The WireGuard tunnels between the hosts, for encrypted networks. Keys are replaced in *generations*
 * (core/mesh.ts). Meanwhile this host has a device for the old and for the new generation, and reaches
 * each host through one of them.
 */
export class Mesh {
  readonly #options: MeshKeysOptions;
  readonly #deps: MeshDeps;
  readonly #keys: MeshKeys;
  /** Devices that are up, by generation. */
  readonly #devices = new Map<number, DeviceState>();
  /** For each other host, by its index: the generation whose device carries the packets to it. */
  #routes: MeshRoutes = new Map();
  /** `sync` is running. */
  #isChanging = false;
  /** True at first, because an earlier daemon may have left devices. */
  #mayHaveDevices = true;
  /** The inputs of the last `sync`, as JSON. Empty if the devices may differ from them. */
  #synced = "";
  #problem: string | null = null;
  #facts: MeshFacts | null = null;
  /** The generation for which `#dropOlder` has run, so that it deletes the old device only once. */
  #onlyGeneration = 0;
  /** The `publicKeys`, `lagging` and MTU that were last announced with `onChanged`, as JSON. */
  #reported = "";

  constructor(options: MeshKeysOptions, deps: MeshDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#keys = new MeshKeys(options);
  }

  /** Why encrypted networks cannot work on this host; null if they can. */
  get problem(): string | null {
    return this.#isAlone ? null : this.#problem;
  }

  /**
   * A host without a possible peer needs neither WireGuard nor its ports. A single server is such a host,
   * also after a restore, while the entry of a predecessor without WireGuard remains.
   */
  get #isAlone(): boolean {
    const hosts = this.#deps.hosts();
    const { nodeId } = this.#options;
    return (
      hosts.has(nodeId) &&
      hosts.values().every(({ id, publicKey }) => id === nodeId || publicKey === "")
    );
  }

  /** Empty without a mesh. */
  get publicKey(): string {
    return this.#problem === null ? (this.#keys.newest?.publicKey ?? "") : "";
  }

  /** Null until networks can use the mesh. */
  get facts(): MeshFacts | null {
    return this.#facts;
  }

  get publicKeys(): readonly MeshKey[] {
    return [...this.#devices.keys()].flatMap(generation => {
      const key = this.#keys.of(generation);
      return key === null ? [] : [{ generation, publicKey: key.publicKey }];
    });
  }

  /** Ids of hosts that are not reached with the newest generation of keys yet; `MESH_LAGGING_MAX` at most. */
  get lagging(): readonly string[] {
    const generation = this.#wanted()?.generation;
    if (generation === undefined || this.#devices.size === 0) return [];
    const all = laggingHosts(this.#routes, generation, this.#options.nodeId, this.#deps.hosts());
    return all.slice(0, MESH_LAGGING_MAX);
  }

  /** Whether a change of keys is under way. The leader sets `settled` when it is over. */
  get isMoving(): boolean {
    return this.#wanted()?.settled === false && this.#devices.size > 0;
  }

  /** Reads or creates the keys, unless `problem` makes a mesh impossible. */
  async open(problem: string | null): Promise<void> {
    this.#problem = problem;
    if (this.#problem !== null) return;
    await this.#keys.load();
    if (this.#keys.newest === null) await this.#keys.keep([1]);
  }

  /** Updates devices, peers and routes. Throws on failure. */
  async sync(): Promise<void> {
    if (this.problem !== null) throw new SwarmError("failed_precondition", this.problem);
    this.#isChanging = true;
    try {
      await this.#sync();
    } catch (error) {
      this.#synced = "";
      throw error;
    } finally {
      this.#isChanging = false;
    }
  }

  async #sync(): Promise<void> {
    const wanted = this.#wanted();
    const hosts = this.#deps.hosts();
    const self = hosts.get(this.#options.nodeId);
    if (self === undefined) return;
    const mtu = meshMtu(
      this.#deps.underlayMtu(),
      [...hosts.values()].map(host => host.addr),
    );
    // Every change of a task leads here, and must not wait for programs that would find nothing to do.
    const inputs = JSON.stringify([wanted, mtu, [...hosts.values()]]);
    if (inputs === this.#synced && !this.isMoving) return;
    this.#synced = inputs;
    if (this.#isAlone) await this.#removeDevices();
    else if (wanted === null) return;
    else await this.#connect(wanted, { addr: meshAddr(self.index), mtu });
    // Networks of a single host have these values too, so that nothing in them changes when another joins.
    this.#facts = { mtu, addrOf: meshAddr };
    this.#reportChange();
  }

  async #connect(wanted: OverlayMesh, own: Omit<DeviceState, "config">): Promise<void> {
    const { generation } = wanted;
    // While keys change, the old generation stays up too, but only if this host still has its key. A new key
    // for the old generation would be useless, because no peer would know it.
    const isOlderNeeded = !wanted.settled && this.#keys.of(generation - 1) !== null;
    const generations = isOlderNeeded ? [generation - 1, generation] : [generation];
    await this.#keys.keep(generations);
    this.#mayHaveDevices = true;
    for (const other of generations) await this.#setUp(other, wanted, own);
    await this.#chooseRoutes(generations, own.addr);
    if (!isOlderNeeded) await this.#dropOlder(generation);
  }

  /** The mesh settings from the leader. STORED(0.1): its table has none, which means generation 1. */
  #wanted(): OverlayMesh | null {
    const wanted = this.#deps.wanted();
    if (wanted !== null) return wanted;
    if (this.#keys.newest?.generation !== 1) return null;
    return this.#deps.isNeeded() ? { id: MESH_ID, ...FIRST_MESH } : null;
  }

  async #dropOlder(generation: number): Promise<void> {
    if (this.#onlyGeneration === generation) return;
    for (const other of [...this.#devices.keys()])
      if (other !== generation) this.#devices.delete(other);
    await this.#succeeds(["ip", "link", "del", meshDevice(generation - 1)]);
    this.#onlyGeneration = generation;
  }

  /** Checks that each device is up and has its routes. Returns what is wrong, or null. */
  async audit(): Promise<string | null> {
    for (const [generation, known] of this.#devices) {
      const device = meshDevice(generation);
      const link = await this.#stateOf(generation);
      const state = link === "up" && !(await this.#hasRoutes(generation)) ? "without routes" : link;
      if (state === "up") continue;
      // An MTU of 0 makes the next `sync` set the device up like a new one.
      this.#devices.set(generation, { ...known, mtu: 0 });
      this.#synced = "";
      this.#deps.logger.warn("a device of the encrypted mesh is missing: repairing it", {
        device,
        state,
      });
      return `the encrypted mesh's device ${device}`;
    }
    return null;
  }

  /** Whether the device still has its routes. The kernel deletes them if its address is removed. */
  async #hasRoutes(generation: number): Promise<boolean> {
    const routes = this.#routes;
    const show = ["ip", "-4", "route", "show", "dev", meshDevice(generation)];
    const text = await this.#deps.commands.run(show);
    // If the routes were changed meanwhile, the comparison means nothing.
    if (this.#isChanging || routes !== this.#routes) return true;
    const present = new Set(text.split("\n").map(line => line.split(" ")[0]));
    const wanted = [...routes].filter(([, chosen]) => chosen === generation);
    return wanted.every(([index]) => present.has(meshAddr(index)));
  }

  async remove(): Promise<void> {
    this.#facts = null;
    this.#synced = "";
    await this.#removeDevices();
  }

  async #removeDevices(): Promise<void> {
    if (!this.#mayHaveDevices) return;
    this.#mayHaveDevices = false;
    this.#devices.clear();
    this.#routes = new Map();
    // Generations alternate between two devices, so these numbers cover both.
    for (const generation of [1, 2]) {
      await this.#succeeds(["ip", "link", "del", meshDevice(generation)]);
    }
  }

  async #setUp(
    generation: number,
    wanted: OverlayMesh,
    { addr, mtu }: { readonly addr: string; readonly mtu: number },
  ): Promise<void> {
    const key = this.#keys.of(generation);
    if (key === null) throw new SwarmError("internal", `no key of generation ${generation}`);
    const psk = generation === wanted.generation ? wanted.psk : wanted.previousPsk;
    const device = { generation, privateKey: key.privateKey, psk };
    const config = meshConfig(device, this.#options.nodeId, this.#deps.hosts());
    const state = await this.#stateOf(generation);
    if (state === "gone") await this.#makeDevice(generation);
    // A device that was down has lost its routes, so it is set up like a new one.
    const known = state === "up" ? this.#devices.get(generation) : undefined;
    if (known?.addr !== addr || known.mtu !== mtu) await this.#setAddress(generation, addr, mtu);
    if (known?.config !== config) await this.#configure(generation, config);
    this.#devices.set(generation, { config, addr, mtu });
  }

  async #configure(generation: number, config: string): Promise<void> {
    const { commands } = this.#deps;
    const device = meshDevice(generation);
    const present = await commands.run(["wg", "showconf", device]);
    const { removed, added } = meshChanges(present, config);
    if (removed.length > 0) {
      await commands.run(["wg", "set", device, ...removed.flatMap(key => ["peer", key, "remove"])]);
    }
    if (added === "") return;
    // `cat` makes stdin a pipe. Node passes a socket, which cannot be opened as /dev/stdin.
    const load = `cat | wg addconf ${device} /dev/stdin`;
    await commands
      .run(["sh", "-c", load], added)
      .catch((error: unknown) => this.#explain(error, meshPort(generation)));
  }

  /** Rethrows a port conflict with the name of the tunnel that uses the port, so the user can fix it. */
  async #explain(error: unknown, port: number): Promise<never> {
    if (!errorMessage(error).includes("Address already in use")) throw error;
    const ports = await this.#deps.commands.run(["wg", "show", "all", "listen-port"]);
    const device = new RegExp(`^(\\S+)\\t${port}$`, "m").exec(ports)?.[1];
    const user = device === undefined ? "another program" : `the WireGuard device ${device}`;
    const text =
      `UDP port ${port} is in use on this host by ${user}: give that another port, because ` +
      "encrypted networks need this one";
    throw new SwarmError("failed_precondition", text, {}, error);
  }

  async #makeDevice(generation: number): Promise<void> {
    const device = meshDevice(generation);
    if (await this.#succeeds(["ip", "link", "add", device, "type", "wireguard"])) return;
    // wireguard-go daemonizes, and keeps running after swarmd ends.
    await this.#deps.commands.run(["wireguard-go", device]);
    // Wait until it answers: it sets the default MTU before that, which would overwrite swarmd's.
    await this.#succeeds(["wg", "show", device, "listen-port"]);
    this.#deps.logger.info("encrypted networks use wireguard-go: the kernel has no WireGuard");
  }

  async #setAddress(generation: number, addr: string, mtu: number): Promise<void> {
    const device = meshDevice(generation);
    // The device may be that of an earlier node on this host, whose address another host gets later.
    const present = await this.#deps.commands.run([
      "ip",
      "-o",
      "-4",
      "addr",
      "show",
      "dev",
      device,
    ]);
    const hasOther = present.matchAll(/ inet ([\d.]+)/g).some(([, one]) => one !== addr);
    const lines = [
      ...(hasOther ? [`addr flush dev ${device}`] : []),
      `addr replace ${addr}/32 dev ${device}`,
      `link set ${device} mtu ${mtu} up`,
    ];
    await this.#deps.commands.run(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
    // While keys change, packets may arrive on one device and be answered on the other. So the reverse path
    // filter must be in loose mode (2).
    const key = `/proc/sys/net/ipv4/conf/${device}/rp_filter`;
    await this.#deps.commands.run(["sh", "-e", "-c", `echo 2 >${key}`]);
    // The device may have lost its routes. Forget them, so that `#chooseRoutes` adds them again.
    this.#routes = new Map([...this.#routes].filter(([, chosen]) => chosen !== generation));
  }

  async #chooseRoutes(generations: readonly number[], own: string): Promise<void> {
    const handshakes = new Map<number, ReadonlyMap<string, number>>();
    for (const generation of generations) {
      const show = ["wg", "show", meshDevice(generation), "latest-handshakes"];
      handshakes.set(generation, parseHandshakes(await this.#deps.commands.run(show)));
    }
    const nowMs = this.#deps.clock.nowMs();
    const hasHandshake = (generation: number, publicKey: string): boolean => {
      const atMs = (handshakes.get(generation)?.get(publicKey) ?? 0) * MS_PER_S;
      return nowMs - atMs < SESSION_MS;
    };
    const { nodeId } = this.#options;
    const routes = chooseRoutes(
      this.#routes,
      generations,
      nodeId,
      this.#deps.hosts(),
      hasHandshake,
    );
    const lines = routeLines(this.#routes, routes, own);
    if (lines.length > 0) {
      await this.#deps.commands.run(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
    }
    this.#routes = routes;
  }

  #reportChange(): void {
    const report = JSON.stringify([this.publicKeys, this.lagging, this.#facts?.mtu]);
    if (report === this.#reported) return;
    this.#reported = report;
    this.#deps.onChanged();
  }

  async #stateOf(generation: number): Promise<"up" | "down" | "gone"> {
    const show = ["ip", "-o", "link", "show", "dev", meshDevice(generation)];
    if (!(await this.#succeeds(show))) return "gone";
    return (await this.#deps.commands.run([...show, "up"])) === "" ? "down" : "up";
  }

  async #succeeds(command: readonly string[]): Promise<boolean> {
    try {
      await this.#deps.commands.run(command);
      return true;
    } catch (error) {
      this.#deps.logger.debug("command failed", { error: errorMessage(error) });
      return false;
    }
  }
}
