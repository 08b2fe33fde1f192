import type { LoopHealth } from "../../base/loop-health.ts";
import { MS_PER_S } from "../../base/units.ts";
import { counter, type Family, family, gauge } from "./exposition.ts";

/** An *audit* compares the kernel with the wanted networks. It counts as a repair if they differed. */
export interface OverlayFacts {
  readonly networks: number;
  /** Tasks and containers of this node on overlay networks. */
  readonly endpoints: number;
  readonly changes: number;
  readonly failures: number;
  readonly audits: number;
  readonly repairs: number;
}

export interface ProcessFacts {
  readonly residentBytes: number;
  readonly heapUsedBytes: number;
  readonly cpuSeconds: number;
  readonly startedAtSeconds: number;
}

export interface NodeFacts {
  readonly version: string;
  /** Empty outside a cluster. */
  readonly nodeId: string;
  readonly clusterId: string;
  readonly isManager: boolean;
  /** Whether this node has a session with a manager. */
  readonly isServed: boolean;
  /** Whether the local Docker Engine answers. */
  readonly hasEngine: boolean;
  /** Null if this node has no overlay networks. */
  readonly overlay: OverlayFacts | null;
  readonly loop: LoopHealth;
  readonly process: ProcessFacts;
}

function overlayFamilies(counts: OverlayFacts): Family[] {
  const { networks, endpoints, changes, failures, audits, repairs } = counts;
  return [
    counter(
      "swarmd_overlay_changes_total",
      "Changes of overlay networks that this node programmed.",
      changes,
    ),
    counter(
      "swarmd_overlay_failures_total",
      "Failed attempts to program a change; swarmd tries again.",
      failures,
    ),
    gauge("swarmd_overlay_networks", "Overlay networks programmed on this node.", networks),
    gauge(
      "swarmd_overlay_endpoints",
      "Tasks and containers of this node on overlay networks.",
      endpoints,
    ),
    counter(
      "swarmd_overlay_audits_total",
      "Comparisons of the kernel with the wanted overlay networks.",
      audits,
    ),
    counter(
      "swarmd_overlay_repairs_total",
      "Comparisons that found a difference, which swarmd repaired.",
      repairs,
    ),
  ];
}

function loopFamilies({ meanMs, p99Ms, maxMs, stalls, longestStallMs }: LoopHealth): Family[] {
  const delays = { mean: meanMs, p99: p99Ms, max: maxMs, longest: longestStallMs };
  return [
    family(
      "gauge",
      "swarmd_event_loop_delay_seconds",
      "Delay of the event loop: mean, p99 and max of the last minute or two, longest since the start.",
      Object.entries(delays).map(([stat, ms]) => ({
        labels: { stat },
        value: ms / MS_PER_S,
      })),
    ),
    counter("swarmd_event_loop_stalls_total", "Delays of the event loop over 100 ms.", stalls),
  ];
}

/**
 * The Prometheus metrics that every node serves about itself. A *family* is one metric with its name, help
 * text and samples. Names that begin with `swarm_` are those of Docker's swarm mode.
 */
export function nodeFamilies(facts: NodeFacts): Family[] {
  const { nodeId, clusterId, process } = facts;
  const member =
    nodeId === ""
      ? []
      : [
          gauge("swarm_node_info", "Ids of the cluster and of this node.", 1, {
            swarm_id: clusterId,
            node_id: nodeId,
          }),
          gauge("swarm_node_manager", "Whether this node is a manager.", facts.isManager ? 1 : 0),
          gauge(
            "swarmd_node_served",
            "Whether this node is connected to a manager.",
            facts.isServed ? 1 : 0,
          ),
        ];
  return [
    gauge("swarmd_build_info", "Version of swarmd.", 1, { version: facts.version }),
    gauge(
      "swarmd_engine_up",
      "Whether the Docker Engine of this host answers.",
      facts.hasEngine ? 1 : 0,
    ),
    ...member,
    ...(facts.overlay === null ? [] : overlayFamilies(facts.overlay)),
    ...loopFamilies(facts.loop),
    gauge("process_resident_memory_bytes", "Resident memory size in bytes.", process.residentBytes),
    gauge("swarmd_heap_used_bytes", "Memory used by JavaScript objects.", process.heapUsedBytes),
    counter("process_cpu_seconds_total", "Total user and system CPU time.", process.cpuSeconds),
    gauge("process_start_time_seconds", "Start time since unix epoch.", process.startedAtSeconds),
  ];
}
