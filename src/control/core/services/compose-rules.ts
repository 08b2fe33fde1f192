import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withVolumePerReplica } from "../../../model/service/anonymous-volumes.ts";
import { withForceUpdateOf, withReplicas } from "../../../model/service/edit-spec.ts";
import { sameContainers } from "../../../model/service/kept-containers.ts";
import { readService } from "../../../model/service/read-service.ts";
import { mostSlotsOf } from "../../../model/service/replicas.ts";
import { roleOf, runsContinuously } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { preStartHooks } from "../../../model/service/start-order.ts";
import type { Intent } from "../../../model/service/stopped-spec.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { stackOf, unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { refusePlainly } from "../errors.ts";
import { servicesOfStack } from "../lookup.ts";

/**
 * Docker's clients know nothing of compose projects, and change one service at a time. These rules keep
 * such a change from doing what the operations of the project never do (docs/design/releases.md).
 */

/** The spec with a volume for each replica. The same object if nothing changes. */
export function forManyReplicas(view: StateView, spec: NamedSpec): NamedSpec {
  const project = servicesOfStack(view, stackOf(spec.Labels)).map(service => service.spec);
  return withVolumePerReplica(spec, project);
}

/**
 * What to store if a client changes `present` to `asked`. A scale to 0 stops a compose service, so that
 * it keeps its containers. More replicas get their own anonymous volumes.
 */
export function underComposeRules(
  view: StateView,
  present: NamedSpec,
  asked: Intent<NamedSpec>,
): Intent<NamedSpec> {
  const { spec: next } = asked;
  const { isCompose, mode, main, replicas } = readService(next);
  if (!isCompose || mode !== "replicated" || main !== null || !runsContinuously(next)) return asked;
  if (replicas === 0 || isStopped(asked)) {
    const { replicas: kept } = readService(present);
    return kept === 0 ? asked : { spec: withReplicas(next, kept), isStopped: true };
  }
  const [before, after] = [mostSlotsOf(present), mostSlotsOf(next)];
  if (after > before) refuseSharingCompanions(view, next);
  // Replicas that share a volume already have their data in it, so an update of the image leaves it to them.
  const keepsSharing = after <= before && forManyReplicas(view, present) !== present;
  return after === 1 || keepsSharing ? asked : { ...asked, spec: forManyReplicas(view, next) };
}

function refuseSharingCompanions(view: StateView, main: NamedSpec): void {
  const companion = view
    .companionsOf(main.Name)
    .find(({ spec }) => forManyReplicas(view, spec) !== spec);
  if (companion === undefined) return;
  const stack = stackOf(main.Labels);
  const scale = `scale ${unscoped(stack, main.Name)}=${mostSlotsOf(main)}`;
  refusePlainly(
    `the replicas of ${companion.spec.Name} would share an anonymous volume: ${composeCommand(stack, scale)}`,
  );
}

/** Refuses to roll a compose service back to a version that has failed, or to run a job again. */
export function checkComposeRollback(view: StateView, service: Service): void {
  const { spec, previousSpec } = service;
  if (previousSpec === null || !readService(spec).isCompose) return;
  const why = whyNotBack(view, service, previousSpec);
  if (why === null) return;
  const stack = stackOf(spec.Labels);
  refusePlainly(
    `${why}. Choose a release with ${composeCommand(stack, "history")}, ` +
      `and return to it with ${composeCommand(stack, "rollback RELEASE")}`,
  );
}

function whyNotBack(view: StateView, service: Service, previous: NamedSpec): string | null {
  const { spec, updateStatus } = service;
  const isPrevious = (other: NamedSpec): boolean =>
    other.Name === spec.Name && sameTasks(previous, withForceUpdateOf(other, previous));
  if (roleOf(view, service) === "step")
    return `a rollback of ${spec.Name} would run that job again`;
  if (isPrevious(spec)) return null;
  // A rollback swaps the two specs.
  if (updateStatus?.state.startsWith("rollback"))
    return `the previous version of ${spec.Name} is the one that its last rollback has replaced`;
  const isJudged = ({ state, failure }: Release): boolean =>
    state === "deployed" || failure?.service === spec.Name;
  const last = releasesOf(view, stackOf(spec.Labels)).findLast(
    release => isJudged(release) && release.services.some(isPrevious),
  );
  return last === undefined || last.state === "deployed"
    ? null
    : `the previous version of ${spec.Name} has failed in release ${last.number}`;
}

/** Tells that new containers come without the service's `pre_start` hooks, which only a deployment runs. */
export function skippedHookNotes(view: StateView, service: Service, next: NamedSpec): string[] {
  if (preStartHooks(view, service).length === 0 || sameContainers(service.spec, next)) return [];
  const up = "deploy the change with swarmd compose up";
  return [
    `the pre_start hooks of ${service.spec.Name} do not run for this change: to run them, ${up}`,
  ];
}
