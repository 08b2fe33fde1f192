import { createPublicKey } from "node:crypto";
import { MS_PER_DAY } from "../../src/base/units.ts";
import type { NodeRole } from "../../src/model/state/rows.ts";
import { createRootCa, newJoinToken, type RootCa, signNodeCertificate } from "../../src/pki/ca.ts";
import { newKeyPair } from "../../src/pki/keys.ts";
import type { Identity, IdentitySource } from "../../src/rpc/ports.ts";
import { KernelRng, newIdSource } from "../../src/system/kernel-rng.ts";
import { realClock } from "../../src/system/real.ts";

export const testRng = new KernelRng();
export const testIds = newIdSource();

/** A root certificate with a cluster id. It issues identities for nodes. */
export class TestCa {
  readonly root: RootCa;
  readonly clusterId = testIds.newId();
  readonly tokens: { readonly worker: string; readonly manager: string };

  private constructor(root: RootCa) {
    this.root = root;
    this.tokens = {
      worker: newJoinToken(root.certPem, testIds),
      manager: newJoinToken(root.certPem, testIds),
    };
  }

  static async create(): Promise<TestCa> {
    return TestCa.of(await createRootCa({ nowMs: realClock.nowMs(), rng: testRng }));
  }

  /** Makes a cluster with that root. */
  static of(root: RootCa): TestCa {
    return new TestCa(root);
  }

  /**
   * @param options - `issuedMs` is the date of issue. `clusterId` makes a certificate for another
   * cluster.
   */
  async identity(
    role: NodeRole,
    options: {
      readonly nodeId?: string;
      readonly issuedMs?: number;
      readonly expiryMs?: number;
      readonly clusterId?: string;
    } = {},
  ): Promise<Identity> {
    const pair = await newKeyPair();
    const name = {
      nodeId: options.nodeId ?? testIds.newId(),
      role,
      clusterId: options.clusterId ?? this.clusterId,
    };
    const nowMs = options.issuedMs ?? realClock.nowMs();
    const request = {
      publicKey: createPublicKey(pair.privateKey),
      name,
      expiryMs: options.expiryMs ?? 90 * MS_PER_DAY,
      nowMs,
      slowestClockMs: nowMs,
    };
    const certPem = signNodeCertificate(request, this.root, testRng);
    return { ...name, certPem, keyPem: pair.keyPem, caPem: this.root.certPem };
  }
}

/** An identity that a test can replace. */
export class TestIdentitySource implements IdentitySource {
  readonly #listeners = new Set<(identity: Identity) => void>();
  #identity: Identity;

  constructor(identity: Identity) {
    this.#identity = identity;
  }

  current(): Identity {
    return this.#identity;
  }

  replace(identity: Identity): void {
    this.#identity = identity;
    for (const listener of [...this.#listeners]) listener(identity);
  }

  onChange(listener: (identity: Identity) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
