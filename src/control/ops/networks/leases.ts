import type { LeaseView } from "../../../model/answers/data-path-status.ts";
import { hostnameOf, type Task } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { ADMINS, VIEWERS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { rpcError } from "../../core/errors.ts";
import { findTask } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";
import type { None, Ref } from "../../views.ts";

/** A lease is the address of a standalone container on an overlay network: a task without a service. */

function leaseView(view: StateView, { id, nodeId, networks, createdAtMs }: Task): LeaseView {
  const node = view.table("nodes").get(nodeId);
  const { networkId = "", addresses = [] } = networks[0] ?? {};
  return {
    id,
    nodeId,
    hostname: (node === undefined ? "" : hostnameOf(node)) || nodeId,
    network: view.table("networks").get(networkId)?.spec.Name ?? networkId,
    address: addresses[0] ?? "",
    createdAtMs,
  };
}

function listLeases({ view }: OperationContext): readonly LeaseView[] {
  const leases = [...view.table("tasks").all()].filter(({ serviceId }) => serviceId === "");
  return leases.map(task => leaseView(view, task));
}

/** Deletes a lease. If a container still uses the address, its node leases it again. */
async function releaseLease(ctx: OperationContext, { ref }: Ref): Promise<None> {
  const task = findTask(ctx.view, ref);
  if (task.serviceId !== "") {
    throw rpcError("failed_precondition", `${ref} is a task of service ${task.serviceName}`);
  }
  await ctx.submit([{ op: "delete", table: "tasks", id: task.id }]);
  return {};
}

export const LEASE_OPERATIONS = {
  /** The addresses of standalone containers on attachable networks. */
  "lease.list": operation({ kind: "read", access: VIEWERS, run: listLeases }),
  "lease.release": operation({
    kind: "write",
    repeatable: false,
    access: ADMINS,
    run: releaseLease,
  }),
};
