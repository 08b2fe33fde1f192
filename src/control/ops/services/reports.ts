import type { ServiceReport } from "../../../model/answers/service-report.ts";
import type { Service } from "../../../model/state/rows.ts";
import { sees, shownText } from "../../access/sight.ts";
import { ofAnyProject } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { isPartOf, visibleServices } from "../../core/lookup.ts";
import { reportOf } from "../../core/services/report.ts";
import { operation } from "../../operation.ts";

/** An empty field selects all. */
export interface Selection {
  /** Names or ids, separated by commas. Those that do not exist are left out. */
  readonly services: string;
  readonly stack: string;
}

/** The services that the caller may see. This also keeps users from probing other projects' sites. */
export function servicesOfCaller({ view, nowMs, person }: OperationContext): readonly Service[] {
  return [...visibleServices(view)].filter(
    ({ spec }) => person === null || sees({ view, nowMs, person }, spec.Name),
  );
}

export function selected(
  all: readonly Service[],
  { services, stack }: Selection,
): readonly Service[] {
  const refs = new Set(services.split(","));
  return all
    .filter(({ id, spec }) => services === "" || refs.has(id) || refs.has(spec.Name))
    .filter(service => stack === "" || isPartOf(service, stack));
}

function reportServices(ctx: OperationContext, selection: Selection): readonly ServiceReport[] {
  return selected(servicesOfCaller(ctx), selection).map(service =>
    reportOf(ctx.view, service, ctx.nowMs),
  );
}

export const REPORT_OPERATIONS = {
  "service.reports": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, reports) =>
        reports.map(({ text, rollback, failedHook, warning, ...rest }) => ({
          ...rest,
          text: shownText(asked, text),
          ...(warning && { warning: shownText(asked, warning) }),
          ...(failedHook && {
            failedHook: { ...failedHook, text: shownText(asked, failedHook.text) },
          }),
          ...(rollback && { rollback: { ...rollback, text: shownText(asked, rollback.text) } }),
        })),
    },
    run: reportServices,
  }),
};
