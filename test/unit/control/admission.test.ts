import t from "tap";
import { PRODUCT_VERSION } from "../../../src/base/version.ts";
import { checkJoin } from "../../../src/control/core/networks/admission.ts";
import { planRound } from "../../../src/control/core/networks/links.ts";
import type { NodeAsker } from "../../../src/control/ports.ts";
import { encryptionProblems } from "../../../src/features/status/core/problems/network.ts";
import type { LinkReport } from "../../../src/model/node/data-path.ts";
import type { Node, OverlayCapability } from "../../../src/model/state/rows.ts";
import { aSpec, create, never, refused } from "../../support/control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aNode } from "../../support/rows.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";

const NO_WIREGUARD = { publicKey: "", meshProblem: "missing program: wg (wireguard-tools)" };
const PUBLIC = "203.0.113.9";
const DOWN = { status: { state: "down", message: "", addr: "" } } as const;

/** What a host does in a probe: it passes packets, loses them, has no tunnels, or does not answer. */
type Behaviour = "passes" | "blocked" | "port in use" | "silent";

/** A cluster whose first host is m1, with hosts that answer probes as the test says. */
class Hosts {
  readonly rig: ControlRig;
  readonly behaviours = new Map<string, Behaviour>();
  /** The hosts that were asked to send packets, once for each round. */
  readonly senders: string[] = [];
  /** How many questions fail before the first is answered. */
  failing = 0;
  readonly #ids = [SELF_ID];

  constructor(first: Partial<OverlayCapability> = {}) {
    const ask: NodeAsker["ask"] = async (id, question) => {
      if (question.kind !== "probe-links") throw new Error(`unexpected ${question.kind}`);
      return this.#probe(id, question.targets);
    };
    this.rig = controlRig({ asker: { ask } as NodeAsker });
    const fields = this.#described("m1", first);
    this.rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  }

  /** A cluster as `init` creates it. */
  static async encrypted(first: Partial<OverlayCapability> = {}): Promise<Hosts> {
    const hosts = new Hosts();
    await hosts.encrypt(true);
    const fields = hosts.#described("m1", first);
    hosts.rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
    return hosts;
  }

  add(id: string, overlay: Partial<OverlayCapability> = {}, fields: Partial<Node> = {}): void {
    this.#ids.push(id);
    const row = aNode({ id, ...this.#described(id, overlay), ...fields });
    this.rig.store.put({ op: "create", table: "nodes", row });
  }

  addJoiner(id: string, overlay: Partial<OverlayCapability> = {}): void {
    this.add(id, overlay, { spec: { Role: "worker", Availability: "pause" }, admitAs: "active" });
  }

  encrypt(isOn: boolean, isUndo = false): Promise<unknown> {
    return this.rig.client.call("mesh.encrypt", { isOn, isUndo }, never);
  }

  admit(ref: string): Promise<string> {
    return refused(this.rig.client.call("node.admit", { ref }, never));
  }

  availabilityOf(id: string): string | undefined {
    return this.rig.store.view.table("nodes").get(id)?.spec.Availability;
  }

  needsTrial(addr: string): boolean {
    return checkJoin(this.rig.store.view, addr);
  }

  problems(): readonly string[] {
    return encryptionProblems(this.rig.store.view).map(({ detail }) => detail);
  }

  #described(hostname: string, more: Partial<OverlayCapability>) {
    const overlayIndex = this.#ids.length;
    const overlay = { addr: `10.0.0.${overlayIndex}`, publicKey: "key", problem: "", ...more };
    return {
      overlayIndex,
      description: { ...DESCRIPTION, version: PRODUCT_VERSION, hostname, overlay },
    };
  }

  #probe(id: string, targets: readonly number[]): LinkReport {
    const own = this.behaviours.get(id) ?? "passes";
    if (targets.length > 0) this.senders.push(id);
    this.failing -= 1;
    if (own === "silent" || this.failing >= 0) throw new Error("it has no session");
    const ways = targets.map(index => {
      const other = this.behaviours.get(this.#ids[index - 1] ?? "") ?? "passes";
      return { index, reachedBytes: own === "passes" && other === "passes" ? 200 : 0 };
    });
    const mesh =
      own === "port in use"
        ? { sealed: null, sealedProblem: "UDP port 51820 is in use on this host" }
        : { sealed: ways, sealedProblem: "" };
    const rest = { problem: "", underlayMtu: 1_500, triedBytes: 200, control: [], troubles: [] };
    return {
      probe: { ...rest, ...mesh, sealedTriedBytes: 200, plain: [] },
      heard: { plain: [], sealed: [] },
    };
  }
}

t.test("a joiner gets its availability when encrypted packets pass", async t => {
  const hosts = await Hosts.encrypted();
  t.ok(hosts.needsTrial(PUBLIC));
  hosts.addJoiner("w1");
  t.equal(planRound(hosts.rig.store.view, 1, []).size, 0, "the regular probes leave it alone");
  t.equal(await hosts.admit("w1"), "done");
  t.equal(hosts.availabilityOf("w1"), "active");

  const spec = { Role: "worker", Availability: "pause" } as const;
  hosts.rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { spec } });
  await hosts.admit("w1");
  t.equal(hosts.availabilityOf("w1"), "pause", "it cannot undo what an admin has set since");
});

