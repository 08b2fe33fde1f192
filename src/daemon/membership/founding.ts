import { createPublicKey } from "node:crypto";
import { hostname } from "node:os";
import type { InitRequest } from "../../api/ports.ts";
import type { Clock } from "../../base/clock.ts";
import { startDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Rng } from "../../base/rng.ts";
import { NS_PER_MS } from "../../base/units.ts";
import { choosePools, createIngress } from "../../control/core/networks/network-plan.ts";
import { ROW_STEPS } from "../../migrations/rows/steps.ts";
import type { Change } from "../../model/state/change.ts";
import { normalizePem } from "../../model/state/external-ca.ts";
import type { SwarmSpec } from "../../model/state/rows.ts";
import { OWN_VERSION } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import { createRootCa, newJoinToken, type RootCa, signNodeCertificate } from "../../pki/ca.ts";
import { newKeyPair } from "../../pki/keys.ts";
import { checkDesiredRoot } from "../../pki/root-check.ts";
import { untilState } from "../../state/on-changes.ts";
import type { StateStore } from "../../state/ports.ts";
import { newMeshKey } from "../../tls/mesh-key.ts";
import { signProbeNode, tryRoot } from "../../tls/root-probe.ts";
import { newUnlockKey } from "../../tls/unlock-key.ts";
import { hostPart } from "../node/addresses.ts";
import { nodeRow } from "../node/member-rows.ts";
import type { RunningNode } from "../node/running-node.ts";

/**
 * The steps of `init`, which "founds" a cluster: `newFounding` creates its keys, and `foundCluster`
 * writes its first rows once the new manager leads. That first manager is the founder.
 */

/**
 * For the takeover of a Docker swarm, which keeps running beside the cluster. Both use the same VXLAN port,
 * and the swarm counts its VXLAN ids (VNIs) from 4096, so the cluster's begin far above.
 */
const BESIDE_SWARM = { lastVni: 1_000_000 };

export interface FoundingDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly ids: IdSource;
}

/** The root certificate of a new cluster, and its first manager. */
export interface Founding {
  readonly request: InitRequest;
  readonly root: RootCa;
  /** PEM. The first manager signs its own certificate. Others get theirs with the join token. */
  readonly certificate: {
    readonly certPem: string;
    readonly keyPem: string;
    readonly caPem: string;
  };
}

/** Creates the keys of a new cluster, without writing anything. */
export async function newFounding(
  request: InitRequest,
  { clock, rng, ids }: FoundingDeps,
): Promise<Founding> {
  const nowMs = clock.nowMs();
  const root =
    (await givenRoot(request.spec, { clock, rng, ids })) ?? (await createRootCa({ nowMs, rng }));
  const { privateKey, keyPem } = await newKeyPair();
  const nodeId = ids.newId();
  // A cluster that takes over a Docker swarm keeps that swarm's id.
  const clusterId = request.fromSwarm ?? ids.newId();
  const name = { nodeId, clusterId, role: "manager" as const };
  const expiryMs = request.spec.CAConfig.NodeCertExpiry / NS_PER_MS;
  const publicKey = createPublicKey(privateKey);
  const certPem = signNodeCertificate({ publicKey, name, expiryMs, nowMs }, root, rng);
  return { request, root, certificate: { certPem, keyPem, caPem: root.certPem } };
}

/** Checks and returns the root CA that the user supplied; null if there is none. Throws invalid_argument. */
async function givenRoot(
  { CAConfig }: SwarmSpec,
  { clock, rng, ids }: FoundingDeps,
): Promise<RootCa | null> {
  const { SigningCACert: given = "", SigningCAKey: keyPem = "" } = CAConfig;
  const certPem = normalizePem(given);
  if (given === "" && keyPem === "") return null;
  if (given === "" || keyPem === "") {
    const text =
      "a new cluster needs the key of its root CA: set both SigningCACert and SigningCAKey, or " +
      "neither; `swarm ca --rotate --external-ca` switches to an external CA later";
    throw new SwarmError("invalid_argument", text);
  }
  const root = { certPem, keyPem };
  checkDesiredRoot(root, clock.nowMs());
  // A trial handshake shows now whether nodes with this root's certificates would accept each other.
  await tryRoot(root, { ids, sign: async (node, by) => signProbeNode(node, by, { clock, rng }) });
  return root;
}

