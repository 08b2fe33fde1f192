import { externalCaUrls, normalizePem, type Root } from "../../../model/state/external-ca.ts";
import type { Cluster, SwarmSpec } from "../../../model/state/rows.ts";
import type { OperationContext } from "../../context.ts";
import { rpcError } from "../../core/errors.ts";

type RootFields = Partial<
  Pick<Cluster, "rootCa" | "nextRoot" | "rootRotationInProgress" | "rootGeneration">
>;

function refusal(text: string): Error {
  return rpcError("invalid_argument", text);
}

/**
 * The fields of the cluster that a new CAConfig changes (SwarmKit controlapi/ca_rotation.go). A rotation of
 * the root CA starts if ForceRotate has changed or another root is given, and replaces a running one. Giving
 * the current root aborts a rotation. An empty `keyPem` means that an external CA has the root's key, and
 * that CA must be reachable.
 */
export async function rootChange(
  ctx: OperationContext,
  cluster: Cluster,
  { CAConfig: config }: SwarmSpec,
): Promise<RootFields> {
  const given = {
    certPem: normalizePem(config.SigningCACert ?? ""),
    keyPem: config.SigningCAKey ?? "",
  };
  if (given.certPem === "" && given.keyPem !== "") {
    throw refusal("if a signing CA key is provided, the signing CA cert must also be provided");
  }
  const authorities = new Authorities(ctx, cluster, config);
  const bringsKey = isSameRoot(given, cluster.rootCa) && given.keyPem !== "";
  if (cluster.rootCa.keyPem === "" && !bringsKey) {
    await authorities.requireReachable(cluster.rootCa.certPem, "current");
  }
  if (given.certPem !== "") return changeToGivenRoot(ctx, cluster, given, authorities);
  const before = cluster.spec.CAConfig.ForceRotate ?? 0;
  if ((config.ForceRotate ?? before) !== before)
    return startRotation(ctx, cluster, null, authorities);
  const { nextRoot } = cluster;
  if (nextRoot?.keyPem === "") await authorities.requireReachable(nextRoot.certPem, "next");
  return {};
}

function isSameRoot(a: Root, b: Root): boolean {
  return normalizePem(a.certPem) === normalizePem(b.certPem);
}

async function changeToGivenRoot(
  ctx: OperationContext,
  cluster: Cluster,
  given: Root,
  authorities: Authorities,
): Promise<RootFields> {
  const { rootCa, nextRoot } = cluster;
  if (given.keyPem === "") await authorities.requireReachable(given.certPem, "desired");
  await ctx.tokens.checkRoot(given, authorities.urlsOf, ctx.signal);
  if (isSameRoot(given, rootCa)) {
    const fields = { rootCa: { certPem: rootCa.certPem, keyPem: given.keyPem } };
    return nextRoot ? { ...fields, ...rotationAborted(cluster) } : fields;
  }
  if (given.keyPem !== "" && given.keyPem === rootCa.keyPem) {
    throw refusal("Cannot update to a cert with an identical key");
  }
  // The given root is already the next one, so the rotation continues. Only the key's holder may change.
  if (nextRoot && isSameRoot(given, nextRoot)) {
    return { nextRoot: { ...nextRoot, keyPem: given.keyPem, isGiven: given.keyPem !== "" } };
  }
  return startRotation(ctx, cluster, given, authorities);
}

/** Nodes with certificates of the abandoned root must renew them. */
function rotationAborted({ rootGeneration = 0 }: Cluster): RootFields {
  return { nextRoot: null, rootRotationInProgress: false, rootGeneration: rootGeneration + 1 };
}

async function startRotation(
  ctx: OperationContext,
  cluster: Cluster,
  given: Root | null,
  authorities: Authorities,
): Promise<RootFields> {
  const { rootCa } = cluster;
  const isExternal = rootCa.keyPem === "";
  if (isExternal && given?.keyPem === "") {
    throw refusal("rotating from one external CA to a different external CA is not supported");
  }
  const nextRoot = await ctx.tokens.nextRoot(rootCa, given, authorities.urlsOf, ctx.signal);
  const isGiven = given !== null && given.keyPem !== "";
  return { nextRoot: isGiven ? { ...nextRoot, isGiven } : nextRoot, rootRotationInProgress: true };
}

/** The external CAs of the new spec. */
class Authorities {
  readonly #ctx: OperationContext;
  readonly #cluster: Cluster;
  readonly #config: SwarmSpec["CAConfig"];

  constructor(ctx: OperationContext, cluster: Cluster, config: SwarmSpec["CAConfig"]) {
    this.#ctx = ctx;
    this.#cluster = cluster;
    this.#config = config;
  }

  readonly urlsOf = (rootPem: string): readonly string[] =>
    externalCaUrls(this.#config.ExternalCAs, rootPem, this.#cluster.rootCa.certPem);

  /** Throws invalid_argument unless an external CA of this root answers. */
  async requireReachable(rootPem: string, which: "current" | "next" | "desired"): Promise<void> {
    const { tokens, signal } = this.#ctx;
    if (await tokens.reachesCa(this.urlsOf(rootPem), rootPem, signal)) return;
    throw refusal(
      "there must be at least one valid, reachable external CA corresponding to the " +
        `${which} CA certificate`,
    );
  }
}
