import { DEFAULT_SWARM_SPEC } from "../../../model/service/defaults.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Cluster, SwarmSpec } from "../../../model/state/rows.ts";
import { normalizeSwarmSpec, validateSwarmSpec } from "../../../model/validation/cluster.ts";
import { ADMINS, ofAnyProject } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { outOfSequence } from "../../core/errors.ts";
import { clusterOf } from "../../core/lookup.ts";
import { mergeSwarmSpec } from "../../core/swarm-spec.ts";
import { operation } from "../../operation.ts";
import type { None, PublicCluster, RaftView, Roots } from "../../views.ts";
import { rootChange } from "./root-change.ts";

/** The cluster row without keys, for clients. */
function withoutKey(cluster: Cluster): PublicCluster {
  const { rootCa: _root, nextRoot: _next, accessRoot: _access, ...others } = cluster;
  const { unlockKey: _key, mesh: _mesh, ...rest } = others;
  return { ...rest, ...rootsOf(cluster) };
}

export function rootsOf({ rootCa, nextRoot }: Cluster): Roots {
  return { rootCertPem: rootCa.certPem, nextRootCertPem: nextRoot?.certPem ?? "" };
}

function getSwarm(ctx: OperationContext): PublicCluster {
  return withoutKey(clusterOf(ctx.view));
}

interface UpdateSwarmArgs {
  readonly version: number;
  readonly spec: unknown;
  readonly rotateWorkerToken: boolean;
  readonly rotateManagerToken: boolean;
  readonly rotateUnlockKey: boolean;
}

async function updateSwarm(ctx: OperationContext, args: UpdateSwarmArgs): Promise<None> {
  const spec = mergeSwarmSpec(DEFAULT_SWARM_SPEC, normalizeSwarmSpec(args.spec));
  validateSwarmSpec(spec);
  await ctx.exclusive(["swarm"], async () => {
    const cluster = clusterOf(ctx.view);
    if (cluster.version !== args.version) throw outOfSequence();
    const { certPem } = cluster.rootCa;
    const { joinTokens: old } = cluster;
    const { tokens } = ctx;
    const joinTokens = {
      worker: args.rotateWorkerToken ? tokens.newJoinToken("worker", certPem) : old.worker,
      manager: args.rotateManagerToken ? tokens.newJoinToken("manager", certPem) : old.manager,
    };
    await ctx.submit([
      patchOf("cluster", cluster, {
        spec: storedSpec(cluster, spec),
        joinTokens,
        unlockKey: nextUnlockKey(ctx, cluster, spec, args),
        ...(await rootChange(ctx, cluster, spec)),
      }),
    ]);
  });
  return {};
}

/**
 * The spec to store, without the given root and its key, which `rootChange` stores elsewhere. A client that
 * sends back what it read would otherwise send half a root. A missing ForceRotate keeps its value.
 */
function storedSpec(cluster: Cluster, spec: SwarmSpec): SwarmSpec {
  const { SigningCAKey: _key, SigningCACert: _cert, ...CAConfig } = spec.CAConfig;
  const { ForceRotate } = cluster.spec.CAConfig;
  return {
    ...spec,
    CAConfig: { ...(ForceRotate === undefined ? {} : { ForceRotate }), ...CAConfig },
  };
}

/** An unlock key exists exactly while autolock is on (SwarmKit controlapi UpdateCluster). */
function nextUnlockKey(
  ctx: OperationContext,
  cluster: Cluster,
  spec: SwarmSpec,
  args: UpdateSwarmArgs,
): string {
  if (!spec.EncryptionConfig.AutoLockManagers) return "";
  return args.rotateUnlockKey || !cluster.unlockKey ? ctx.tokens.newUnlockKey() : cluster.unlockKey;
}

interface SystemInfoResult {
  readonly cluster: PublicCluster;
  readonly nodes: number;
  readonly managers: number;
}

function systemInfo(ctx: OperationContext): SystemInfoResult {
  return {
    cluster: withoutKey(clusterOf(ctx.view)),
    nodes: ctx.view.table("nodes").size,
    managers: ctx.view.table("members").size,
  };
}

function systemStatus(ctx: OperationContext): RaftView {
  return ctx.status();
}

export const SWARM_OPERATIONS = {
  "swarm.get": operation({ kind: "read", access: ADMINS, run: getSwarm }),
  "swarm.update": operation({ kind: "write", repeatable: false, access: ADMINS, run: updateSwarm }),
  "system.info": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject },
    run: systemInfo,
  }),
  "system.status": operation({
    kind: "local",
    access: { role: "view", on: ofAnyProject },
    run: systemStatus,
  }),
};
