import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { recreated } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Service } from "../../../model/state/rows.ts";
import { type Moment, updateServiceChanges } from "./service-rows.ts";

/** The changes that stop, start and restart a service. Its containers stay, and so does its definition. */

export function stopChanges(service: Service, moment: Moment): readonly Change[] {
  const { spec } = service;
  return updateServiceChanges(service, { spec, isStopped: true, updateStatus: null }, moment);
}

/** @param spec - a new spec to start with, as for scaling a stopped service. */
export function startChanges(
  service: Service,
  moment: Moment,
  spec: NamedSpec = service.spec,
): readonly Change[] {
  return updateServiceChanges(service, { spec, isStopped: false, updateStatus: null }, moment);
}

/** Starts all tasks again, one at a time. A job runs again. */
export function restartChanges(service: Service, moment: Moment): readonly Change[] {
  const { spec } = service;
  const update = readService(spec).keepsContainer
    ? { spec, isRestart: true }
    : { spec: recreated(spec) };
  return updateServiceChanges(service, { ...update, updateStatus: null }, moment);
}
