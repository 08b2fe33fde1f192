import type { Availability, NodeRole } from "../model/state/rows.ts";
import type { SigningRoot } from "../pki/ca.ts";

/** A node that the CA has decided to admit. */
export interface NewNode extends RecordedCertificate {
  readonly nodeId: string;
  /** The role comes from the token. */
  readonly role: NodeRole;
  readonly availability: Availability;
  /** host:port that the node wants to be reached at; may be empty. */
  readonly advertiseAddr: string;
  /** The node's address for tunnels. A node that sends none joins without a trial. */
  readonly dataPathAddr?: string | undefined;
  /** The IP address from which the request came. */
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
  /** The number of completed root rotations. */
  rootGeneration(): number;
  /** The root that signs. Its key is empty if only external CAs have it. */
  signingRoot(): SigningRoot;
  /** URLs of the external CAs that sign for this root. If there are none, the leader signs itself. */
  externalCas(): readonly string[];
  /**
   * Intermediate certificates (PEM) from the signing root to a root that every node trusts; usually
   * empty.
   */
  intermediates(): string;
  joinTokens(): { readonly worker: string; readonly manager: string };
  certExpiryMs(): number;
  /** The role of a node; null if it has never joined or was removed. */
  nodeRole(nodeId: string): NodeRole | null;
  /** Throws not_leader unless this manager leads, with the leader's address in `details.leader`. */
  assertLeader(): void;
  /**
   * Commits the row of a new node. Resolves after the commit, and rejects like `RaftNode.propose`. It
   * is called only for ids that `nodeRole` does not know, and must reject with already_exists if the id
   * has been added since.
   */
  registerNode(node: NewNode, signal: AbortSignal): Promise<void>;
  /** Whether a registered node must still pass the test of its encrypted tunnels. */
  isOnTrial(nodeId: string): boolean;
  /** Commits the certificate and role that the node has now. */
  recordCertificate(nodeId: string, cert: RecordedCertificate, signal: AbortSignal): Promise<void>;
}
