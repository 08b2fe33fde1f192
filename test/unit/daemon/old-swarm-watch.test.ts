import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { type OldSwarmDeps, watchOldSwarm } from "../../../src/daemon/leader/old-swarm-watch.ts";
import { oldSwarmProblems } from "../../../src/features/status/core/problems/old-swarm.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { PHASE_LABEL, SERVICES_LABEL, specsById } from "../../../src/model/state/old-swarm.ts";
import { fingerprint } from "../../../src/system/fingerprint.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

t.test("what happens in the old swarm becomes a problem", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  let services: object[] = [{ ID: "a", Spec: { Name: "web", Labels: {} } }];
  let Availability = "drain";
  const Labels = { [PHASE_LABEL]: "switched", [SERVICES_LABEL]: fingerprint(specsById(services)) };
  store.put({
    op: "create",
    table: "cluster",
    row: aCluster({ spec: { ...DEFAULT_SWARM_SPEC, Labels } }),
  });
  const listNodes = async () => {
    if (Availability === "") throw new Error("the Engine is restarting");
    return [{ Spec: { Availability } }];
  };
  const engine = { docker: () => ({ listNodes, listServices: async () => services }) };
  const stop = new AbortController();
  const deps = { store, clock, logger: silentLogger, engine } as unknown as OldSwarmDeps;
  const running = watchOldSwarm(deps, stop.signal);
  const problems = async (): Promise<string[]> => {
    await elapse(clock, 6_000);
    return oldSwarmProblems(store.view).map(({ level, key }) => `${level} ${key}`);
  };
  const waits = "note old-swarm/switched";
  services = [{ ID: "a", Version: { Index: 9 }, Spec: { NewField: null, Name: "web" } }];
  t.strictSame(
    await problems(),
    [waits],
    "an election or an upgrade of the Engine is not a deployment",
  );
  services = [{ ID: "a", Spec: { Name: "web", Labels: { version: "2" } } }];
  t.strictSame(await problems(), [waits, "warning old-swarm/deployed"]);
  Availability = "";
  t.strictSame(await problems(), [waits, "warning old-swarm/deployed"]);
  Availability = "active";
  t.strictSame(await problems(), [waits, "urgent old-swarm/active"]);
  stop.abort();
  await running;
});
