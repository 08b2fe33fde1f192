import { createPublicKey, type KeyObject } from "node:crypto";
import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { type RootCa, signNodeCertificate } from "../pki/ca.ts";
import { MIN_CERT_EXPIRY_MS } from "../pki/core/csr-policy.ts";
import type { NodeName } from "../pki/core/names.ts";
import { makeCsr } from "../pki/csr.ts";
import { newKeyPair } from "../pki/keys.ts";
import { unusable } from "../pki/root-check.ts";
import type { Credentials } from "../rpc/ports.ts";
import { shakeHands } from "./handshake.ts";

/**
 * Tests a root certificate that a user has supplied, before the cluster switches to it. It issues
 * certificates for made-up nodes and lets them shake hands, because a root that TLS refuses would
 * disconnect all nodes.
 */

/** The node for which a CA must sign a certificate. */
export interface SignableNode {
  readonly csrPem: string;
  readonly publicKey: KeyObject;
  readonly name: NodeName;
}

export interface RootProbeDeps {
  /** Signs a node's certificate under `root`, with the root's key or by the external CA that has the key. */
  readonly sign: (node: SignableNode, root: RootCa) => Promise<string>;
  readonly ids: IdSource;
}

/** Signs with the root's own key. */
export function signProbeNode(
  { publicKey, name }: SignableNode,
  root: RootCa,
  { clock, rng }: { readonly clock: Clock; readonly rng: Rng },
): string {
  const request = { publicKey, name, expiryMs: MIN_CERT_EXPIRY_MS, nowMs: clock.nowMs() };
  return signNodeCertificate(request, root, rng);
}

/** Tests a root with a trial handshake between two of its nodes. Throws invalid_argument if that fails. */
export async function tryRoot(root: RootCa, deps: RootProbeDeps): Promise<void> {
  const node = await newNode(root, deps);
  await shakeHands(node, node).catch((error: unknown) => {
    throw unusable(`nodes with its certificates would reject each other: ${errorMessage(error)}`);
  });
}

/**
 * Tests a rotation with trial handshakes between a node that knows only `present` and a node with a
 * certificate of `next`. Throws invalid_argument if they fail, because the rotation would never end.
 */
export async function tryChange(
  present: RootCa,
  next: RootCa & { readonly crossSignedPem: string },
  deps: RootProbeDeps,
): Promise<void> {
  const notRenewed = await newNode(present, deps);
  const { certPem, keyPem } = await newNode(next, deps);
  const renewed = {
    certPem: `${certPem.trim()}\n${next.crossSignedPem}`,
    keyPem,
    caPem: `${present.certPem.trim()}\n${next.certPem}`,
  };
  try {
    await shakeHands(renewed, notRenewed);
    await shakeHands(notRenewed, renewed);
  } catch (error) {
    throw new SwarmError(
      "invalid_argument",
      "the root cannot be changed to the given CA: nodes of the current and the next root would " +
        `reject each other during the rotation: ${errorMessage(error)}. Rotate to a root that the ` +
        "cluster generates first (`swarm ca --rotate` alone)",
      { rpc: "InvalidArgument" },
    );
  }
}

async function newNode(root: RootCa, { sign, ids }: RootProbeDeps): Promise<Credentials> {
  const { privateKey, keyPem } = await newKeyPair();
  const name = { nodeId: ids.newId(), clusterId: ids.newId(), role: "manager" as const };
  const asked = { csrPem: makeCsr(privateKey), publicKey: createPublicKey(privateKey), name };
  return { certPem: await sign(asked, root), keyPem, caPem: root.certPem };
}
