import { readFileSync } from "node:fs";
import t from "tap";
import { CONTROL_ACCESS } from "../../../src/control/rpc.ts";
import { GROUP_ACCESS } from "../../../src/daemon/group/ask-group.ts";
import { MEMBERSHIP_ACCESS } from "../../../src/daemon/group/group-service.ts";
import { RAFT_ACCESS } from "../../../src/daemon/node/manager.ts";
import { NodeRights } from "../../../src/daemon/node/node-rights.ts";
import { DISPATCHER_ACCESS } from "../../../src/dispatcher/server.ts";
import type { Change } from "../../../src/model/state/change.ts";
import type { NodeRole } from "../../../src/model/state/rows.ts";
import { parseCertificate, validityOf } from "../../../src/pki/certificate.ts";
import { refusalOf } from "../../../src/rpc/access.ts";
import type { Access, Identity } from "../../../src/rpc/ports.ts";
import { CA_ACCESS } from "../../../src/tls/ca-service.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";
import { TestCa } from "../../support/test-ca.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const START_MS = Date.UTC(2026, 0, 1);
const MINUTE_MS = 60_000;

const FOLLOWER = { isCurrent: () => false, hasKnownLeader: () => true };

/** The state of a cluster on one manager, with certificates of its nodes. */
class Group {
  readonly clock = new VirtualClock(START_MS);
  readonly store = new MemoryStore(this.clock);
  readonly leader = new NodeRights(this.store, {
    isCurrent: () => true,
    hasKnownLeader: () => true,
  });
  readonly follower = new NodeRights(this.store, FOLLOWER);
  readonly #ca: TestCa;

  constructor(ca: TestCa) {
    this.#ca = ca;
  }

  certificate(nodeId: string, role: NodeRole): Promise<Identity> {
    return this.#ca.identity(role, { nodeId, issuedMs: this.clock.nowMs() });
  }

  /** Adds a node and returns its identity. */
  async join(id: string, role: NodeRole): Promise<Identity> {
    const identity = await this.certificate(id, role);
    const spec = { Role: role, Availability: "active" } as const;
    const row = aNode({ id, spec, certRole: role, certificatePem: identity.certPem });
    this.store.put({ op: "create", table: "nodes", row });
    return identity;
  }

  setRole(id: string, role: NodeRole): void {
    this.patch(id, { spec: { Role: role, Availability: "active" } });
  }

  patch(id: string, fields: Extract<Change, { op: "patch"; table: "nodes" }>["fields"]): void {
    this.store.put({ op: "patch", table: "nodes", id, fields });
  }

  remove(id: string): void {
    this.store.put({ op: "delete", table: "nodes", id });
  }
}

function isDemoted(rights: NodeRights, { nodeId, certPem }: Identity): boolean {
  return rights.isDemoted(nodeId, validityOf(parseCertificate(certPem, "a certificate")));
}

t.test("a follower refuses demoted managers, and accepts new ones", async t => {
  const group = new Group(await TestCa.create());
  const worker = "a".repeat(25);
  await group.join(worker, "worker");
  group.clock.advance(MINUTE_MS);
  const first = await group.certificate(worker, "manager");
  t.notOk(
    isDemoted(group.follower, first),
    "a follower accepts a manager's certificate that is newer than its state",
  );
  t.ok(isDemoted(group.leader, first), "the leader refuses it, because it knows all promotions");
  group.setRole(worker, "manager");
  group.patch(worker, { certificatePem: first.certPem });
  t.notOk(isDemoted(group.follower, first));
  group.setRole(worker, "worker");
  t.ok(isDemoted(group.follower, first));
  const alone = new NodeRights(group.store, { ...FOLLOWER, hasKnownLeader: () => false });
  t.notOk(
    isDemoted(alone, first),
    "without a leader the certificate is accepted: its owner may have been promoted and lead",
  );
  group.store.put({
    op: "create",
    table: "members",
    row: { id: "7", raftId: 7, nodeId: worker, addr: "w:2377" },
  });
  t.notOk(isDemoted(group.follower, first), "a member of the Raft group counts as a manager");
  group.store.put({ op: "delete", table: "members", id: "7" });
  group.clock.advance(MINUTE_MS);
  const renewed = await group.certificate(worker, "worker");
  group.patch(worker, { certificatePem: renewed.certPem });
  t.ok(
    isDemoted(group.follower, first),
    "the old certificate is refused after the node has its new one",
  );
  group.clock.advance(MINUTE_MS);
  const second = await group.certificate(worker, "manager");
  t.notOk(
    isDemoted(group.follower, second),
    "a newer certificate of a manager is accepted: the node may have been promoted again",
  );
});

t.test("a follower refuses removed nodes, and learns about new ones", async t => {
  const group = new Group(await TestCa.create());
  await group.join("b".repeat(25), "manager");
  const removed = await group.join("c".repeat(25), "manager");
  group.remove(removed.nodeId);
  t.ok(isDemoted(group.follower, removed));
  t.notOk(group.follower.isRemoved(removed.nodeId), "a follower never calls a node removed");
  t.ok(group.leader.isRemoved(removed.nodeId));
  const unknown = await group.certificate("d".repeat(25), "manager");
  t.notOk(
    isDemoted(group.follower, unknown),
    "an unknown manager is accepted: it may have joined later than the follower knows",
  );
  group.clock.advance(2 * 60 * MINUTE_MS);
  await group.join("e".repeat(25), "worker");
  t.ok(isDemoted(group.follower, removed), "a removed manager stays refused");
  t.ok(
    isDemoted(group.follower, unknown),
    "after two hours the follower's state is new enough to refuse an unknown manager",
  );
  const restarted = new NodeRights(group.store, FOLLOWER);
  t.ok(isDemoted(restarted, removed), "a restarted manager knows the removal from its state");
});

