import { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";
import type { Availability } from "../model/state/rows.ts";
import { checkBundle, isIssuedBy, rootDigestHex, splitCertificates } from "../pki/certificate.ts";
import { parseJoinToken, sameSecret } from "../pki/core/join-token.ts";
import { nodeNameOf } from "../pki/core/names.ts";
import { makeCsr } from "../pki/csr.ts";
import { type KeyPair, newKeyPair } from "../pki/keys.ts";
import type { RpcClients } from "../rpc/clients.ts";
import { CAService, type IssueCertificateResponse } from "../rpc/gen/swarmd/v1/ca.ts";
import { callLeader } from "../rpc/leader-call.ts";
import { type ChannelTls, CLIENT_LIMITS, PeerChannel } from "../rpc/peer-channel.ts";
import type { Identity } from "../rpc/ports.ts";
import type { CaServer } from "./ca-service.ts";
import type { RenewerDeps } from "./renewer.ts";

/** Docker's limit for a join (daemon/cluster, swarmConnectTimeout). */
const JOIN_TIMEOUT_MS = 20_000;
const RENEW_TIMEOUT_MS = 20_000;

export interface JoinOptions {
  /** host:port of any manager. */
  readonly addr: string;
  readonly token: string;
  readonly availability?: Availability;
  /**
   * host:port at which other managers will reach this node. It is necessary for a manager's token.
   */
  readonly advertiseAddr?: string;
  /** This node's address for tunnels. A caller that gives it must pass the trial, if it gets one. */
  readonly dataPathAddr?: string;
  readonly hostname?: string;
  /**
   * The caller's own checks, which run while the root is fetched. A request for a certificate adds the node
   * to the cluster, so it is sent only after this promise has resolved.
   */
  readonly allowed?: Promise<void>;
  readonly signal: AbortSignal;
}

export interface Joined {
  readonly identity: Identity;
  /** Whether the node is paused until its encrypted tunnels have been tested. */
  readonly isOnTrial: boolean;
}

export interface JoinDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
}

/**
 * Gets an identity for this host, without storing it:
 * 1. It fetches the cluster's root certificate, over a connection that cannot be verified yet.
 * 2. It checks the root against the digest in the join token.
 * 3. It sends the token, a secret, to the leader over a connection that this root verifies. That may be the
 *   first connection (see `FirstPeer`).
 *
 * Throws invalid_argument for a wrong or changed token, failed_precondition if the root does not match the
 * token, and `unavailable` if there is no manager at the address or no leader answers in time.
 */
export async function joinRequest(options: JoinOptions, deps: JoinDeps): Promise<Joined> {
  const { rootDigestHex: expected } = parseJoinToken(options.token);
  const peer = new FirstPeer(deps);
  const tls: ChannelTls = { caPem: null, own: null, verifyPeer: cert => peer.check(cert) };
  return withChannel(options.addr, tls, deps, async channel => {
    const [caPem, { pair, csrPem }] = await Promise.all([
      fetchRoot(channel, expected, options),
      newSigningRequest(),
      options.allowed,
    ]);
    const verified = (): PeerChannel | null => (peer.isVerifiedBy(caPem) ? channel : null);
    const answer = await requestCertificate(options, { caPem, csrPem, verified }, deps);
    const identity = checkAnswer(answer, caPem, pair);
    deps.logger.info("joined a swarm", { nodeId: identity.nodeId, role: identity.role });
    return { identity, isOnTrial: answer.isOnTrial === true };
  });
}

async function newSigningRequest(): Promise<{ readonly pair: KeyPair; readonly csrPem: string }> {
  const pair = await newKeyPair();
  return { pair, csrPem: makeCsr(pair.privateKey) };
}

/**
 * Verifies the manager on the connection that fetched the cluster's root, once that root is known. This
 * saves a second handshake. It accepts only a certificate that the root has signed directly. During a root
 * rotation there is an intermediate certificate, and the join then opens a new connection, on which TLS
 * verifies the whole chain.
 */
class FirstPeer {
  /** The server's certificate from each time that the channel has connected. */
  readonly #certificates: PeerCertificate[] = [];
  readonly #clock: Clock;
  #root: X509Certificate | null = null;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** Checks the server of a new connection. Accepts any server until the root is known. */
  check(cert: PeerCertificate): Error | undefined {
    this.#certificates.push(cert);
    if (this.#root === null || this.#isVerified(this.#root)) return undefined;
    return new SwarmError("unavailable", "another host answers at that address now");
  }

  /** Sets the root, and returns whether it verifies all servers so far. Later connections are checked too. */
  isVerifiedBy(caPem: string): boolean {
    this.#root = new X509Certificate(caPem);
    return this.#isVerified(this.#root);
  }

  #isVerified(root: X509Certificate): boolean {
    const nowMs = this.#clock.nowMs();
    return this.#certificates.every(cert => {
      const isIssued = isIssuedBy(new X509Certificate(cert.raw), root, nowMs);
      return isIssued && notAManager(cert) === undefined;
    });
  }
}

