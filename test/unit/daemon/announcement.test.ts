import t from "tap";
import type { InitRequest } from "../../../src/api/ports.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { isRecorded, joinRequestOf } from "../../../src/daemon/group/announcement.ts";
import { foundingRows } from "../../../src/daemon/membership/founding.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { createRootCa } from "../../../src/pki/ca.ts";
import { KernelRng, newIdSource } from "../../../src/system/kernel-rng.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const FIRST = "10.0.0.3:2377";
const SECOND = "10.0.0.33:2377";

/** A manager whose state has its first address, and the record `addr` after a read barrier. */
function manager(addr: string): {
  readonly store: MemoryStore;
  readonly raft: { readBarrier(): Promise<void> };
} {
  const store = new MemoryStore();
  const member = { id: "7", nodeId: "n3", raftId: 7, addr: FIRST };
  store.put({
    op: "create",
    table: "nodes",
    row: aNode({ id: "n3" }),
  });
  store.put({ op: "create", table: "members", row: member });
  const readBarrier = async (): Promise<void> => {
    const present = store.view.table("members").get("7");
    if (present === undefined || present.addr === addr) return;
    const row = { ...member, addr };
    store.put({ op: "update", table: "members", row, ifVersion: present.version });
  };
  return { store, raft: { readBarrier } };
}

const { signal } = new AbortController();
const back = joinRequestOf({ raftId: 7, advertiseAddr: FIRST });

t.test("a manager that moves to another address and back corrects its record", async t => {
  t.equal(await isRecorded(back, manager(SECOND), signal, new VirtualClock()), false);
  t.equal(await isRecorded(back, manager(FIRST), signal, new VirtualClock()), true);
  const moved = joinRequestOf({ raftId: 7, advertiseAddr: SECOND });
  t.equal(await isRecorded(moved, manager(FIRST), signal, new VirtualClock()), false);
});

t.test("a founder need not announce itself", async t => {
  const store = new MemoryStore();
  const clock = new VirtualClock();
  const request: InitRequest = {
    listenAddr: "",
    advertiseAddr: FIRST,
    dataPathAddr: "",
    dataPathPort: 4_789,
    defaultAddrPool: [],
    subnetSize: 24,
    forceNewCluster: false,
    autoLockManagers: false,
    availability: "active",
    spec: DEFAULT_SWARM_SPEC,
  };
  const root = await createRootCa({ nowMs: clock.nowMs(), rng: new KernelRng() });
  const founder = {
    nodeId: "n3",
    clusterId: "c",
    certificatePem: "",
    advertiseAddr: FIRST,
    hostNetworks: [],
  };
  store.put(...foundingRows(store.view, founder, request, root, { ids: newIdSource(), clock }));
  store.put({
    op: "create",
    table: "members",
    row: { id: "7", nodeId: "n3", raftId: 7, addr: FIRST },
  });
  const raft = { readBarrier: async () => undefined };
  t.equal(await isRecorded(back, { store, raft }, signal, clock), true);
});

t.test("without a quorum the announcement is repeated, and other errors are reported", async t => {
  const clock = new VirtualClock();
  const { store, raft } = manager(SECOND);
  let asked = 0;
  const readBarrier = async (): Promise<void> => {
    asked += 1;
    if (asked === 1) throw new SwarmError("unavailable", "no quorum");
    await raft.readBarrier();
  };
  const answer = isRecorded(back, { store, raft: { readBarrier } }, signal, clock);
  while (asked < 2) {
    await Promise.resolve();
    clock.advance(1_000);
  }
  t.equal(await answer, false);
  const broken = { store, raft: { readBarrier: () => Promise.reject(new Error("broken")) } };
  const second = joinRequestOf({ raftId: 7, advertiseAddr: SECOND });
  await t.rejects(isRecorded(second, broken, signal, clock), /broken/);
});
