import { allOf } from "../../../base/async.ts";
import type { IdSource } from "../../../base/ids.ts";
import { checkOperation } from "../../../control/access/rules.ts";
import type { OperationContext } from "../../../control/context.ts";
import { objectNamed } from "../../../control/core/services/versions.ts";
import type { Operation } from "../../../control/operation.ts";
import { NETWORK_OPERATIONS } from "../../../control/ops/networks/networks.ts";
import { VERSION_OPERATIONS } from "../../../control/ops/secrets/versions.ts";
import type { StackRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withObjectIds } from "../../../model/service/edit-spec.ts";
import type { StateView } from "../../../model/state/view.ts";
import { concerning } from "../core/concerning.ts";

/** These share a write to the disk. Even the largest fill only a part of what Raft lets wait. */
const OBJECTS_AT_ONCE = 25;

/** Runs a part of a deployment, with the same access check as if it were a separate request. */
async function run<Args, Result>(
  ctx: OperationContext,
  operation: Operation<Args, Result>,
  args: Args,
): Promise<Result> {
  return operation.run(ctx, checkOperation(ctx, operation.access, args));
}

export interface PutObjects {
  /** The objects that were created or changed, as in `DeployOutcome`. */
  readonly objects: readonly string[];
  readonly warnings: readonly string[];
}

/** Creates the networks that are missing, and gives secrets and configs their content. */
export async function putObjects(
  ctx: OperationContext,
  {
    Networks = [],
    Secrets = [],
    Configs = [],
    InlineSecrets = [],
    InlineConfigs = [],
  }: StackRequest,
  ids: IdSource,
): Promise<PutObjects> {
  const objects: string[] = [];
  const warnings: string[] = [];
  for (const spec of Networks) {
    const what = `network ${spec.Name}`;
    const present = ctx.view
      .table("networks")
      .unordered()
      .find(network => network.spec.Name === spec.Name);
    if (present === undefined) {
      const args = { id: ids.newId(), spec };
      await concerning(what, () => run(ctx, NETWORK_OPERATIONS["network.create"], args));
      objects.push(what);
      continue;
    }
    const subnets = (spec.IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet || []);
    const isSame =
      (spec.Internal ?? false) === (present.spec.Internal ?? false) &&
      subnets.every(wanted => present.subnets.some(({ subnet }) => subnet === wanted));
    if (!isSame)
      warnings.push(`${what} exists with other settings, and keeps them until it is removed`);
  }
  for (const [kind, specs, inline] of [
    ["secret", Secrets, new Set(InlineSecrets)],
    ["config", Configs, new Set(InlineConfigs)],
  ] as const) {
    const put = async (spec: (typeof specs)[number]): Promise<readonly string[]> => {
      const what = `${kind} ${spec.Name}`;
      const isInline = inline.has(spec.Name ?? "");
      const args = { id: ids.newId(), table: `${kind}s`, spec, rolls: false, isInline } as const;
      const { isNew } = await concerning(what, () =>
        run(ctx, VERSION_OPERATIONS["object.revise"], args),
      );
      return isNew ? [what] : [];
    };
    for (let from = 0; from < specs.length; from += OBJECTS_AT_ONCE) {
      const puts = specs.slice(from, from + OBJECTS_AT_ONCE).map(put);
      await allOf(puts);
      objects.push(...(await Promise.all(puts)).flat());
    }
  }
  return { objects, warnings };
}

/**
 * Fills in the empty ids of secrets and configs. An unknown name stands in for its id, until the check of
 * references reports it.
 */
export function withNewestObjects(view: StateView, spec: NamedSpec): NamedSpec {
  return withObjectIds(
    spec,
    (table, { id, name }) => id || (objectNamed(view, table, name)?.id ?? name),
  );
}