t.test("no round is spent on a joiner that does not listen yet", async t => {
  const hosts = await Hosts.encrypted();
  hosts.addJoiner("w1");
  hosts.failing = 2;
  t.equal(await hosts.admit("w1"), "done");
  t.strictSame(hosts.senders, ["w1", SELF_ID]);
});

t.test("a joiner is told the port or the package that is missing", async t => {
  const hosts = await Hosts.encrypted();
  hosts.addJoiner("w1");
  hosts.behaviours.set("w1", "blocked");
  const ports = /between w1 \(10.0.0.2\) and m1 \(10.0.0.1\): allow UDP ports 51820 and 51821/;
  t.match(await hosts.admit("w1"), ports);
  hosts.behaviours.set("w1", "port in use");
  t.match(await hosts.admit("w1"), /w1 cannot encrypt: UDP port 51820 is in use/);
  hosts.behaviours.clear();
  hosts.behaviours.set(SELF_ID, "port in use");
  t.match(await hosts.admit("w1"), /m1 cannot encrypt: UDP port 51820 is in use/);
  t.equal(hosts.availabilityOf("w1"), "pause");
  hosts.addJoiner("w2", NO_WIREGUARD);
  t.match(await hosts.admit("w2"), /w2 cannot encrypt: .*wireguard-tools.*--encrypt-all=false$/);
});

t.test("one member that the joiner does not reach fails the join", async t => {
  const hosts = await Hosts.encrypted();
  hosts.add("w1");
  hosts.behaviours.set("w1", "blocked");
  hosts.addJoiner("w2");
  t.match(await hosts.admit("w2"), /between w2 \(10.0.0.3\) and w1 \(10.0.0.2\):/);
});

t.test("the faults of other hosts say nothing about a joiner", async t => {
  const hosts = await Hosts.encrypted();
  hosts.add("down", {}, DOWN);
  hosts.add("lossy", {}, { losesPackets: true });
  hosts.add("bare", NO_WIREGUARD);
  hosts.addJoiner("other");
  for (const id of ["down", "lossy", "bare", "other"]) hosts.behaviours.set(id, "blocked");
  hosts.add("dying");
  hosts.behaviours.set("dying", "silent");
  hosts.addJoiner("w1");
  t.equal(await hosts.admit("w1"), "done");
});

t.test("no answer at all is no proof", async t => {
  const hosts = await Hosts.encrypted();
  hosts.behaviours.set(SELF_ID, "silent");
  hosts.addJoiner("w1");
  t.match(await hosts.admit("w1"), /m1 could not test its tunnels: it has no session/);
});

t.test("hosts without overlay networks, as those without root, need no test", async t => {
  const off = { publicKey: "", problem: "no root" };
  t.notOk((await Hosts.encrypted(off)).needsTrial(PUBLIC));
  const hosts = await Hosts.encrypted();
  hosts.addJoiner("w1", off);
  t.equal(await hosts.admit("w1"), "done");
});

t.test("a single server misses WireGuard and its port only when another host joins", async t => {
  const bare = await Hosts.encrypted(NO_WIREGUARD);
  t.throws(() => bare.needsTrial("10.0.0.2"), /m1 cannot encrypt: .*wireguard-tools/);

  const vpn = (name: string, PublishedPort: number) =>
    aSpec(name, { EndpointSpec: { Ports: [{ Protocol: "udp", TargetPort: 1, PublishedPort }] } });
  const hosts = await Hosts.encrypted();
  await create(hosts.rig, vpn("vpn", 51_820));
  t.throws(() => hosts.needsTrial("10.0.0.2"), /port 51820\/udp, which service vpn publishes/);
  hosts.add("w1");
  t.match(await refused(create(hosts.rig, vpn("second", 51_821))), /for encrypted networks/);
});

t.test("an older cluster refuses a public address until the admin has chosen", async t => {
  const hosts = new Hosts();
  for (const addr of ["10.1.2.3", "100.64.0.3", "127.0.0.2", "fd00::2"]) {
    t.notOk(hosts.needsTrial(addr), addr);
  }
  for (const addr of [PUBLIC, "2001:db8::2"]) {
    t.throws(() => hosts.needsTrial(addr), /would join at a public address.*--encrypt-all=false/);
  }
  await hosts.encrypt(true);
  await hosts.encrypt(false, true);
  t.throws(() => hosts.needsTrial(PUBLIC), /public address/, "a failed attempt is no choice");
  await hosts.encrypt(false);
  t.notOk(hosts.needsTrial(PUBLIC));
  await hosts.encrypt(true);
  await hosts.encrypt(false, true);
  t.notOk(hosts.needsTrial(PUBLIC), "and it does not take a choice back");
});

t.test("an older cluster with public addresses has a problem until then", async t => {
  const inside = new Hosts();
  inside.add("w1");
  t.strictSame(inside.problems(), [], "hosts in a private network");
  for (const isOn of [true, false]) {
    const hosts = new Hosts({ addr: PUBLIC });
    t.strictSame(hosts.problems(), [], "a single server");
    hosts.add("w1");
    t.match(hosts.problems(), exactly([/public addresses \(m1\).*--encrypt-all=false/]));
    await hosts.encrypt(isOn);
    t.strictSame(hosts.problems(), []);
  }
});
