import { createHash, type KeyObject } from "node:crypto";
import type { Clock } from "../base/clock.ts";
import { assert, SwarmError } from "../base/errors.ts";
import { ID_LENGTH } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";
import type { Availability, NodeRole } from "../model/state/rows.ts";
import { signNodeCertificate } from "../pki/ca.ts";
import { roleOfToken } from "../pki/core/join-token.ts";
import { publicKeyOfCsr } from "../pki/csr.ts";
import { spkiDer } from "../pki/keys.ts";
import { formatHostPort, parseHostPort } from "../rpc/address.ts";
import type { CallContext } from "../rpc/call.ts";
import type {
  CAService,
  IssueCertificateRequest,
  IssueCertificateResponse,
  RenewCertificateResponse,
} from "../rpc/gen/swarmd/v1/ca.ts";
import type { Handlers } from "../rpc/handlers.ts";
import type { Access } from "../rpc/ports.ts";
import { type BucketOptions, RateLimiter } from "./core/rate-limit.ts";
import type { ExternalSigner } from "./external-ca.ts";
import type { CaBackend, NewNode } from "./ports.ts";

/** Who may call each method. */
export const CA_ACCESS: Readonly<Record<string, Access>> = {
  getRootCa: "anyone",
  issueCertificate: "anyone",
  renewCertificate: "known node",
};

/** Rate limits for callers without a certificate, per address and in total. */
const CA_LIMITS = {
  perIp: { burst: 60, perSecond: 10 },
  global: { burst: 400, perSecond: 100 },
  maxTrackedIps: 4_096,
  /** Limit of new certificates that wait for their commit. Each is a write to Raft. */
  maxPendingIssues: 64,
  maxHostnameChars: 253,
} as const;

export interface CaServiceOptions {
  readonly perIp?: BucketOptions;
  readonly global?: BucketOptions;
}

export interface CaServiceDeps {
  readonly backend: CaBackend;
  /** Signs if the cluster has external CAs for its root. */
  readonly external: ExternalSigner;
  /**
   * The current time on the slowest clock of the cluster. Certificates are backdated by its lag, so that a
   * node whose clock is behind does not find them "not valid yet".
   */
  readonly slowestClockMs: () => number;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
}

/** Docker's text (SwarmKit ca/server.go). */
const NO_VALID_TOKEN = "A valid join token is necessary to join this cluster";

const AVAILABILITIES: readonly Availability[] = ["active", "pause", "drain"];

/** The handlers of the CA service, for `RpcServer.addService(CAService, …, CA_ACCESS)`. */
export function caHandlers(service: CaServer): Handlers<typeof CAService> {
  return {
    getRootCa: async (_request, context) => service.roots(context),
    issueCertificate: (request, context) => service.issue(request, context),
    renewCertificate: ({ csrPem }, { peer, signal }) => {
      assert(peer !== null, "only nodes renew");
      return service.renew(peer.nodeId, csrPem, signal);
    },
  };
}

/** The cluster's CA on one manager. Only the leader signs certificates. */
export class CaServer {
  readonly #deps: CaServiceDeps;
  readonly #limiter: RateLimiter;
  #pendingIssues = 0;

