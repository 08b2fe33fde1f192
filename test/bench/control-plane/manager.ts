import { dirname } from "node:path";
/**
 * A manager of `npm run bench -- control-plane` in a separate process. It runs the manager part of
 * the daemon (Raft on disk, state, planners, dispatcher, cluster port with TLS) with the daemon's
 * flags.
 */

import { setMaxListeners } from "node:events";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { errorMessage } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { foundingRows } from "../../../src/daemon/membership/founding.ts";
import { Manager } from "../../../src/daemon/node/manager.ts";
import { nodeRow } from "../../../src/daemon/node/member-rows.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { type NodeImages, nodeImages } from "../../../src/images/node-images.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import type { Change, Commit } from "../../../src/model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../../src/model/state/change.ts";
import type { RootCa } from "../../../src/pki/ca.ts";
import { RAFT_CLIENT_LIMITS } from "../../../src/raft/transport/client-limits.ts";
import { RpcClients } from "../../../src/rpc/clients.ts";
import type { Identity } from "../../../src/rpc/ports.ts";
import { KernelRng, newIdSource } from "../../../src/system/kernel-rng.ts";
import { newLogger } from "../../../src/system/logger.ts";
import { realClock } from "../../../src/system/real.ts";
import { NO_ENGINE } from "../../support/no-engine.ts";
import { TestIdentitySource } from "../../support/test-ca.ts";
import { obeyParent } from "../raft/orders.ts";
import type { Deployed, ManagerOrder, ManagerReport } from "./orders.ts";
import { isProbeOrder, Probe, type ProbeOrder } from "./probe.ts";

const TICK_MS = 100;
// As in the daemon, because each waiting call adds a listener. This applies to signals that are
// made later.
setMaxListeners(0);
const never = new AbortController().signal;

/** Autolock is off, so the log's key is not encrypted. */
class OpenIdentity extends TestIdentitySource {
  readonly unlockKey = null;

  /** Called once at the start. There is nothing to encrypt. */
  async protect(): Promise<void> {
    return;
  }
}

let manager: Manager | null = null;
let selfId: Identity | null = null;
let calledDown = 0;
let readyNodes = 0;
const ids = newIdSource();
const probe = new Probe();

/** This benchmark has no images, and no Engine. */
function noImages(socketPath: string): NodeImages {
  const deps = { clock: realClock, logger: silentLogger };
  const engine = new DockerEngine({ socketPath }, deps);
  const dial = (): Promise<never> => Promise.reject(new Error("there are no other managers"));
  return nodeImages(dirname(socketPath), {
    ...deps,
    engine,
    managers: () => [],
    dial,
    report: () => undefined,
    readDisk: async () => null,
  });
}

async function start(order: Extract<ManagerOrder, { do: "start" }>): Promise<void> {
  const { self, dir, identity, knownPeers } = order;
  const source = new OpenIdentity(identity);
  const logger = process.env["BENCH_LOG"] ? newLogger({ level: () => "info" }) : silentLogger;
  const deps = { identity: source, clock: realClock, logger };
  selfId = identity;
  const opened = await Manager.open(
    {
      dataDir: dir,
      runDir: dir,
      clusterId: identity.clusterId,
      self,
      listenAddr: self.addr,
      start: order.start,
      knownPeers,
      tickMs: TICK_MS,
    },
    {
      ...deps,
      engine: NO_ENGINE,
      images: noImages(join(dir, "no-engine.sock")),
      clients: new RpcClients({}, deps),
      raftClients: new RpcClients({ limits: RAFT_CLIENT_LIMITS }, deps),
      rng: new KernelRng(),
      ids,
    },
  );
  manager = opened;
  opened.store.onCommit(countNodes);
  await opened.listen();
  void opened.run(never).catch((error: unknown) => {
    console.error(`manager ${self.raftId}: ${errorMessage(error)}`);
    process.exit(1);
  });
}

function countNodes({ events }: Commit): void {
  for (const event of events) {
    if (event.table !== "nodes") continue;
    const was = event.before?.status.state === "ready";
    const is = event.after?.status.state === "ready";
    readyNodes += Number(is) - Number(was);
    calledDown += Number(was && event.after?.status.state === "down");
  }
}

