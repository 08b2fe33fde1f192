/**
 * Limits of the daemon's connections between members, for `RpcClients`. They have no HTTP/2 pings,
 * which would cost a manager at rest as much as its heartbeats: `PeerSender` notices a silent peer.
 */
export const RAFT_CLIENT_LIMITS = {
  keepaliveMs: 0,
  connectTimeoutMs: 1_000,
  handshakeTimeoutMs: 1_000,
} as const;
