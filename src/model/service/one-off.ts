import type { ServiceSpec } from "../api/service-spec.ts";
import { COMPOSE_LABEL } from "./options/compose.ts";
import { type OneOff, RUN_LABEL } from "./options/one-off.ts";

/**
 * Turns a spec into a job that runs one container once, as for `compose run`. With `isAttached`, the
 * container is created but not started, so that the client can attach to it first.
 */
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
