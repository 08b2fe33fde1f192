import type { Labels, NamedSpec } from "../../../model/api/service-spec.ts";
import { forkOf } from "../../../model/forks/fork.ts";
import { forkOwning, isSealedNetwork, whyUnsealed } from "../../../model/forks/seal-check.ts";
import { claimsOf } from "../../../model/service/claims.ts";
import { FORK_LABEL, FORK_SITE_LABEL } from "../../../model/service/options/fork.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Fork } from "../../../model/state/fork-rows.ts";
import type { Network } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { refusePlainly } from "../errors.ts";

/** Keeps the seal of forks. Only a deployment seals what it is sent, so other clients are refused. */

const STATE_TEXTS: Readonly<Record<Exclude<Fork["state"], "started" | "removed">, string>> = {
  clearing: "is being refreshed: try again when it has its data",
  copying: "does not have its data yet: try again when it has",
  failed: "has failed: fork it again",
  removing: "is being removed",
};

export function checkStarted({ id, of, state }: Fork): void {
  if (state === "removed")
    refusePlainly(
      `${id} was a fork of ${of}, and would now run without its seal. To fork again: ` +
        `${composeCommand(of, `fork ${id}`)}. To free the name: swarmd stack rm ${id}`,
    );
  if (state !== "started") refusePlainly(`fork ${id} ${STATE_TEXTS[state]}`);
}

/** The fork of a new object. Refuses an object of no fork that has a fork's name or labels. */
function forkFor(
  view: StateView,
  { Name, Labels = {} }: { readonly Name: string; readonly Labels?: Labels },
): Fork | undefined {
  const fork = forkOf(view, Labels) ?? forkOwning(view, Name);
  const label = [FORK_LABEL, FORK_SITE_LABEL].find(key => key in Labels);
  if (fork === undefined && label !== undefined)
    refusePlainly(`${Name} cannot have the label ${label}, which only swarmd compose fork sets`);
  return fork;
}

function refuseUnsealed({ id, of }: Fork, what: string, why: string): never {
  const advice = `Change the file instead, and deploy it: ${composeCommand(id, "up")}`;
  return refusePlainly(`${id} is a sealed fork of ${of}, but ${what} ${why}. ${advice}`);
}

/** The networks of `spec` must be resolved. `present` is the spec before an update. */
export function checkServiceSeal(view: StateView, spec: NamedSpec, present?: NamedSpec): void {
  const fork = forkFor(view, spec);
  if (fork === undefined) {
    checkOutsider(view, spec);
    return;
  }
  if (present === undefined) checkStarted(fork);
  const why = whyUnsealed(view, spec, fork);
  if (why !== null) refuseUnsealed(fork, `service ${spec.Name}`, why);
}

/** A service outside would be a way out for whatever shares its network or its files. */
function checkOutsider(view: StateView, spec: NamedSpec): void {
  if (view.table("forks").size === 0) return;
  const used = [
    ...claimsOf(spec).filter(({ kind }) =>
      ["volume", "secret", "config", "service"].includes(kind),
    ),
    ...readService(spec).networks.map(({ Target }) => ({
      kind: "network",
      name: view.table("networks").get(Target)?.spec.Name ?? "",
    })),
  ];
  for (const { kind, name } of used) {
    const fork = forkOwning(view, name);
    if (fork !== undefined)
      refusePlainly(
        `${spec.Name} cannot use ${kind} ${name}, because the fork ${fork.id} is sealed`,
      );
  }
}

export function checkNetworkSeal(view: StateView, spec: Network["spec"]): void {
  const fork = forkFor(view, spec);
  if (fork === undefined) return;
  checkStarted(fork);
  if (!isSealedNetwork(spec, fork)) refuseUnsealed(fork, `network ${spec.Name}`, "is not sealed");
}
