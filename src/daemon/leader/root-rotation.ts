import { X509Certificate } from "node:crypto";
import { sleep } from "../../base/clock.ts";
import type { IdSource } from "../../base/ids.ts";
import { type Cluster, heldCertificate, type Node } from "../../model/state/rows.ts";
import { issuerPemOf, newJoinToken, type SigningRoot } from "../../pki/ca.ts";
import { type Duty, type DutyDeps, onChanges } from "../../state/on-changes.ts";

/** Number of certificates whose result is cached. */
const MAX_KNOWN = 20_000;

/**
 * Finds nodes that must renew their certificate: certificates of another root than the one that
 * issues now; certificates with a wrong issuer name, as older releases made them for users' own roots;
 * and older ones, whose node may still trust a removed root.
 */
export class CertificateAudit {
  #issuerPem = "";
  #issuer: X509Certificate | null = null;
  /** By certificate: whether the issuing root has signed it. */
  readonly #known = new Map<string, boolean>();

  needsRenewal(node: Node, cluster: Cluster): boolean {
    if (node.certificatePem === "") return true;
    const { nextRoot, rootCa, rootGeneration = 0 } = cluster;
    const pems = [node.certificatePem, heldCertificate(node)];
    if (pems.some(pem => !this.#isOf(pem, nextRoot ?? rootCa))) return true;
    return !nextRoot && (node.rootGeneration ?? 0) < rootGeneration;
  }

  #isOf(pem: string, root: SigningRoot): boolean {
    const issuerPem = issuerPemOf(root);
    if (issuerPem !== this.#issuerPem) {
      this.#issuerPem = issuerPem;
      this.#issuer = parse(issuerPem);
      this.#known.clear();
    } else if (this.#known.size >= MAX_KNOWN) this.#known.clear();
    const known = this.#known.get(pem);
    if (known !== undefined) return known;
    const is = isIssuedBy(parse(pem), this.#issuer);
    this.#known.set(pem, is);
    return is;
  }
}

function isIssuedBy(cert: X509Certificate | null, issuer: X509Certificate | null): boolean {
  if (cert === null || issuer === null) return false;
  return cert.checkIssued(issuer) && cert.verify(issuer.publicKey);
}

function parse(pem: string): X509Certificate | null {
  try {
    return new X509Certificate(pem);
  } catch {
    // An invalid certificate was signed by nobody.
    return null;
  }
}

/**
 * COMPAT(0.2): time for nodes to ask again if the last leader died before it answered. They notice a
 * host without power after 10 s at most.
 */
const ASK_AGAIN_MS = 15_000;

export interface RootRotationDeps extends DutyDeps {
  readonly ids: IdSource;
}

/**
 * Runs on the leader. It ends a rotation of the root when all nodes have stored a certificate of the
 * next root. The dispatcher asks the nodes to renew. After that only the next root is trusted, join
 * tokens refer to it, and nodes renew once more to drop the old root.
 */
export class RootRotation {
  readonly #deps: RootRotationDeps;
  readonly #audit: CertificateAudit;

  constructor(deps: RootRotationDeps, audit: CertificateAudit) {
    this.#deps = deps;
    this.#audit = audit;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    // A node without the answer knows only the old root, and would be locked out.
    if (cluster?.nextRoot) await sleep(clock, ASK_AGAIN_MS, signal);
    const duty: Duty = {
      tables: ["nodes", "cluster"],
      failure: "cannot complete the root rotation",
      step: () => this.#tryFinish(signal),
    };
    return onChanges(duty, this.#deps, signal);
  }

  async #tryFinish(signal: AbortSignal): Promise<null> {
    const { store, ids, logger } = this.#deps;
    const [cluster] = store.view.table("cluster").all();
    if (!cluster?.nextRoot) return null;
    for (const node of store.view.table("nodes").all()) {
      if (this.#audit.needsRenewal(node, cluster)) return null;
    }
    const { certPem, keyPem } = cluster.nextRoot;
    const fields = {
      rootCa: { certPem, keyPem },
      nextRoot: null,
      rootRotationInProgress: false,
      joinTokens: { worker: newJoinToken(certPem, ids), manager: newJoinToken(certPem, ids) },
      rootGeneration: (cluster.rootGeneration ?? 0) + 1,
    };
    const { id, version: ifVersion } = cluster;
    await store.submit([{ op: "patch", table: "cluster", id, fields, ifVersion }], signal);
    logger.info("the root certificate has been replaced");
    return null;
  }
}
