import { SwarmError } from "../../../base/errors.ts";
import { ofAnyProject } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { operation } from "../../../control/operation.ts";
import type { None } from "../../../control/views.ts";
import { siteName } from "../../../model/service/options/host-names.ts";
import type { Change } from "../../../model/state/change.ts";
import { PAGE_BYTES_MAX } from "../../../model/state/edge.ts";
import { noHostName, routesOfName } from "../core/name-lookup.ts";
import { checkMaintenance } from "./access.ts";

interface SetMaintenanceArgs {
  readonly name: string;
  readonly isOn: boolean;
  /** The HTML for visitors. Empty: swarmd's default page. Absent: the stored page is kept. */
  readonly page?: string;
}

/**
 * Turns maintenance on or off. The setting outlives the name's services, so that a stack can be removed
 * and deployed again meanwhile.
 */
async function setMaintenance(ctx: OperationContext, args: SetMaintenanceArgs): Promise<None> {
  const { name, isOn } = args;
  const id = siteName(name) ?? name;
  const bytes = Buffer.byteLength(args.page ?? "");
  if (bytes > PAGE_BYTES_MAX) {
    throw new SwarmError(
      "invalid_argument",
      `the page has ${bytes} bytes, and the limit is ${PAGE_BYTES_MAX}: link to its images and styles`,
    );
  }
  await ctx.exclusive(["host names"], async () => {
    const table = "maintenance";
    const present = ctx.view.table(table).get(id);
    const isServed = routesOfName(ctx.view, id).some(({ host }) => host === id);
    if (present === undefined && !isServed) throw noHostName(name);
    const fields = { isOn, page: args.page ?? present?.page ?? "" };
    // The row exists only while maintenance is on, or a page is stored.
    const isNeeded = isOn || fields.page !== "";
    if (present === undefined && !isNeeded) return;
    const write: Change =
      present === undefined
        ? { op: "create", table, row: { id, ...fields } }
        : { op: "patch", table, id, fields };
    await ctx.submit([isNeeded ? write : { op: "delete", table, id }]);
  });
  return {};
}

export const EDGE_MAINTENANCE_OPERATIONS = {
  /** Begins or ends the maintenance of a host name, and stores its page. */
  "edge.maintenance": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofAnyProject, check: checkMaintenance },
    run: setMaintenance,
  }),
};
