import type { ScalingView } from "../../../model/answers/pool-views.ts";
import { replicasOf, scaleOf } from "../../../model/service/replicas.ts";
import { measureLoads, scaledServices } from "../../../orchestrator/autoscaler.ts";
import { advise } from "../../../orchestrator/core/scaling.ts";
import { ofAnyProject, ofService, only } from "../../access/subjects.ts";
import { askerOf, type OperationContext } from "../../context.ts";
import { findService } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";
import type { Ref } from "../../views.ts";

/** An empty `ref` means all services. */
async function listScaling(ctx: OperationContext, { ref }: Ref): Promise<readonly ScalingView[]> {
  const { view, nowMs } = ctx;
  const services = ref === "" ? scaledServices(view) : [findService(view, ref)];
  const loads = await measureLoads(ctx, services, askerOf(ctx), ctx.signal);
  return services.flatMap(service => {
    const scale = scaleOf(service);
    if (scale === null) return [];
    return {
      serviceId: service.id,
      service: service.spec.Name,
      replicas: replicasOf(service),
      min: scale.min,
      max: scale.max,
      text: advise(view, service, scale, { loads, nowMs }).text,
    };
  });
}

export const SCALING_OPERATIONS = {
  /** The load of services whose replicas follow it. The leader asks the nodes. */
  "scaling.list": operation({
    kind: "leader",
    access: {
      role: "view",
      on: (asked, args) => (args.ref === "" ? ofAnyProject() : ofService(asked, args)),
      show: only<ScalingView>(({ service }) => service),
    },
    run: listScaling,
  }),
};
