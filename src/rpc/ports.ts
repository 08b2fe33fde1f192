import type { NodeName } from "../pki/core/names.ts";

/** The identity of the other side of a connection, only from its verified certificate. */
export type PeerIdentity = NodeName;

/**
 * The callers of a method. A method without an entry is refused to everybody. "known" includes nodes
 * whose last certificate is out of date.
 */
export type Access = "anyone" | "known node" | "node" | "known manager" | "manager";

/** What a server or a client of TLS shows, and whom it trusts. */
export interface Credentials {
  /** Certificate chain, leaf first. */
  readonly certPem: string;
  readonly keyPem: string;
  /** The trusted roots. */
  readonly caPem: string;
}

export interface CredentialsSource {
  current(): Credentials;
  /** Calls the listener after each change. Returns a function that ends this. */
  onChange(listener: (credentials: Credentials) => void): () => void;
}

/** This node's present credentials. After a renewal, new connections use the new ones. */
export interface Identity extends PeerIdentity, Credentials {}

export interface IdentitySource {
  current(): Identity;
  /** Calls the listener after each change. Returns a function that ends this. */
  onChange(listener: (identity: Identity) => void): () => void;
}