/** The spec without the root's certificate and key, which are stored separately. */
function withoutRoot(spec: SwarmSpec): SwarmSpec {
  const { SigningCACert: _cert, SigningCAKey: _key, ...CAConfig } = spec.CAConfig;
  return { ...spec, CAConfig };
}

/**
 * Waits until this manager leads, writes the first rows of the cluster, and waits until its node is
 * ready.
 */
export async function foundCluster(
  { node, failed }: RunningNode,
  { request, root, certificate }: Founding,
  first: Pick<Founder, "nodeId" | "clusterId" | "hostNetworks">,
  signal: AbortSignal,
  deps: FoundingDeps,
): Promise<void> {
  const manager = await firstOf([node.whenOpen(signal), failed]);
  await manager.raft.readBarrier(signal);
  const { advertiseAddr } = node.state;
  const founder = { ...first, certificatePem: certificate.certPem, advertiseAddr };
  const changes = foundingRows(manager.store.view, founder, request, root, deps);
  await manager.store.submit(changes, signal);
  node.founded();
  await node.whenManager(signal);
  await founderReady(manager.store, founder.nodeId, deps.clock, signal);
}

/** The first manager, from its certificate and the request. */
export interface Founder {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly certificatePem: string;
  readonly advertiseAddr: string;
  /** The subnets that the host uses already. The cluster's networks avoid them. */
  readonly hostNetworks: readonly string[];
}

/** The first rows of a cluster: the cluster itself, its first node and the ingress network. */
export function foundingRows(
  view: StateView,
  founder: Founder,
  request: InitRequest,
  root: RootCa,
  { ids, clock }: { readonly ids: IdSource; readonly clock: Clock },
): readonly Change[] {
  const { nodeId, clusterId, certificatePem, advertiseAddr, hostNetworks } = founder;
  const asked = request.defaultAddrPool;
  const defaultAddrPool = asked.length > 0 ? asked : choosePools(hostNetworks);
  const node = nodeRow({
    nodeId,
    role: "manager",
    availability: request.availability,
    advertiseAddr,
    remoteIp: hostPart(advertiseAddr),
    hostname: hostname(),
    certificatePem,
    rootGeneration: 0,
  });
  const encryption = request.isUnencrypted ? { hasOptedOut: true as const } : { encryptsAll: true };
  const cluster: Change = {
    op: "create",
    table: "cluster",
    row: {
      id: clusterId,
      spec: withoutRoot(request.spec),
      clusterVersion: OWN_VERSION,
      lastMigration: ROW_STEPS.length,
      rootCa: root,
      joinTokens: {
        worker: newJoinToken(root.certPem, ids),
        manager: newJoinToken(root.certPem, ids),
      },
      defaultAddrPool,
      subnetSize: request.subnetSize,
      dataPathPort: request.dataPathPort,
      rootRotationInProgress: false,
      unlockKey: request.autoLockManagers ? newUnlockKey() : "",
      ...encryption,
      mesh: {
        generation: 1,
        psk: newMeshKey(),
        previousPsk: "",
        settled: true,
        startedAtMs: clock.nowMs(),
      },
    },
  };
  return [
    cluster,
    { op: "create", table: "nodes", row: node },
    ...createIngress(
      view,
      {
        ...request,
        ...encryption,
        defaultAddrPool,
        id: clusterId,
        hostNetworks,
        ...(request.fromSwarm && BESIDE_SWARM),
      },
      ids.newId(),
    ),
  ];
}

/** Longest wait for the first node. It takes this long only if its Engine does not answer. */
const READY_WAIT_MS = 5_000;

/**
 * Waits until the first node is ready, so that a service created right after `init` finds it.
 * Returns normally if that takes too long, because a missing Engine is not a reason to fail.
 */
async function founderReady(
  store: StateStore,
  nodeId: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const isReady = (): boolean => store.view.table("nodes").get(nodeId)?.status.state === "ready";
  using deadline = startDeadline(clock, "founder ready", READY_WAIT_MS, signal);
  try {
    await untilState(store, ["nodes"], isReady, deadline.signal);
  } catch (error) {
    if (!deadline.expired) throw error;
  }
}
