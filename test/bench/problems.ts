import { findProblems } from "../../src/control/problems.ts";
import { ROUND_MS } from "../../src/notify/notifier.ts";
import { aSpec } from "../support/control-calls.ts";
import { MemoryStore } from "../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../support/rows.ts";

/** Measures the leader's regular look for problems, which it takes only in a cluster with receivers. */

const SHAPES = [
  [5, 4, 5],
  [1_000, 1, 1_000],
  [1_000, 1_000, 100],
] as const;
const ROUNDS = 30;
const US_PER_MS = 1_000;

for (const [nodes, services, replicas] of SHAPES) {
  const store = new MemoryStore(undefined, { freezesRows: false });
  for (let i = 0; i < nodes; i += 1) {
    store.put({ op: "create", table: "nodes", row: aNode({ id: `n${i}` }) });
  }
  for (let i = 0; i < services; i += 1) {
    const serviceId = `s${i}`;
    const spec = aSpec(serviceId, { Mode: { Replicated: { Replicas: replicas } } });
    store.put(...createService(aService({ id: serviceId, spec })));
    for (let slot = 1; slot <= replicas; slot += 1) {
      const place = { serviceId, slot, nodeId: `n${(i + slot) % nodes}` };
      const row = aTask({ id: `${serviceId}.${slot}`, ...place, status: aStatus("running") });
      store.put({ op: "create", table: "tasks", row });
    }
  }
  const look = () => findProblems(store.view, { nowMs: 0, managers: [] }, new Map());
  look();
  const before = process.cpuUsage();
  for (let round = 0; round < ROUNDS; round += 1) look();
  const { user, system } = process.cpuUsage(before);
  const eachMs = (user + system) / US_PER_MS / ROUNDS;
  const share = ((100 * eachMs) / ROUND_MS).toFixed(3);
  console.log(
    `${nodes} nodes, ${services * replicas} tasks: ${eachMs.toFixed(2)} ms, ${share}% of one core`,
  );
}
