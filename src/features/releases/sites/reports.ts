import { ofAnyProject } from "../../../control/access/subjects.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { serviceStatus } from "../../../control/core/services/status.ts";
import { operation } from "../../../control/operation.ts";
import {
  type Selection,
  selected,
  servicesOfCaller,
} from "../../../control/ops/services/reports.ts";
import { isAnswering, type SiteReport } from "../../../model/answers/service-report.ts";
import { readService } from "../../../model/service/read-service.ts";
import { siteChecks } from "../../../model/service/site-checks.ts";
import { SLOW_ANSWER_MS } from "../../../model/sites/thresholds.ts";
import { presentErrors, visitorErrorsText } from "../../../model/sites/visitor-errors.ts";
import type { Service } from "../../../model/state/rows.ts";
import {
  answerText,
  conditionOf,
  isAnswer,
  isClosure,
  NO_ANSWER,
  showsLockout,
} from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { lastStartMs } from "../../edge/core/disturbance.ts";
import { askLatestTraffic, askTraffic, trafficOf } from "../../edge/core/site-traffic.ts";
import { askService } from "./answers.ts";

/**
 * The operation that checks the sites that may depend on some services. A command calls it after changing
 * these services, to tell whether it has broken a site. With `patient`, sites get longer for their answer,
 * and the errors of real visitors are reported too.
 */

/** Longer than the nodes may take to ask a task and to read their traffic. */
const SITES_TIMEOUT_MS = SLOW_ANSWER_MS + 15_000;

/**
 * Services that share one of these keys may depend on each other. The key is the stack's name. A service
 * outside any stack has its own id and its networks as keys.
 */
function groupsOf({ id, spec }: Service): readonly string[] {
  const stack = stackOf(spec.Labels);
  return stack === ""
    ? [id, ...readService(spec).networks.map(({ Target = "" }) => Target)]
    : [stack];
}

async function reportSites(
  ctx: OperationContext,
  { patient, ...selection }: Selection & { readonly patient: boolean },
): Promise<readonly SiteReport[]> {
  const all = servicesOfCaller(ctx);
  const groups = new Set(selected(all, selection).flatMap(groupsOf));
  const affected = all.filter(service => groupsOf(service).some(group => groups.has(group)));
  const reports = (
    await Promise.all(affected.map(service => sitesOf(ctx, service, patient)))
  ).flat();
  return patient && reports.some(isAnswering) ? withVisitorErrors(ctx, reports) : reports;
}

/** Adds the errors that a service's visitors get to the service's first report. */
async function withVisitorErrors(
  ctx: OperationContext,
  reports: readonly SiteReport[],
): Promise<readonly SiteReport[]> {
  const { view, nowMs, signal } = ctx;
  // Read the latest traffic only if all sites answer. The command polls while a site fails, and
  // frequent readings would hide how long errors last.
  const bySite = reports.every(({ status = NO_ANSWER }) => isAnswer(status) && !isClosure(status))
    ? (await askLatestTraffic(view, askerOf(ctx), signal)).bySite
    : await askTraffic(view, askerOf(ctx), signal);
  return [...Map.groupBy(reports, report => report.service)].flatMap(
    ([name, [first, ...others]]) => {
      const service = view.serviceByName(name);
      if (service === undefined || first === undefined) return [];
      const errors = presentErrors(
        trafficOf(view, service, bySite),
        nowMs - lastStartMs(view, service),
      );
      // `usual` means here that visitors get errors, without a comparison with an earlier time.
      const named = errors.extent === "usual" && {
        visitorErrors: visitorErrorsText(name, errors.paths),
      };
      return [{ ...first, ...named }, ...others];
    },
  );
}

async function sitesOf(
  ctx: OperationContext,
  service: Service,
  isPatient: boolean,
): Promise<readonly SiteReport[]> {
  const checks = siteChecks(ctx.view, service.spec);
  if (checks.length === 0) return [];
  const { running, desired } = serviceStatus(ctx.view, service);
  if (desired === 0) return [];
  const deps = { store: ctx, carrier: askerOf(ctx), ...(isPatient && { limitMs: SLOW_ANSWER_MS }) };
  const answers = await askService(deps, service, () => true, ctx.signal);
  const { name, updateDeadlineMs } = readService(service.spec);
  const deadlineMs = Number.isFinite(updateDeadlineMs) ? updateDeadlineMs : null;
  return checks.flatMap((check): SiteReport | [] => {
    const { site } = check;
    const subject = { site, service: name, deadlineMs };
    if (answers === null)
      return { ...subject, condition: "unknown", text: `no host has told whether ${site} answers` };
    const { status, location } = answers.find(answer => answer.check.site === site) ?? {};
    if (status !== undefined) {
      const text = answerText(check, status, location);
      const errors = showsLockout(service, site, status) && { visitorErrors: text };
      return { ...subject, condition: conditionOf(status), status, text, ...errors };
    }
    // The tasks that were asked may be of a version that does not serve this site.
    if (running > 0) return [];
    return { ...subject, condition: "no-task", text: `${site} has no running task` };
  });
}

export const SITE_REPORT_OPERATIONS = {
  "site.reports": operation({
    kind: "leader",
    timeoutMs: SITES_TIMEOUT_MS,
    access: { role: "view", on: ofAnyProject },
    run: reportSites,
  }),
};
