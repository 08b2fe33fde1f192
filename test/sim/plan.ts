import { DRIVER_DEFAULTS } from "../../src/raft/driver/options.ts";
import type { Chance } from "./chance.ts";
import type { DiskFaults } from "./disk.ts";
import type { RaftTuning } from "./manager.ts";
import type { NetworkFaults } from "./network.ts";
import type { WeatherPlan } from "./weather.ts";

/** The kinds of faults. Each happens at random times, about `meanMs` apart. */
export const FAULT_KINDS = [
  "kill",
  "power-loss",
  "restart",
  "pause",
  "isolate",
  "split",
  "one-way",
  "partial",
  "slow-link",
  "stream-loss",
  "transfer",
  "add-manager",
  "remove-manager",
  "disk-full",
  "disk-error",
  "disk-damage",
  "clock-jump",
  "worker-kill",
  "worker-cut",
  "engine-crash",
  "task-exit",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number] | "disk-hang";

/** All decisions of a seed before its run begins. */
export interface Plan {
  readonly managers: number;
  /** Hosts that may become managers later. */
  readonly spares: number;
  readonly workers: number;
  readonly tuning: RaftTuning;
  readonly network: NetworkFaults;
  readonly disk: DiskFaults;
  /** The mean time between two faults of a kind in ms. Absent: never. */
  readonly faults: ReadonlyMap<FaultKind, number>;
  readonly maxSkewMs: number;
  /** The rates of the clocks are 1 ± this. */
  readonly drift: number;
  readonly clients: number;
  readonly thinkMs: number;
  readonly keys: number;
  readonly readShare: number;
  readonly services: number;
  readonly adminMs: number;
  readonly weather: WeatherPlan;
  /** The mean time between two actions of the keeper. Null: the admin works instead. */
  readonly keeperMs: number | null;
}

const MIN_FAULT_MS = 2_000;
const MAX_FAULT_MS = 60_000;
const FAULT_SHARE = 0.4;
/** From very short ticks to those of swarm mode. */
const TICKS_MS = [50, 100, 100, 200, 500, 1_000] as const;
/** The share of seeds without quiet times. */
const ALL_STORM = 0.04;
/** Damage costs a manager each time, so it is rare. */
const RARE: ReadonlySet<FaultKind> = new Set<FaultKind>(["disk-damage"]);
const RARITY = 3;
/** The share of seeds in which disks hang. Each hang takes a manager for minutes. */
const HANG_SHARE = 0.2;
/** The share of seeds with a kept volume, among those with several workers. */
const KEEPER_SHARE = 0.3;

function drawNetwork(chance: Chance): NetworkFaults {
  const bad = chance.is(0.6);
  return {
    latencyMs: chance.logUniform(0.2, 20),
    jitterMs: chance.logUniform(0.1, 20),
    lossRate: bad && chance.is(0.7) ? chance.logUniform(0.001, 0.3) : 0,
    duplicateRate: bad && chance.is(0.5) ? chance.logUniform(0.001, 0.3) : 0,
    reorderRate: bad && chance.is(0.5) ? chance.logUniform(0.001, 0.3) : 0,
    reorderMs: chance.logUniform(5, 2_000),
  };
}

function drawDisk(chance: Chance): DiskFaults {
  return {
    syncMs: chance.logUniform(0.2, 20),
    stallRate: chance.is(0.5) ? chance.logUniform(0.001, 0.05) : 0,
    stallMs: chance.logUniform(50, 5_000),
    errorRate: chance.is(0.2) ? chance.logUniform(0.0001, 0.003) : 0,
  };
}

function drawFaults(chance: Chance): ReadonlyMap<FaultKind, number> {
  const faults = new Map<FaultKind, number>();
  for (const kind of FAULT_KINDS) {
    if (!chance.is(FAULT_SHARE)) continue;
    const meanMs = chance.logUniform(MIN_FAULT_MS, MAX_FAULT_MS);
    faults.set(kind, RARE.has(kind) ? meanMs * RARITY : meanMs);
  }
  return faults;
}

/**
 * Chooses the frequencies of a seed. Each seed leaves out many kinds, so that rare combinations
 * occur.
 */
export function drawPlan(chance: Chance): Plan {
  const plan = drawCommon(chance);
  if (!chance.is(HANG_SHARE)) return plan;
  const meanMs = chance.logUniform(MIN_FAULT_MS, MAX_FAULT_MS);
  return { ...plan, faults: new Map([...plan.faults, ["disk-hang", meanMs]]) };
}

function drawCommon(chance: Chance): Plan {
  const managers = chance.pick([3, 3, 3, 5, 5, 7]);
  const [spares, workers] = [chance.int(0, 2), chance.int(1, 3)];
  return {
    managers,
    spares,
    workers,
    tuning: {
      tickMs: chance.pick(TICKS_MS),
      electionTicks: 10,
      heartbeatTicks: DRIVER_DEFAULTS.heartbeatTicks,
      snapshotEntries: Math.round(chance.logUniform(20, 500)),
      logEntriesForSlowFollowers: chance.pick([0, 5, 50, 500]),
    },
    network: drawNetwork(chance),
    disk: drawDisk(chance),
    faults: drawFaults(chance),
    maxSkewMs: chance.is(0.5) ? chance.logUniform(10, 3_600_000) : 0,
    drift: chance.is(0.5) ? chance.logUniform(0.0001, 0.02) : 0,
    clients: chance.int(2, 5),
    thinkMs: chance.logUniform(100, 5_000),
    keys: chance.int(1, 3),
    readShare: chance.float(0.2, 0.7),
    services: chance.int(1, 4),
    adminMs: chance.logUniform(2_000, 40_000),
    weather: {
      stormMs: chance.logUniform(5_000, 60_000),
      stormShare: chance.is(ALL_STORM) ? 1 : chance.logUniform(0.05, 0.5),
    },
    keeperMs: workers > 1 && chance.is(KEEPER_SHARE) ? chance.logUniform(500, 4_000) : null,
  };
}
