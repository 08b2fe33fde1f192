import type { ServiceSpec } from "../api/service-spec.ts";
import { COMPOSE_LABEL } from "./options/compose.ts";
import { type OneOff, RUN_LABEL } from "./options/one-off.ts";

/** A job that runs one container of this spec, once. If a client attaches, the container waits for it. */
export function asOneOff(spec: ServiceSpec, isAttached: boolean): ServiceSpec {
  const job: ServiceSpec = {
    ...spec,
    Labels: { ...spec.Labels, [COMPOSE_LABEL]: "true" },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ...spec.TaskTemplate, RestartPolicy: { Condition: "none" } },
    EndpointSpec: { Mode: "dnsrr" },
  };
  return inPhase(job, isAttached ? "waiting" : "started");
}

export function inPhase(job: ServiceSpec, phase: OneOff): ServiceSpec {
  return { ...job, Labels: { ...job.Labels, [RUN_LABEL]: phase } };
}
