import t from "tap";
import { type GateRules, Gates } from "../../../../src/features/standby/host/gates.ts";
import type { GateOrder } from "../../../../src/model/node/standby-work.ts";
import { LEASE_MS } from "../../../../src/model/volumes/standbys.ts";
import { never } from "../../../support/control-calls.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

/** Orders of events that the simulator seldom meets. */

/** A host with one container. Its kernel and disk outlast the daemons. */
function aHost() {
  const clock = new VirtualClock();
  const kernel = { untilMs: null as number | null };
  let limited: readonly string[] = [];
  const rules: GateRules = {
    writersOf: async () => [{ id: "c", pid: 1, blocker: null }],
    set: async (writers, untilMs) => {
      if (writers.length > 0) kernel.untilMs = untilMs;
    },
    load: async () => limited,
    save: async (names, isLimited) => {
      limited = isLimited ? names : [];
    },
  };
  const startDaemon = (process: string) => {
    const gates = new Gates(process, { rules, clock, isMounted: async () => true });
    const ask = (order?: GateOrder) =>
      gates.answer(
        { kind: "gate", names: ["db"], wantsLast: true, ...(order && { order }) },
        never,
      );
    return Object.assign(ask, { gates });
  };
  return { clock, kernel, startDaemon };
}

t.test("an order to open that arrives after the next arming is refused", async t => {
  const { kernel, startDaemon } = aHost();
  const ask = startDaemon("first");
  const { ticket: old } = await ask();
  const { ticket } = await ask({ action: "limit", ticket: old });
  t.match(await ask({ action: "open", ticket: old }), { isLimited: true, refusal: /meanwhile/ });
  t.equal(kernel.untilMs, old.atMs + LEASE_MS);
  t.match(await ask({ action: "open", ticket }), { isLimited: false });
  t.equal(kernel.untilMs, null);
});

t.test("the next daemon knows the limited gates, and opens them for its own ticket", async t => {
  const { kernel, startDaemon } = aHost();
  const askFirst = startDaemon("first");
  const { ticket: old } = await askFirst({ action: "limit", ticket: (await askFirst()).ticket });
  const ask = startDaemon("second");
  const { ticket, ...state } = await ask({ action: "open", ticket: old });
  t.match(state, { isLimited: true, mustOpen: true, refusal: /restarted/ });
  t.not(kernel.untilMs, null);
  await ask({ action: "open", ticket });
  t.equal(kernel.untilMs, null);
});

t.test("a shutdown closes the gate for good, and waits for a round from after that", async t => {
  const { kernel, startDaemon } = aHost();
  const ask = startDaemon("first");
  const { ticket: old } = await ask({ action: "limit", ticket: (await ask()).ticket });
  const unsaved = ask.gates.shutDown();
  const { ticket, refusal } = await ask({ action: "limit", ticket: old });
  t.match([refusal, ticket.isLast], [/shuts down/, true]);
  for (const action of ["open", "limit", "renew"] as const)
    t.equal((await ask({ action, ticket })).refusal, "");
  t.strictSame([await unsaved, kernel.untilMs], [[], old.atMs]);
  t.ok(await ask.gates.openForGood());
  t.match(await ask(), { isLimited: true, mustOpen: false }, "the standby stays armed");
});

t.test("no round is a last one while a container without a gate has the volume", async t => {
  const ask = aHost().startDaemon("first");
  await ask();
  t.strictSame(await ask.gates.shutDown(), ["db"]);
  t.notOk((await ask()).ticket.isLast);
});

t.test(
  "an armed home waits for its last round although no leader has asked for a while",
  async t => {
    const { clock, startDaemon } = aHost();
    const ask = startDaemon("first");
    const { ticket } = await ask({ action: "limit", ticket: (await ask()).ticket });
    clock.advance(40_000);
    void ask.gates.shutDown();
    t.ok((await ask({ action: "limit", ticket })).ticket.isLast);
  },
);
