import { assert, SwarmError } from "../../base/errors.ts";
import { NS_PER_MS } from "../../base/units.ts";
import { checkJoin } from "../../control/core/networks/admission.ts";
import { signingUrls } from "../../model/state/external-ca.ts";
import { isOnTrial } from "../../model/state/mesh.ts";
import type { Cluster, NodeRole } from "../../model/state/rows.ts";
import type { SigningRoot } from "../../pki/ca.ts";
import type { RaftNode } from "../../raft/ports.ts";
import type { StateStore } from "../../state/ports.ts";
import type { CaBackend, NewNode, RecordedCertificate } from "../../tls/ports.ts";
import { leaderAddrOf } from "../group/group-service.ts";
import { effectiveRole, nodeRow, receivedCluster } from "./member-rows.ts";

export interface CaBackendDeps {
  readonly store: StateStore;
  readonly raft: RaftNode;
}

/** The CA's access to the cluster state: it reads roles, tokens and roots, and records new nodes. */
export class StateCaBackend implements CaBackend {
  readonly clusterId: string;
  readonly #deps: CaBackendDeps;

  constructor(options: { readonly clusterId: string }, deps: CaBackendDeps) {
    this.clusterId = options.clusterId;
    this.#deps = deps;
  }

  trustedRoots(): string {
    const { rootCa, nextRoot } = this.#cluster;
    return nextRoot ? `${rootCa.certPem}${nextRoot.certPem}` : rootCa.certPem;
  }

  signingRoot(): SigningRoot {
    const { rootCa, nextRoot } = this.#cluster;
    return nextRoot ?? rootCa;
  }

  rootGeneration(): number {
    return this.#cluster.rootGeneration ?? 0;
  }

  externalCas(): readonly string[] {
    return signingUrls(this.#cluster);
  }

  intermediates(): string {
    return this.#cluster.nextRoot?.crossSignedPem ?? "";
  }

  joinTokens(): { readonly worker: string; readonly manager: string } {
    return this.#cluster.joinTokens;
  }

  certExpiryMs(): number {
    return this.#cluster.spec.CAConfig.NodeCertExpiry / NS_PER_MS;
  }

  nodeRole(nodeId: string): NodeRole | null {
    return effectiveRole(this.#deps.store.view, nodeId);
  }

  assertLeader(): void {
    const { raft, store } = this.#deps;
    if (raft.status().role === "leader") return;
    const leader = leaderAddrOf(raft, store.view) ?? "";
    throw new SwarmError("not_leader", "this manager is not the leader", { leader });
  }

  async registerNode(node: NewNode, signal: AbortSignal): Promise<void> {
    assert(node.nodeId !== "", "a new node has an id");
    const { store } = this.#deps;
    const needsTrial = checkJoin(store.view, node.dataPathAddr ?? node.remoteIp);
    const row =
      needsTrial && node.dataPathAddr !== undefined
        ? { ...nodeRow({ ...node, availability: "pause" }), admitAs: node.availability }
        : nodeRow(node);
    await store.submit([{ op: "create", table: "nodes", row }], signal);
  }

  isOnTrial(nodeId: string): boolean {
    const node = this.#deps.store.view.table("nodes").get(nodeId);
    return node !== undefined && isOnTrial(node);
  }

  async recordCertificate(
    nodeId: string,
    { role, certificatePem, rootGeneration }: RecordedCertificate,
    signal: AbortSignal,
  ): Promise<void> {
    const fields = { certRole: role, certificatePem, rootGeneration };
    await this.#deps.store.submit([{ op: "patch", table: "nodes", id: nodeId, fields }], signal);
  }

  get #cluster(): Cluster {
    return receivedCluster(this.#deps.store.view);
  }
}
