import t from "tap";
import type { GateOrder } from "../../../src/model/node/standby-work.ts";
import { LEASE_MS } from "../../../src/model/volumes/standbys.ts";
import { type GateRules, Gates } from "../../../src/standby/host/gates.ts";
import { never } from "../../support/control-calls.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** Orders of events that the simulator seldom meets. */

/** A host with one container. Its kernel and disk outlast the daemons. */
function aHost() {
  const clock = new VirtualClock();
  const kernel = { untilMs: null as number | null };
  let limited: readonly string[] = [];
  const rules: GateRules = {
    writersOf: async () => [{ id: "c", pid: 1, obstacle: "" }],
    set: async (writers, untilMs) => {
      if (writers.length > 0) kernel.untilMs = untilMs;
    },
    load: async () => limited,
    save: async (names, isLimited) => {
      limited = isLimited ? names : [];
    },
  };
  const startDaemon = (process: string) => {
    const gates = new Gates(process, { rules, clock });
    return (order?: GateOrder) =>
      gates.answer({ kind: "gate", names: ["db"], ...(order && { order }) }, never);
  };
  return { kernel, startDaemon };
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