t.test("a follower without a leader refuses an unknown manager only with proof", async t => {
  const group = new Group(await TestCa.create());
  const alone = new NodeRights(group.store, { ...FOLLOWER, hasKnownLeader: () => false });
  // The leader's clock is wrong: it is ahead when it writes, or behind when it signs.
  const newLeader = await group.certificate("a".repeat(25), "manager");
  const removed = await group.join("b".repeat(25), "manager");
  group.remove(removed.nodeId);
  group.clock.advance(3 * 60 * MINUTE_MS);
  group.remove((await group.join("c".repeat(25), "worker")).nodeId);
  t.notOk(isDemoted(alone, newLeader), "only this manager may have the rest of the log");
  t.ok(isDemoted(alone, removed), "it has seen this removal, however long ago");
});

t.test("a node with a new certificate is in order when the old one ends", async t => {
  const group = new Group(await TestCa.create());
  const { nodeId, certPem } = await group.join("b".repeat(25), "worker");
  const { notAfterMs } = validityOf(parseCertificate(certPem, "a certificate"));
  t.ok(group.follower.isValid(nodeId, notAfterMs - 1));
  t.notOk(group.follower.isValid(nodeId, notAfterMs));
  group.clock.advance(MINUTE_MS);
  group.patch(nodeId, { certificatePem: (await group.certificate(nodeId, "worker")).certPem });
  t.ok(group.follower.isValid(nodeId, notAfterMs));
  t.notOk(group.follower.isValid("unknown", notAfterMs));
});

t.test("the last certificate of a node is known, also if the next one did not arrive", async t => {
  const group = new Group(await TestCa.create());
  const first = await group.join("b".repeat(25), "worker");
  const { nodeId } = first;
  const isLast = ({ certPem }: Identity): boolean =>
    group.follower.isLast(nodeId, parseCertificate(certPem, "a certificate"));
  const renew = async (): Promise<Identity> => {
    const next = await group.certificate(nodeId, "worker");
    group.patch(nodeId, { certificatePem: next.certPem });
    return next;
  };
  t.ok(isLast(first));
  group.clock.advance(MINUTE_MS);
  const second = await renew();
  t.strictSame([isLast(first), isLast(second)], [false, true], "the first one was still valid");
  group.clock.advance(100 * 24 * 60 * MINUTE_MS);
  const third = await renew();
  t.strictSame([isLast(second), isLast(third)], [true, true], "its node may wait for the answer");
  group.clock.advance(2 * 60 * MINUTE_MS);
  const fourth = await renew();
  t.strictSame([second, third, fourth].map(isLast), [false, false, true]);
  group.remove(nodeId);
  t.notOk(isLast(fourth));
});

const SERVICES: readonly (readonly [string, Readonly<Record<string, Access>>])[] = [
  ["Ca", CA_ACCESS],
  ["Control", CONTROL_ACCESS],
  ["Dispatcher", DISPATCHER_ACCESS],
  ["Group", GROUP_ACCESS],
  ["Membership", MEMBERSHIP_ACCESS],
  ["Raft", RAFT_ACCESS],
];

/** Returns a table of all calls of the cluster port, with the identities that each refuses. */
async function accessTable(): Promise<string> {
  const group = new Group(await TestCa.create());
  const callers: [string, Identity | null][] = [["no certificate", null]];
  callers.push(["workers", await group.join("f".repeat(25), "worker")]);
  callers.push(["managers", await group.join("g".repeat(25), "manager")]);
  const demoted = await group.join("h".repeat(25), "manager");
  group.setRole(demoted.nodeId, "worker");
  callers.push(["demoted managers", demoted]);
  const removed = await group.join("i".repeat(25), "manager");
  group.remove(removed.nodeId);
  callers.push(["removed managers", removed]);
  const refused = (access: Access, rights: NodeRights): string => {
    const names = callers.filter(([, peer]) => {
      const gone = peer !== null && rights.isRemoved(peer.nodeId);
      const lost = peer?.role === "manager" && isDemoted(rights, peer);
      return (
        refusalOf(access, { peer, removed: gone, demoted: lost, expired: false, isLast: true }) !==
        null
      );
    });
    return names.map(([name]) => name).join(", ") || "nobody";
  };
  const rows = SERVICES.flatMap(([service, methods]) =>
    Object.entries(methods).map(
      ([method, access]) =>
        `| \`${service}.${method}\` | ${refused(access, group.leader)} | ${refused(access, group.follower)} |`,
    ),
  );
  const head = ["| call | refused by the leader | refused by a follower |", "|---|---|---|"];
  return [...head, ...rows].join("\n");
}

t.test("docs/design/errors.md lists the permitted callers", async t => {
  const table = await accessTable();
  const page = readFileSync(new URL("../../../docs/design/errors.md", import.meta.url), "utf8");
  const written = page.split("\n").filter(line => /^\| (call|`[A-Z]\w+\.\w+`) \|/.test(line));
  t.strictSame(
    written,
    table.split("\n").filter(line => line !== "|---|---|---|"),
    `write:\n${table}`,
  );
});
