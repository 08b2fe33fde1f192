import { SwarmError } from "../../../base/errors.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { forManyReplicas } from "../../../control/core/services/compose-rules.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import type { LifecycleAction, LifecycleRequest } from "../../../model/answers/project-plan.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withReplicas } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { activeScale, followsLoadText } from "../../../model/service/replicas.ts";
import {
  isDisabledJob,
  isRestartable,
  withoutCompanions,
} from "../../../model/service/restartable.ts";
import { declaredRole, roleOf, runsContinuously } from "../../../model/service/role.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { currentOf, releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { idleShare } from "./idle-replicas.ts";
import { inStartOrder, withDependencies } from "./service-order.ts";

/** Decides what `stop`, `start`, `restart` and `scale` do to the services of a project. */

/** The services on which an operation acts. */
export interface Choice {
  readonly stack: string;
  readonly all: readonly Service[];
  readonly chosen: readonly Service[];
  /** Whether the user has named the chosen ones, and not the project. */
  readonly isNamed: boolean;
}

export function choiceOf(
  stack: string,
  all: readonly Service[],
  { Services, Selected }: Pick<LifecycleRequest, "Services" | "Selected">,
): Choice {
  const unknown = Services?.find(name => all.every(({ spec }) => spec.Name !== name));
  if (unknown !== undefined)
    throw new SwarmError("not_found", `stack ${stack} has no service ${unknown}`);
  const chosen = all.filter(({ spec }) => (Services ?? Selected)?.includes(spec.Name) ?? true);
  return { stack, all, chosen, isNamed: Services !== undefined };
}

/** The change of one service. */
export interface Edit {
  readonly before: Service;
  /** `refill` starts only the idle replicas. */
  readonly effect: "stop" | "start" | "restart" | "refill";
  /** The spec with which a scaled service starts. Otherwise the present one. */
  readonly after: NamedSpec;
  /** For the plan. */
  readonly text: string;
}

export interface Decision {
  readonly edits: readonly Edit[];
  /** The services that are at their goal when the operation has ended. They need not have changed. */
  readonly awaited: readonly Service[];
}

type Rule = (moment: Moment, choice: Choice, request: LifecycleRequest) => Decision;

function edit(stack: string, verb: string, before: Service, effect: Edit["effect"]): Edit {
  const after = before.spec;
  return { before, effect, after, text: `${verb} ${unscoped(stack, after.Name)}` };
}

function mainsOf(services: readonly Service[]): readonly Service[] {
  const mains = new Set(withoutCompanions(services.map(({ spec }) => spec)));
  return services.filter(({ spec }) => mains.has(spec));
}

function refuseCompanions(stack: string, services: readonly Service[], verb: string): void {
  for (const { spec } of services) {
    const { name, main } = readService(spec);
    if (main === null) continue;
    const [own, other] = [unscoped(stack, name), unscoped(stack, main)];
    refusePlainly(
      `${own} runs wherever ${other} does: ${composeCommand(stack, `${verb} ${other}`)}`,
    );
  }
}

function refuseEmpty({ stack, chosen }: Choice): void {
  for (const { spec } of chosen) {
    const { mode, replicas, main } = readService(spec);
    if (!runsContinuously(spec) || mode !== "replicated" || replicas > 0 || main) continue;
    const own = unscoped(stack, spec.Name);
    refusePlainly(`${own} has no replicas: ${composeCommand(stack, `scale ${own}=1`)}`);
  }
}

const stop: Rule = ({ view }, { stack, all, chosen }) => {
  const mains = mainsOf(chosen);
  refuseCompanions(stack, mains, "stop");
  // A script that has finished stays as it is, because `up` starts whatever is stopped.
  const servers = inStartOrder(mains, all)
    .filter(service => runsContinuously(service.spec) && roleOf(view, service) !== "step")
    .toReversed();
  // A schedule that a user has suspended is left alone, because `start` would resume it.
  const schedules = mains.filter(({ schedule }) => schedule?.suspended === false);
  const edits = [...schedules, ...servers]
    .filter(service => !isStopped(service))
    .map(one => edit(stack, one.schedule ? "Suspending" : "Stopping", one, "stop"));
  return { edits, awaited: servers };
};

