import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { SwarmError } from "../../base/errors.ts";
import type { Person } from "../../model/access/person.ts";
import { keyDigest } from "../../pki/keys.ts";
import { managerOf } from "../node-state.ts";
import type { LocalNode } from "../ports.ts";

/** Who sends a request. */
export interface Caller {
  /**
   * The remote user, who has a client certificate. Null for a user of the unix socket, who may do
   * everything.
   */
  readonly person: Person | null;
  /**
   * The digest of the remote user's public key, which is the id of their `AccessEntry`. Null for a user
   * of the unix socket.
   */
  readonly key: string | null;
}

const SOCKET_USER: Caller = { person: null, key: null };

/**
 * The digest of the public key in the client's certificate. Throws unauthenticated without a certificate.
 */
export function peerKey(socket: TLSSocket): string {
  const certificate = socket.getPeerX509Certificate();
  if (certificate !== undefined) return keyDigest(certificate.publicKey);
  throw new SwarmError("unauthenticated", "this connection has no certificate");
}

/** Identifies the sender. Looks up the key for each request, because it can be revoked at any time. */
export async function callerOf(
  socket: Socket,
  node: Pick<LocalNode, "lifecycle" | "manager">,
  signal: AbortSignal,
): Promise<Caller> {
  if (!(socket instanceof TLSSocket)) return SOCKET_USER;
  const key = peerKey(socket);
  const control = managerOf(node).control.as(key);
  return { person: await control.call("access.self", {}, signal), key };
}
