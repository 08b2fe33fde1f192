import type { Availability, NodeRole } from "../model/state/rows.ts";
import type { SigningRoot } from "../pki/ca.ts";

/** A new node, after the CA's decision. */
export interface NewNode extends RecordedCertificate {
  readonly nodeId: string;
  /** The role comes from the token. */
  readonly role: NodeRole;
  readonly availability: Availability;
  /** host:port that the node wants to be reached at; may be empty. */
  readonly advertiseAddr: string;
  /** The address of the request, without port. */
  readonly remoteIp: string;
  /** The node's name until its first session; may be empty. */
  readonly hostname: string;
}

/** A new certificate for a known node. */
export interface RecordedCertificate {
  readonly role: NodeRole;
  readonly certificatePem: string;
  /** The generation of the roots at the time of signing. */
  readonly rootGeneration: number;
}

/** The parts of the replicated state that the CA needs. The daemon implements it with the store. */
export interface CaBackend {
  /** Part of every certificate, as its organization (O). */
  readonly clusterId: string;
  /** The trusted roots in PEM. During a rotation there are two. Works on every manager. */
  trustedRoots(): string;
  /** How often a root was removed. */
  rootGeneration(): number;
  /** The root that signs. Its key is empty if only external CAs have it. */
  signingRoot(): SigningRoot;
  /** URLs of external CAs that sign for this root. Without any, the cluster signs. */
  externalCas(): readonly string[];
  /** Certificates (PEM) that connect the root with one that every node trusts; usually none. */
  intermediates(): string;
  joinTokens(): { readonly worker: string; readonly manager: string };
  certExpiryMs(): number;
  /** The role of a node; null if it has never joined or was removed. */
  nodeRole(nodeId: string): NodeRole | null;
  /** Throws not_leader on all other managers, with the leader's address in `details.leader`. */
  assertLeader(): void;
  /**
   * Commits the row of a new node. Resolves after the commit, and rejects like `RaftNode.propose`.
   * It is called only for ids that `nodeRole` does not know, and must refuse one that was added
   * since (already_exists).
   */
  registerNode(node: NewNode, signal: AbortSignal): Promise<void>;
  /** Commits the certificate and role that the node has now. */
  recordCertificate(nodeId: string, cert: RecordedCertificate, signal: AbortSignal): Promise<void>;
}
