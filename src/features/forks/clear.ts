import { MS_PER_S } from "../../base/units.ts";
import { type OperationContext, submitInParts } from "../../control/context.ts";
import { NETWORK_OPERATIONS } from "../../control/ops/networks/networks.ts";
import { removalOf } from "../../control/ops/services/services.ts";
import { SITE_USERS } from "../../model/forks/fork.ts";
import type { Change } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { releasesOf } from "../../model/state/releases.ts";
import type { Service } from "../../model/state/rows.ts";
import { scoped, stackOf } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import { networksOf } from "../releases/core/down.ts";
import { forget } from "../releases/core/release-planner.ts";
import { giveGrace } from "../releases/ops/grace.ts";

/** Removes what a fork has in the state, before its data is replaced or removed. */

const STOP_WAIT_MS = 10 * MS_PER_S;

/** Also the one-off jobs, and the removed services whose tasks have not ended. */
function servicesOf(view: StateView, name: string): readonly Service[] {
  return view
    .table("services")
    .unordered()
    .filter(({ spec }) => stackOf(spec.Labels) === name);
}

/** Removes the fork's services, releases, secrets, configs and networks. False while its tasks still run. */
export async function clearObjects(ctx: OperationContext, fork: Fork): Promise<boolean> {
  const { view } = ctx;
  const { id: name } = fork;
  await ctx.exclusive([`stack/${name}`], async () => {
    const services = servicesOf(view, name).filter(({ pendingDelete }) => !pendingDelete);
    // Nothing is gained by an orderly stop, because the data is discarded.
    await giveGrace(ctx, { name, services: services.map(({ spec }) => spec.Name), seconds: 0 });
    await submitInParts(ctx, [
      ...services.map(service => removalOf(view, service)),
      ...forget(releasesOf(view, name)),
      ...objectRemovals(view, fork),
    ]);
    for (const { id: ref } of networksOf(view, name))
      await NETWORK_OPERATIONS["network.remove"].run(ctx, { ref });
  });
  const hasStopped = (): boolean => servicesOf(view, name).length === 0;
  await ctx.waitFor(["services"], hasStopped, STOP_WAIT_MS);
  return hasStopped();
}

function objectRemovals(view: StateView, { id: name, state, host }: Fork): readonly Change[] {
  const kept = state === "clearing" && host !== "" ? scoped(name, SITE_USERS) : null;
  return (["secrets", "configs"] as const).flatMap(table =>
    view
      .table(table)
      .unordered()
      .filter(({ spec }) => stackOf(spec.Labels) === name && spec.Name !== kept)
      .map(({ id }): Change => ({ op: "delete", table, id })),
  );
}
