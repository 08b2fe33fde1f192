import { X509Certificate } from "node:crypto";
import type { IdSource } from "../../base/ids.ts";
import { type Cluster, heldCertificate, type Node } from "../../model/state/rows.ts";
import { issuerPemOf, newJoinToken, type SigningRoot } from "../../pki/ca.ts";
import { type Duty, type DutyDeps, onChanges } from "../../state/on-changes.ts";

/** Maximum number of certificates whose signature check is cached. */
const MAX_KNOWN = 20_000;

/**
 * Finds the nodes that must renew their certificate. A certificate is outdated if:
 * - it was not signed by the root that issues certificates now;
 * - it has a wrong issuer name, as older releases wrote for a root supplied by the user;
 * - it predates the end of the last rotation, so that its node may still trust a removed root.
 */
export class CertificateAudit {
  #issuerPem = "";
  #issuer: X509Certificate | null = null;
  /** By certificate: whether the issuing root has signed it. */
  readonly #known = new Map<string, boolean>();

  needsRenewal(node: Node, cluster: Cluster): boolean {
    if (node.certificatePem === "") return true;
    const { nextRoot, rootCa, rootGeneration = 0 } = cluster;
    // The last certificate issued to the node, and the one that the node reports to have on disk.
    const pems = [node.certificatePem, heldCertificate(node)];
    if (pems.some(pem => !this.#isSignedBy(pem, nextRoot ?? rootCa))) return true;
    // The generation counts completed rotations. `nextRoot` is set while one is in progress.
    const predatesLastRotation = (node.rootGeneration ?? 0) < rootGeneration;
    return !nextRoot && predatesLastRotation;
  }

  #isSignedBy(pem: string, root: SigningRoot): boolean {
    const issuerPem = issuerPemOf(root);
    if (issuerPem !== this.#issuerPem) {
      this.#issuerPem = issuerPem;
      this.#issuer = parse(issuerPem);
      this.#known.clear();
    } else if (this.#known.size >= MAX_KNOWN) this.#known.clear();
    return this.#known.getOrInsertComputed(pem, () => isIssuedBy(parse(pem), this.#issuer));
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
    // An unparsable certificate counts as not issued by the root.
    return null;
  }
}

export interface RootRotationDeps extends DutyDeps {
  readonly ids: IdSource;
}

/**
 * Completes a rotation of the root CA once all nodes have stored a certificate from the next root. Runs
 * on the leader, whose dispatcher asks the nodes to renew. Afterwards only the next root is trusted,
 * join tokens refer to it, and nodes renew once more to drop the old root.
 */
export class RootRotation {
  readonly #deps: RootRotationDeps;
  readonly #audit: CertificateAudit;

  constructor(deps: RootRotationDeps, audit: CertificateAudit) {
    this.#deps = deps;
    this.#audit = audit;
  }

  run(signal: AbortSignal): Promise<void> {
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
