import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { IDLE_LEASE_MS, type LeaseRow, LocalLeases } from "../../../src/overlay/leases.ts";
import { LocalState } from "../../../src/overlay/local-state.ts";
import { exactly } from "../../support/exactly.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

interface World {
  readonly clock: VirtualClock;
  readonly state: LocalState;
  readonly leases: LocalLeases;
  readonly rows: LeaseRow[];
  readonly released: string[];
  readonly found: string[];
  /** Addresses that now belong to others. */
  readonly taken: Set<string>;
}

async function world(t: Test): Promise<World> {
  const dir = mkdtempSync(join(tmpdir(), "leases-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const clock = new VirtualClock();
  const state = await LocalState.open({ dir, memoryDir: null });
  const [rows, released, found]: [LeaseRow[], string[], string[]] = [[], [], []];
  const taken = new Set<string>();
  const onFound = (networkId: string, what: string): void =>
    void found.push(`${networkId}: ${what}`);
  const deps = { state, rows: () => rows, onFound, clock, logger: silentLogger };
  const leases = new LocalLeases(deps);
  leases.source = {
    lease: async (networkId, { family, address }) => {
      if (taken.has(address ?? "")) throw new SwarmError("resource_exhausted", "is somebody's");
      const addr = address ?? (family === "ipv6" ? "fd00:4::7" : "10.4.0.7");
      const taskId = `row-${family}${address === undefined ? "" : "-again"}`;
      rows.push({ taskId, networkId, addr });
      return { taskId, networkId, address: `${addr}/${family === "ipv6" ? 64 : 24}` };
    },
    release: async taskId => {
      released.push(taskId);
      const at = rows.findIndex(row => row.taskId === taskId);
      if (at >= 0) rows.splice(at, 1);
    },
  };
  return { clock, state, leases, rows, released, found, taken };
}

/** Runs two audits with a long pause between them. */
async function audits({ leases, clock }: World): Promise<void> {
  await leases.audit();
  clock.advance(IDLE_LEASE_MS);
  await leases.audit();
}

function join4({ state }: World): void {
  const place = { networkId: "net", addr: "10.4.0.7", addr6: "fd00:4::7" };
  const rest = { mac: "02:42:0a:04:00:07", device: "sw1", sandbox: "/var/run/docker/netns/a" };
  state.endpoints.set("e", { id: "e", ...place, ...rest });
}

t.test("addresses of both families are kept while a container has them", async t => {
  const w = await world(t);
  await w.leases.take("net", { family: "ipv4" });
  await w.leases.take("net", { family: "ipv6" });
  join4(w);
  await audits(w);
  t.strictSame(w.released, []);
  w.state.endpoints.delete("e");
  await audits(w);
  t.strictSame(
    w.released,
    ["row-ipv4", "row-ipv6"],
    "the addresses of a container that has disappeared are released",
  );
  t.strictSame(w.found, []);
});

t.test("an audit waits once for managers that do not answer, not for each address", async t => {
  const w = await world(t);
  const { source } = w.leases;
  if (source === null) throw new Error("there is a source");
  const asked: string[] = [];
  const giveUp: (() => void)[] = [];
  const silent = (what: string): Promise<never> =>
    new Promise((_resolve, reject) => {
      asked.push(what);
      giveUp.push(() => reject(new SwarmError("deadline_exceeded", "no answer")));
    });
  await w.leases.take("net", { family: "ipv4" });
  await w.leases.take("net", { family: "ipv6" });
  w.leases.source = { ...source, release: silent };
  await w.leases.audit();
  w.clock.advance(IDLE_LEASE_MS);
  const audit = w.leases.audit();
  t.strictSame(asked, ["row-ipv4", "row-ipv6"]);
  for (const end of giveUp) end();
  await audit;
});

t.test("a container does not get the name servers of a task that had its address", async t => {
  const { state, leases } = await world(t);
  state.nameservers.set("net/10.4.0.7", ["192.0.2.53"]);
  t.equal(await leases.take("net", { family: "ipv4" }), "10.4.0.7/24");
  t.strictSame([...state.nameservers], []);
});

t.test("an unknown lease of this node is released", async t => {
  const w = await world(t);
  w.rows.push({ taskId: "lost", networkId: "net", addr: "10.4.0.9" });
  await w.leases.audit();
  t.strictSame(
    w.released,
    [],
    "an address is kept while the answer to its request may be under way",
  );
  w.clock.advance(IDLE_LEASE_MS - 1);
  await w.leases.audit();
  t.strictSame(w.released, []);
  w.clock.advance(1);
  await w.leases.audit();
  t.strictSame(w.released, ["lost"]);
  t.match(
    w.found,
    exactly([/^net: 10\.4\.0\.9 was held for a container that is not here: it is released/]),
  );
});

t.test("a lease stays with its container if the node lost its list of leases", async t => {
  const w = await world(t);
  w.rows.push({ taskId: "lost", networkId: "net", addr: "10.4.0.7" });
  join4(w);
  await audits(w);
  t.strictSame([w.released, w.found], [[], []]);
  t.strictSame([...w.state.leases], [["net/10.4.0.7", "lost"]]);
  w.state.endpoints.delete("e");
  await audits(w);
  t.strictSame(w.released, ["lost"]);
});

t.test("a container whose lease is gone gets another, or is reported", async t => {
  const w = await world(t);
  await w.leases.take("net", { family: "ipv4" });
  join4(w);
  w.rows.length = 0;
  await audits(w);
  t.strictSame(w.rows, [{ taskId: "row-ipv4-again", networkId: "net", addr: "10.4.0.7" }]);
  t.strictSame([...w.state.leases.values()], ["row-ipv4-again"]);
  t.match(w.found, exactly([/10\.4\.0\.7 was not leased for its container: it is now/]));
  w.rows.length = 0;
  w.taken.add("10.4.0.7");
  await audits(w);
  t.match(w.found.at(-1), /10\.4\.0\.7 is not leased for its container: is somebody's/);
  t.strictSame(w.released, [], "an address that somebody else has is not released");
});

t.test("an unused address is released when its network is to be removed", async t => {
  const w = await world(t);
  await w.leases.reserve("net");
  await w.leases.releaseSpare("net");
  t.strictSame(w.released, ["row-ipv4"]);
  await w.leases.reserve("net");
  await w.leases.take("net", { family: "ipv4" });
  await w.leases.releaseSpare("net");
  t.strictSame(w.released, ["row-ipv4"], "the address of a container is kept");
});
