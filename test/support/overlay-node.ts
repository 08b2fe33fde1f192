import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Commands, LineProgram, LinePrograms } from "../../src/base/commands.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import type { EngineRecord } from "../../src/model/state/overlay.ts";
import type { TableSnapshot } from "../../src/overlay/core/table.ts";
import { GUARD_TABLE } from "../../src/overlay/core/tunnel-guard.ts";
import type { Underlay } from "../../src/overlay/kernel/host-facts.ts";
import { LocalState } from "../../src/overlay/local-state.ts";
import { Overlay } from "../../src/overlay/overlay.ts";
import type { StandInLink } from "../../src/overlay/stand-in/link.ts";
import { ask } from "./fake-engine.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** The node's id and address. */
export const SELF = { id: "n1", addr: "192.0.2.1" } as const;

/** Remembers what was loaded into the host's own tables. Everything else succeeds. */
export class HostTables implements Commands, LinePrograms {
  readonly loaded: string[] = [];
  /** The same for the table that protects the tunnels. */
  readonly guards: string[] = [];

  async run(command: readonly string[], input = ""): Promise<string> {
    const scripts = [...command, input].join().includes(GUARD_TABLE) ? this.guards : this.loaded;
    if (command.join(" ") === "nft -f -") scripts.push(input);
    if (command.includes("list")) return scripts.at(-1) ?? "";
    return command.includes("-j") ? "[]" : "";
  }

  start(): LineProgram {
    return { write: () => undefined, kill: async () => undefined };
  }
}

export interface OverlayNodeOptions {
  readonly commands: HostTables;
  /** Why the node cannot encrypt; null if it can. */
  readonly wireguard: string | null;
  /** What an earlier daemon has saved. */
  readonly saved?: TableSnapshot;
  /** Networks that the Engine has, by the cluster's id. Its own ids are the same. */
  readonly onEngine?: readonly string[];
  /** What the Engine knows. If it is set, the node has lost its own list. */
  readonly records?: readonly EngineRecord[];
  /** Absent: that of SELF. */
  readonly addr?: string;
  /** Absent: the host has its address, and an MTU of 1500. */
  readonly underlay?: () => Underlay;
  /** Runs while the host is examined, which ends only afterwards. */
  readonly duringStart?: (call: OverlayNode["call"]) => Promise<void>;
  /** Why the host can have no overlay networks. */
  readonly problem?: string;
  readonly standIn?: StandInLink;
}

export interface OverlayNode {
  readonly overlay: Overlay;
  readonly clock: VirtualClock;
  /** The Engine's networks that were removed, by its ids. */
  readonly removed: readonly string[];
  readonly pluginSocket: string;
  /** Calls a method of the plugin, as the Engine does. */
  readonly call: (method: string, request: object) => Promise<unknown>;
}

/** The overlay networks of a node whose host is made of `commands`. */
export async function overlayNode(
  t: { teardown(undo: () => void): void },
  options: OverlayNodeOptions,
): Promise<OverlayNode> {
  const { commands, wireguard, saved, onEngine = [], records, addr, underlay } = options;
  const { duringStart, problem = null, standIn } = options;
  // Not tap's folder: a socket's path has 107 bytes at most, and what is longer is cut.
  const dir = mkdtempSync(join(tmpdir(), "swarmd-overlay-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const places = { dir, memoryDir: null };
  const before = await LocalState.open(places);
  for (const id of onEngine) {
    before.networks.set(id, { id, networkId: id, internal: false, ingress: false });
  }
  if (records === undefined) await before.save();
  if (saved !== undefined) await before.saveTables(() => saved);
  const usable = { problem, publishingProblem: null, sctpProblem: null, warnings: [] };
  const facts = { ...usable, ipv6: false, wireguardProblem: wireguard };
  const clock = new VirtualClock();
  const pluginSocket = `${dir}/plugin.sock`;
  const call: OverlayNode["call"] = async (method, json) =>
    (await ask(pluginSocket, "POST", `/${method}`, { json })).body;
  const removed: string[] = [];
  const overlay = await Overlay.open(
    { ...places, nodeId: SELF.id, pluginSocket, addr: addr ?? SELF.addr, allowedSources: [] },
    {
      engine: {
        ensure: async ({ id }) => id,
        clear: async () => undefined,
        removeUnused: async id => removed.push(id) > 0,
        startStranded: async () => [],
        records: async () => records ?? [],
      },
      commands,
      ...(standIn && { standIn }),
      subscribe: async () => ({ next: () => null, close: () => undefined }),
      underlayOf: async () => underlay?.() ?? { mtu: 1_500, hasAddr: true },
      probe: { facts: () => Promise.resolve(duringStart?.(call)).then(() => facts) },
      clock,
      rng: new SeededRng(1),
      logger: silentLogger,
    },
  );
  const leases = {
    lease: () => Promise.reject(new Error("nobody asks for an address")),
    release: async () => undefined,
  };
  await overlay.start({ leases, onCapability: () => undefined });
  return { overlay, clock, removed, pluginSocket, call };
}

/** Closes the plugin's socket and ends all work. */
export async function endOverlay(overlay: Overlay): Promise<void> {
  const stop = new AbortController();
  stop.abort();
  await overlay.run(stop.signal);
}