const start: Rule = (moment, choice) => {
  const { stack, all, chosen, isNamed } = choice;
  if (isNamed) refuseEmpty(choice);
  const isFailedJob = (service: Service): boolean =>
    declaredRole(service.spec) === "step" &&
    outcomeOfJob(moment.view, service, moment.nowMs) === "failed";
  const reached = inStartOrder(withDependencies(chosen, all), all);
  const edits = reached.flatMap(service => {
    if (isStopped(service)) return edit(stack, "Starting", service, "start");
    const idle = isFailedJob(service) ? "all" : idleShare(moment, service);
    if (idle === "none") return [];
    return edit(stack, "Starting", service, idle === "all" ? "restart" : "refill");
  });
  return { edits, awaited: reached.filter(one => runsContinuously(one.spec) || isFailedJob(one)) };
};

/** Adds the services that depend on the chosen ones with `restart: true`, unless they are stopped. */
function withDependents(
  { all, chosen }: Choice,
  causes: Readonly<Record<string, string>> = {},
): readonly Service[] {
  const found = new Set(chosen);
  for (const { spec: cause } of found) {
    for (const other of all.filter(service => !isStopped(service)))
      if (causes[other.spec.Name]?.split(",").includes(cause.Name)) found.add(other);
  }
  return [...found];
}

/** As with docker compose, a restart also starts what is stopped. */
const restart: Rule = ({ view }, choice, { RestartsWith }) => {
  const { stack, all, chosen, isNamed } = choice;
  if (isNamed) refuseEmpty(choice);
  const disabled = chosen.find(one => isNamed && !isStopped(one) && isDisabledJob(one.spec));
  if (disabled !== undefined) {
    const own = unscoped(stack, disabled.spec.Name);
    refusePlainly(
      `a rollback has switched off the job ${own}, so a restart would run nothing. ` +
        `To run it, check out the code that is deployed, and run: swarmd compose up ${own}`,
    );
  }
  const causes = RestartsWith ?? currentOf(releasesOf(view, stack))?.restartsWith;
  // A restart of the whole project repeats no migration.
  const reached = mainsOf(withDependents(choice, causes)).filter(
    service => isRestartable(service.spec, isNamed) || isStopped(service),
  );
  const name = chosen[0]?.spec.Name;
  if (reached.length === 0 && name !== undefined && isNamed)
    refusePlainly(`${unscoped(stack, name)} runs on a schedule: swarmd cron run ${name}`);
  const edits = inStartOrder(reached, all).map(one =>
    edit(stack, "Restarting", one, isStopped(one) ? "start" : "restart"),
  );
  return { edits, awaited: reached };
};

/** As with docker compose, a scale to 0 removes the containers, and `start` does not undo it. */
const scale: Rule = ({ view }, { stack, all, chosen }, { Replicas = {} }) => {
  refuseCompanions(stack, chosen, "scale");
  const edits = inStartOrder(chosen, all).flatMap(service => {
    const { spec } = service;
    const own = unscoped(stack, spec.Name);
    const count = Replicas[spec.Name] ?? 0;
    const { isGlobal, replicas } = readService(spec);
    const isAutoscaled = activeScale(spec) !== null;
    if (!runsContinuously(spec) || isGlobal)
      refusePlainly(`${own} is a job or global, and cannot be scaled`);
    if (count > 0 && count !== replicas && isAutoscaled) refusePlainly(followsLoadText(spec.Name));
    if (count === replicas && !isStopped(service)) return [];
    const companions = (count > 1 ? view.companionsOf(spec.Name) : []).map(companion => ({
      ...edit(stack, "Scaling", companion, "start"),
      after: forManyReplicas(view, companion.spec),
    }));
    const running = count > 1 ? forManyReplicas(view, spec) : spec;
    return [
      ...companions.filter(({ before, after }) => after !== before.spec),
      {
        before: service,
        effect: "start" as const,
        after: withReplicas(running, count),
        text: `Scaling ${own} from ${isStopped(service) ? 0 : replicas} to ${count}`,
      },
    ];
  });
  return { edits, awaited: chosen };
};

export const LIFECYCLE_RULES: Readonly<Record<LifecycleAction, Rule>> = {
  stop,
  start,
  restart,
  scale,
};
