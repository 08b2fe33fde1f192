import { ManagerCounters } from "../../src/daemon/node/manager-counters.ts";
import { bucketFamilies } from "../../src/features/backups/core/metric-families.ts";
import { trafficFamilies } from "../../src/features/edge/core/metric-families.ts";
import { standbyFamilies } from "../../src/features/standby/core/metric-families.ts";
import type { Family } from "../../src/metrics/core/exposition.ts";
import { minuteFamilies } from "../../src/metrics/core/minute-families.ts";
import { nodeFamilies } from "../../src/metrics/core/node-families.ts";
import { raftFamilies } from "../../src/metrics/core/raft-families.ts";
import { siteFamily, stateFamilies } from "../../src/metrics/core/state-families.ts";
import type { RaftStatus } from "../../src/raft/core/types.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { aNode, aService, aTask, createService } from "../../test/support/rows.ts";

/** Returns all metrics of a leader with at least one sample, which shows the labels. */
export function allFamilies(): readonly Family[] {
  return [
    ...clusterFamilies(),
    ...logFamilies(),
    ...new ManagerCounters().families(1),
    ...ownFamilies(),
    ...minuteFamilies(
      (["site", "service", "host"] as const).map(kind => ({
        kind,
        name: "s",
        owner: "",
        values: [0, 0, 0, 0, 0],
      })),
    ),
    ...trafficFamilies([{ site: "s.example.com", requests: 0, errors: 0 }]),
  ];
}

function clusterFamilies(): readonly Family[] {
  const store = new MemoryStore();
  store.put({ op: "create", table: "nodes", row: aNode({ id: "n" }) });
  const runs = { suspended: false, open: [], runs: [], skipped: null, completed: 0, failed: 0 };
  store.put(...createService(aService({ id: "s", spec: { Name: "s" }, schedule: runs })));
  const row = aTask({ id: "t", serviceId: "s", serviceName: "s", nodeId: "n" });
  store.put({ op: "create", table: "tasks", row });
  const spec = { Name: "site", Labels: { "swarmd.host": "s.example.com" } };
  store.put(...createService(aService({ id: "site", spec })));
  return [
    ...stateFamilies(store.view),
    siteFamily(store.view, 0),
    ...standbyFamilies(store.view),
    ...bucketFamilies({ address: "", isPaused: false, backups: [] }),
  ];
}

function logFamilies(): readonly Family[] {
  const peer = { id: 2, match: 0, next: 0, learner: false, recentlyActive: true, paused: false };
  const flow = { inflightMessages: 0, inflightFull: false, pendingSnapshot: 0 };
  const conf = {
    voters: [1, 2],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  const indexes = { commit: 0, applied: 0, lastIndex: 0 };
  const status: RaftStatus = {
    id: 1,
    term: 1,
    vote: 1,
    ...indexes,
    role: "leader",
    leaderId: 1,
    lastTerm: 1,
    transferTarget: 0,
    conf,
    progress: [{ ...peer, ...flow, state: "replicate" }],
  };
  const counts = {
    proposed: 0,
    proposalsRefused: 0,
    proposalsWaiting: 0,
    entriesPending: 0,
    readTimeouts: 0,
    snapshotsTaken: 0,
    snapshotsSent: 0,
    snapshotsReceived: 0,
    snapshotFailures: 0,
    pauses: 0,
  };
  return raftFamilies({
    status,
    counts,
    leaderChanges: 0,
    names: new Map(),
    reachable: () => true,
  });
}

function ownFamilies(): readonly Family[] {
  return nodeFamilies({
    version: "",
    nodeId: "n",
    clusterId: "c",
    isManager: true,
    isServed: true,
    hasEngine: true,
    overlay: { networks: 0, endpoints: 0, changes: 0, failures: 0, audits: 0, repairs: 0 },
    loop: { meanMs: 0, p99Ms: 0, maxMs: 0, stalls: 0, longestStallMs: 0 },
    process: { residentBytes: 0, heapUsedBytes: 0, cpuSeconds: 0, startedAtSeconds: 0 },
  });
}
