import type { ServiceReport, SiteReport } from "../../src/model/answers/service-report.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { follow } from "../follow.ts";
import type { Reports } from "./core/operation.ts";
import { isSelected, type Selection } from "./selection.ts";

/** More names may not fit into a request line. Then all services are read. */
const NAMED_MAX = 100;

function queryOf({ services = [], stack = "" }: Selection): { services: string; stack: string } {
  return { services: services.length > NAMED_MAX ? "" : services.join(), stack };
}

export async function serviceReports(
  client: ApiClient,
  selection: Selection,
): Promise<readonly ServiceReport[]> {
  const query = queryOf(selection);
  const reports = await client.own("GET /swarmd/v1/reports/services", { query });
  return reports.filter(report => isSelected(selection, report));
}

/** The sites that may depend on these services. */
export async function siteReports(
  client: ApiClient,
  selection: Selection,
  { patient = false } = {},
): Promise<readonly SiteReport[]> {
  if (selection.services?.length === 0) return [];
  const query = { ...queryOf(selection), patient };
  return client.own("GET /swarmd/v1/reports/sites", { query });
}

/** What works now. A command calls this before its first change. */
export async function reportsBefore(
  context: CliContext,
  selection: Selection = {},
): Promise<Reports> {
  const services = await serviceReports(context.client(), selection);
  // A leader that was just elected cannot ask nodes yet.
  const sites = await follow(context, { afterwards: "" }, () =>
    siteReports(context.client(), selection),
  );
  return { services, sites };
}
