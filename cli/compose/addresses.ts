import { type EdgeView, siteUrl } from "../../src/model/answers/edge-view.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { mayBeUndeclaredStep } from "../../src/model/service/role.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { formatPorts } from "../format/columns.ts";
import { ofStack } from "../stack/removal.ts";
import type { ApiService, ApiTask } from "../types.ts";
import { statedRestart } from "./core/lifecycle.ts";
import { fullName, type Project } from "./core/project.ts";
import { servicesOf } from "./core/services.ts";

/** A program may open its ports one after the other. */
const PORT_TIMEOUT = "2m";
const POLL_MS = 1_000;

export function readServices(context: CliContext, stack: string): Promise<ApiService[]> {
  return context.client().get("/services", { filters: ofStack(stack) });
}

/** Ends `compose up`. Throws if a site names a port other than those of its program. */
export async function printAddresses(
  context: CliContext,
  stack: string,
  { timeout = PORT_TIMEOUT }: WaitFlags,
  siteNotes: readonly string[] = [],
): Promise<void> {
  const services = await readServices(context, stack);
  const hasSites = services.some(({ Spec }) => readService(Spec).hostRoutes.length > 0);
  const edge = hasSites ? await listeningSites(context, services, timeout) : null;
  const lines = services.flatMap(({ ID, Spec, Endpoint }) => {
    const own = (edge?.sites ?? []).filter(({ serviceId }) => serviceId === ID);
    const urls = own.map(site => {
      const { problem, isInMaintenance } = site;
      const note = problem || (isInMaintenance ? "in maintenance" : "");
      return `${siteUrl(site, edge?.front)}${note && ` (${note})`}`;
    });
    const places = [...urls, formatPorts(Endpoint?.Ports ?? [], Spec.Labels)].filter(Boolean);
    return places.map(place => `  ${unscoped(stack, Spec.Name)}: ${place}\n`);
  });
  const state =
    siteNotes.length > 0 ? `is deployed, but ${siteNotes.join(", and ")}` : "is running";
  context.out(`${stack} ${state}${lines.length === 0 ? "" : ":"}\n${lines.sort().join("")}`);
}

/** Warns of services with `restart: "no"` that still run. Those without any `restart` are mostly workers. */
export async function warnOfRunningSteps(context: CliContext, project: Project): Promise<void> {
  const { name: stack, file } = project;
  const names = servicesOf(file)
    .filter(([, service]) => statedRestart(service) === "none")
    .map(([name]) => fullName(project, name));
  for (const { ID, Spec } of names.length === 0 ? [] : await readServices(context, stack)) {
    if (!names.includes(Spec.Name) || !mayBeUndeclaredStep(Spec)) continue;
    const tasks = await context
      .client()
      .get<ApiTask[]>("/tasks", { filters: JSON.stringify({ service: [ID] }) });
    if (!tasks.some(({ Status }) => Status.State === "running")) continue;
    context.warn(
      `warning: ${unscoped(stack, Spec.Name)} still runs, and this command has not waited for its result. ` +
        "If it is a step such as a migration, give it deploy: {mode: replicated-job}",
    );
  }
}

function listeningSites(
  context: CliContext,
  services: readonly ApiService[],
  timeout: string,
): Promise<EdgeView> {
  const ids = new Set(services.map(({ ID }) => ID));
  const afterwards =
    "The release is deployed. If the port is wrong, correct swarmd.host, or run: swarmd compose rollback";
  return follow(context, { afterwards, timeout, everyMs: POLL_MS }, async () => {
    const edge = await context.client().own("GET /swarmd/v1/edge");
    for (const { host, path, service, serviceId, target, otherPorts } of edge.sites) {
      if (otherPorts === undefined || !ids.has(serviceId)) continue;
      return new Pending(
        `${host}${path} goes to port ${target}, but ${service} listens on ${otherPorts.join(", ")}`,
      );
    }
    return edge;
  });
}