async function submit({ store }: Manager, changes: readonly Change[]): Promise<void> {
  for (let at = 0; at < changes.length; at += MAX_CHANGES_PER_TRANSACTION) {
    await store.submit(changes.slice(at, at + MAX_CHANGES_PER_TRANSACTION), never);
  }
}

function admission({ nodeId, role, certPem }: Identity): Change {
  const row = nodeRow({
    nodeId,
    role,
    // The managers have no agent here.
    availability: role === "manager" ? "drain" : "active",
    advertiseAddr: "127.0.0.1",
    remoteIp: "127.0.0.1",
    hostname: nodeId,
    certificatePem: certPem,
    rootGeneration: 0,
  });
  return { op: "create", table: "nodes", row };
}

async function found(running: Manager, root: RootCa, managers: readonly Identity[]): Promise<void> {
  const [first, ...others] = managers;
  if (first === undefined || selfId === null) throw new Error("no manager");
  const request = {
    listenAddr: "",
    advertiseAddr: "127.0.0.1:1",
    dataPathAddr: "",
    dataPathPort: 4_789,
    defaultAddrPool: ["10.0.0.0/8"],
    subnetSize: 24,
    forceNewCluster: false,
    autoLockManagers: false,
    availability: "drain",
    spec: DEFAULT_SWARM_SPEC,
  } as const;
  const founder = {
    nodeId: first.nodeId,
    clusterId: first.clusterId,
    certificatePem: first.certPem,
    advertiseAddr: request.advertiseAddr,
    hostNetworks: [],
  };
  const rows = foundingRows(running.store.view, founder, request, root, {
    ids,
    clock: realClock,
  });
  await submit(running, [...rows, ...others.map(admission)]);
}

/** Calls `done` with each commit until it returns true. */
async function until(running: Manager, done: (commit: Commit) => boolean): Promise<void> {
  const reached = Promise.withResolvers<void>();
  const stop = running.store.onCommit(commit => {
    if (done(commit)) reached.resolve();
  });
  await reached.promise;
  stop();
}

async function deploy(running: Manager, services: number, replicas: number): Promise<Deployed> {
  const startMs = performance.now();
  const wanted = services * replicas;
  let [up, halfMs] = [0, 0];
  const all = until(running, ({ events }) => {
    for (const event of events) {
      if (event.table !== "tasks") continue;
      const was = event.before?.status.state === "running";
      const is = event.after?.status.state === "running";
      up += Number(is) - Number(was);
    }
    if (halfMs === 0 && up >= wanted / 2) halfMs = performance.now() - startMs;
    return up >= wanted;
  });
  const one = async (): Promise<void> => {
    const id = ids.newId();
    const spec = {
      Name: id,
      TaskTemplate: { ContainerSpec: { Image: "sim:1" } },
      Mode: { Replicated: { Replicas: replicas } },
    };
    const args = { id, spec, fallbackName: id, registryAuth: "" };
    await running.control.call("service.create", args, never);
  };
  await Promise.all(Array.from({ length: services }, one));
  const acceptedMs = performance.now() - startMs;
  await all;
  return { acceptedMs, halfMs, allMs: performance.now() - startMs };
}

async function clear(running: Manager): Promise<number> {
  const { view } = running.store;
  const startMs = performance.now();
  const gone = until(running, () => view.table("tasks").size === 0);
  for (const { id } of [...view.table("services").all()]) {
    await running.control.call("service.remove", { ref: id }, never);
  }
  await gone;
  return performance.now() - startMs;
}

function report({ raft, store: { view } }: Manager): ManagerReport {
  const { role, term, leaderId, conf, applied } = raft.status();
  return {
    leads: role === "leader",
    leaderId,
    term,
    voters: conf.voters,
    appliedIndex: applied,
    readyNodes,
    calledDown,
    tasks: view.table("tasks").size,
  };
}

obeyParent<ManagerOrder | ProbeOrder>(async order => {
  if (isProbeOrder(order)) return probe.obey(order);
  if (order.do === "start") return start(order);
  if (manager === null) throw new Error("start first");
  switch (order.do) {
    case "add":
      return manager.raft.addMember(order.peer, never);
    case "found":
      return found(manager, order.root, order.managers);
    case "admit":
      return submit(manager, order.workers.map(admission));
    case "deploy":
      return deploy(manager, order.services, order.replicas);
    case "clear":
      return clear(manager);
    case "report":
      return report(manager);
  }
});
