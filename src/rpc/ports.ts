import type { NodeName } from "../pki/core/names.ts";

/** The identity of the other side of a connection, only from its verified certificate. */
export type PeerIdentity = NodeName;

/**
 * Who may call a method. A method without a rule is refused to everybody. `known node` and `known
 * manager` also admit a node whose latest certificate has expired or is not valid yet, so that it can
 * still renew the certificate or elect a leader.
 */
export type Access = "anyone" | "known node" | "node" | "known manager" | "manager";

/** The certificate and key that a TLS peer presents, and the roots that it trusts. */
export interface Credentials {
  /** Certificate chain, leaf first. */
  readonly certPem: string;
  readonly keyPem: string;
  /** The trusted roots. */
  readonly caPem: string;
}

export interface CredentialsSource {
  current(): Credentials;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (credentials: Credentials) => void): () => void;
}

/** This node's name and current credentials. After a renewal, new connections use the new credentials. */
export interface Identity extends PeerIdentity, Credentials {}

export interface IdentitySource {
  current(): Identity;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (identity: Identity) => void): () => void;
}