/** Fetches the manager's roots and returns the one that matches the token. Throws if none does. */
async function fetchRoot(
  channel: PeerChannel,
  expected: string,
  options: JoinOptions,
): Promise<string> {
  const { caPem } = await channel.unary(CAService.getRootCa, {}, { signal: options.signal });
  const pinned = splitCertificates(caPem, `the root of ${options.addr}`)
    .map(cert => cert.toString())
    .find(pem => sameSecret(rootDigestHex(pem), expected));
  if (pinned !== undefined) return pinned;
  throw new SwarmError(
    "failed_precondition",
    `remote CA does not match fingerprint. Expected: ${expected}`,
    { addr: options.addr },
  );
}

function requestCertificate(
  options: JoinOptions,
  parts: {
    readonly caPem: string;
    readonly csrPem: string;
    /**
     * Returns the open channel to `options.addr`; null if the root does not verify it. It is asked for
     * each attempt, because a different manager may answer after a reconnect.
     */
    readonly verified: () => PeerChannel | null;
  },
  deps: JoinDeps,
): Promise<IssueCertificateResponse> {
  const { signal, token } = options;
  const request = {
    token: token.trim(),
    csrPem: parts.csrPem,
    availability: options.availability ?? "",
    advertiseAddr: options.advertiseAddr ?? "",
    hostname: options.hostname ?? "",
    clockMs: deps.clock.nowMs(),
    dataPathAddr: options.dataPathAddr,
  };
  const { caPem, verified } = parts;
  const tls = { caPem, own: null, verifyPeer: notAManager };
  const issue = (channel: PeerChannel): Promise<IssueCertificateResponse> =>
    channel.unary(CAService.issueCertificate, request, { signal });
  return callLeader(
    addr => {
      const open = addr === options.addr ? verified() : null;
      return open === null ? withChannel(addr, tls, deps, issue) : issue(open);
    },
    { addrs: [options.addr], signal, timeoutMs: JOIN_TIMEOUT_MS, idempotent: true },
    deps,
  );
}

async function withChannel<T>(
  addr: string,
  tls: ChannelTls,
  deps: JoinDeps,
  use: (channel: PeerChannel) => Promise<T>,
): Promise<T> {
  using channel = new PeerChannel({ addr, tls, limits: CLIENT_LIMITS }, deps);
  return await use(channel);
}

function notAManager(cert: PeerCertificate): Error | undefined {
  if (nodeNameOf(cert.subject)?.role === "manager") return undefined;
  // This is not "unavailable", because another attempt would have the same result.
  return new SwarmError("failed_precondition", "the node at that address is not a manager");
}

function checkAnswer(
  answer: IssueCertificateResponse,
  pinnedCaPem: string,
  pair: KeyPair,
): Identity {
  const { certPem } = answer;
  const what = { cert: "the certificate received", key: "the new key", ca: "the cluster's root" };
  const trusted = checkRoots(answer.caPem, pinnedCaPem);
  const { name } = checkBundle({ certPem, caPem: trusted }, pair.privateKey, what);
  return { ...name, certPem, keyPem: pair.keyPem, caPem: trusted };
}

/** Returns the roots of the answer. Throws unless they include the root that the token pins. */
function checkRoots(caPem: string, pinnedCaPem: string): string {
  const pinned = rootDigestHex(pinnedCaPem);
  const roots = splitCertificates(caPem, "the cluster's roots").map(cert => cert.toString());
  if (roots.some(root => rootDigestHex(root) === pinned)) return caPem;
  throw new SwarmError("failed_precondition", "the manager answered with roots of its own");
}

/** Makes the `renew` function of a `Renewer`. It calls the leader, found via the managers at `through`. */
export function renewThroughManagers(deps: {
  readonly clients: RpcClients;
  readonly managerAddrs: () => readonly string[];
  /**
   * This node's own CA if `addr` is its own address, else null. It is called directly, because an
   * expired certificate cannot open a connection, and a leader has nobody else to ask.
   */
  readonly ownCa: (addr: string) => Pick<CaServer, "renew"> | null;
  readonly nodeId: () => string;
  readonly clock: Clock;
  readonly rng: Rng;
}): RenewerDeps["renew"] {
  const { clients, ownCa, nodeId } = deps;
  return (csrPem, signal, through = deps.managerAddrs()) =>
    callLeader(
      addr =>
        ownCa(addr)?.renew(nodeId(), csrPem, signal) ??
        clients.unary(CAService.renewCertificate, addr, { csrPem }, { signal }),
      { addrs: through, signal, timeoutMs: RENEW_TIMEOUT_MS, idempotent: true },
      deps,
    );
}