  constructor(options: CaServiceOptions, deps: CaServiceDeps) {
    this.#deps = deps;
    this.#limiter = new RateLimiter({
      perKey: options.perIp ?? CA_LIMITS.perIp,
      global: options.global ?? CA_LIMITS.global,
      maxKeys: CA_LIMITS.maxTrackedIps,
    });
  }

  roots(context: CallContext): { readonly caPem: string } {
    this.#checkRate(context);
    return { caPem: this.#deps.backend.trustedRoots() };
  }

  #checkRate(context: CallContext): void {
    if (this.#limiter.take(context.remoteIp, this.#deps.clock.monoMs())) return;
    throw new SwarmError(
      "resource_exhausted",
      "too many join requests at the moment: try again in a few seconds",
    );
  }

  /**
   * Issues a certificate to a joining node. To limit what a stranger can cost or learn, the checks run
   * in this order: rate, token, leadership, and only then the request itself.
   */
  async issue(
    request: IssueCertificateRequest,
    context: CallContext,
  ): Promise<IssueCertificateResponse> {
    const { backend, logger } = this.#deps;
    this.#checkRate(context);
    const role = roleOfToken(request.token, backend.joinTokens());
    if (role === null) {
      logger.warn("join refused: no valid token", { remote: context.remoteIp });
      throw new SwarmError("invalid_argument", NO_VALID_TOKEN);
    }
    backend.assertLeader();
    if (this.#pendingIssues >= CA_LIMITS.maxPendingIssues) {
      throw new SwarmError("resource_exhausted", "too many nodes are joining: try again");
    }
    this.#pendingIssues += 1;
    try {
      return await this.#admit(request, role, context);
    } finally {
      this.#pendingIssues -= 1;
    }
  }

  async #admit(
    request: IssueCertificateRequest,
    role: NodeRole,
    context: CallContext,
  ): Promise<IssueCertificateResponse> {
    const { backend, logger } = this.#deps;
    const choices = checkNodeChoices(request, role);
    const publicKey = publicKeyOfCsr(request.csrPem);
    const nodeId = nodeIdOfKey(publicKey);
    // `rootGeneration` counts the rotations of the root. It is read before signing, which may outlast one.
    const csr = { csrPem: request.csrPem, publicKey, clockMs: request.clockMs };
    const rootGeneration = backend.rootGeneration();
    const certPem = await this.#sign(csr, nodeId, role, context.signal);
    const knownRole = backend.nodeRole(nodeId);
    if (knownRole !== null && knownRole !== role) {
      throw new SwarmError("failed_precondition", `this key is already that of a ${knownRole}`);
    }
    // A node that repeats its join after a lost answer is registered already.
    if (knownRole === null) {
      const { remoteIp } = context;
      const cert = { certificatePem: certPem, rootGeneration };
      const { dataPathAddr } = request;
      const node = { nodeId, role, ...choices, dataPathAddr, remoteIp, ...cert };
      await backend.registerNode(node, context.signal);
      logger.info("admitted a node", { nodeId, role, remote: remoteIp });
    }
    const { clusterId } = backend;
    const isOnTrial = backend.isOnTrial(nodeId);
    return { nodeId, clusterId, role, certPem, caPem: backend.trustedRoots(), isOnTrial };
  }

  /** Renews a node's certificate. The caller must have authenticated the node. */
  async renew(
    nodeId: string,
    csrPem: string,
    signal: AbortSignal,
  ): Promise<RenewCertificateResponse> {
    const { backend, logger } = this.#deps;
    backend.assertLeader();
    const role = backend.nodeRole(nodeId);
    if (role === null) {
      throw new SwarmError("permission_denied", `node ${nodeId} is not part of this swarm`);
    }
    const csr = { csrPem, publicKey: publicKeyOfCsr(csrPem) };
    const rootGeneration = backend.rootGeneration();
    const certPem = await this.#sign(csr, nodeId, role, signal);
    await backend.recordCertificate(
      nodeId,
      { role, certificatePem: certPem, rootGeneration },
      signal,
    );
    logger.info("renewed a node's certificate", { nodeId, role });
    return { certPem, caPem: backend.trustedRoots() };
  }

  /**
   * Signs a certificate, and appends the intermediate certificates that a rotation of the root needs. If
   * the cluster has external CAs, only they sign, even if it has the root's key too. With neither,
   * `signNode` throws.
   */
  async #sign(
    csr: {
      readonly csrPem: string;
      readonly publicKey: KeyObject;
      /** The time on a joining node's clock. */
      readonly clockMs?: number | undefined;
    },
    nodeId: string,
    role: NodeRole,
    signal: AbortSignal,
  ): Promise<string> {
    const { backend, external, clock, rng } = this.#deps;
    const name = { nodeId, role, clusterId: backend.clusterId };
    const root = backend.signingRoot();
    const urls = backend.externalCas();
    const intermediates = backend.intermediates();
    const hasRootKey = root.keyPem !== "";
    if (urls.length > 0 || !hasRootKey) {
      const authorities = { urls, caPem: backend.trustedRoots() };
      const request = { ...csr, name };
      const certPem = await external.signNode(request, root.certPem, authorities, signal);
      return `${certPem.trim()}\n${intermediates}`;
    }
    const { publicKey, clockMs = Number.POSITIVE_INFINITY } = csr;
    const slowestClockMs = Math.min(this.#deps.slowestClockMs(), clockMs);
    const request = {
      publicKey,
      name,
      expiryMs: backend.certExpiryMs(),
      nowMs: clock.nowMs(),
      slowestClockMs,
    };
    return signNodeCertificate(request, root, rng) + intermediates;
  }
}

/**
 * The id of a new node is a hash of its first key: 128 bits in base 36. So a join that is repeated
 * after a lost answer creates one node, and nobody can request the id of another node.
 */
function nodeIdOfKey(publicKey: KeyObject): string {
  const hex = createHash("sha256").update(spkiDer(publicKey)).digest("hex").slice(0, 32);
  return BigInt(`0x${hex}`).toString(36).padStart(ID_LENGTH, "0");
}

type NodeChoices = Pick<NewNode, "availability" | "advertiseAddr" | "hostname">;

/** Checks the values that the node chooses itself. Throws invalid_argument. */
function checkNodeChoices(request: IssueCertificateRequest, role: NodeRole): NodeChoices {
  const wanted = request.availability === "" ? "active" : request.availability;
  const availability = AVAILABILITIES.find(candidate => candidate === wanted);
  if (availability === undefined) {
    throw new SwarmError("invalid_argument", `unknown availability "${wanted.slice(0, 32)}"`);
  }
  if (request.hostname.length > CA_LIMITS.maxHostnameChars) {
    throw new SwarmError("invalid_argument", "the hostname is too long");
  }
  const { advertiseAddr, hostname } = request;
  if (advertiseAddr === "") {
    if (role === "worker") return { availability, advertiseAddr, hostname };
    throw new SwarmError("invalid_argument", "a manager needs an advertised address");
  }
  return { availability, advertiseAddr: formatHostPort(parseHostPort(advertiseAddr)), hostname };
}
