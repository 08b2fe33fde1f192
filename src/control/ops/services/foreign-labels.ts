import { errorMessage } from "../../../base/errors.ts";
import { FOREIGN_LABELS, toolIn } from "../../../model/service/foreign-labels.ts";
import { HostRoutes, whyNoTraefik } from "../../../model/service/host-routes.ts";
import { TRAEFIK_RULES } from "../../../model/service/options/traefik-labels.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import { readDueTimes } from "../../../orchestrator/due-times.ts";
import { ADMINS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { rpcError } from "../../core/errors.ts";
import { clusterOf, visibleServices } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";
import { whyNotScheduled } from "./cron.ts";

/** Foreign labels are those of other tools (swarm-cronjob, Traefik). swarmd acts on them if told to. */

/** Sets the tools whose labels the cluster acts on. Refused if a service has an invalid schedule. */
async function understandLabels(
  ctx: OperationContext,
  args: { readonly foreign: readonly string[] },
): Promise<{ readonly note: string }> {
  const unknown = args.foreign.find(name => !FOREIGN_LABELS.includes(name));
  if (unknown !== undefined) {
    const known = FOREIGN_LABELS.join(", ");
    throw rpcError("invalid_argument", `unknown foreign labels '${unknown}': use ${known}`);
  }
  const hasCron = args.foreign.includes("cronjob");
  const hasTraefik = args.foreign.includes("traefik");
  if (hasCron) checkSchedules(ctx.view);
  const { id } = clusterOf(ctx.view);
  const foreignLabels = [...new Set(args.foreign), ...(hasTraefik ? [TRAEFIK_RULES] : [])].sort();
  await ctx.submit([{ op: "patch", table: "cluster", id, fields: { foreignLabels } }]);
  const cron = hasCron ? scheduleNotes(ctx.view) : [];
  const traefik = hasTraefik ? hostNameNotes(ctx.view) : [];
  const texts = [
    ...(cron.length > 0 ? [`cronjob: ${cron.join("; ")}`] : []),
    ...(traefik.length > 0 ? [`traefik: ${traefik.join("; ")}`] : []),
  ];
  return { note: texts.join("\n") };
}

/** Why the host names in Traefik labels are not served yet, and what to do about it. */
function hostNameNotes(view: StateView): readonly string[] {
  const why = whyNoTraefik(view);
  if (why !== null) return [why];
  const routes = new HostRoutes(view);
  const withoutEdgePort = [...visibleServices(view)].filter(
    ({ spec, endpoint }) => routes.served(spec).length > 0 && endpoint.edge === undefined,
  );
  if (withoutEdgePort.length === 0) return [];
  const names = withoutEdgePort.map(({ spec }) => spec.Name).join(" ");
  return [
    `the edge reaches new tasks only, so replace the current ones: for name in ${names}; do swarmd ` +
      "service update --force $name; done",
  ];
}

function scheduleNotes(view: StateView): readonly string[] {
  return [
    ...(toolIn(view, "cronjob") === null ? [] : [whyNotScheduled(view)]),
    ...timezoneNotes(view),
  ];
}

/** Warns of schedules in UTC: swarm-cronjob uses its container's time zone, which swarmd does not know. */
function timezoneNotes(view: StateView): readonly string[] {
  const inUtc = [...visibleServices(view)].filter(({ spec }) => {
    const { schedule } = readService(spec);
    return schedule?.isForeign === true && schedule.timezone === "UTC";
  });
  if (inUtc.length === 0) return [];
  const names = inUtc.map(({ spec }) => spec.Name).join(", ");
  return [
    `the schedules of ${names} are in UTC. If the tool had another time zone (TZ), write it before ` +
      "the schedule, such as CRON_TZ=Europe/Paris 0 3 * * *",
  ];
}

function checkSchedules(view: StateView): void {
  for (const { spec } of visibleServices(view)) {
    const schedule = readService(spec).schedule;
    if (schedule === null) continue;
    try {
      readDueTimes(schedule.expression, schedule.timezone);
    } catch (error) {
      throw rpcError("failed_precondition", `service ${spec.Name}: ${errorMessage(error)}`);
    }
  }
}

export const FOREIGN_LABEL_OPERATIONS = {
  /** Sets whose labels are understood. `note` says why they have no effect yet, or is empty. */
  "labels.understand": operation({
    kind: "write",
    repeatable: true,
    access: ADMINS,
    run: understandLabels,
  }),
};
