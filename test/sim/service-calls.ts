import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { Service } from "../../src/model/state/rows.ts";
import type { SimManager } from "./manager.ts";

/** The calls with which simulated users change services. */

export async function createService(
  manager: SimManager,
  id: string,
  spec: ServiceSpec,
): Promise<void> {
  const args = { id, spec, fallbackName: "", registryAuth: "" };
  await manager.control.call("service.create", args, never());
}

export async function updateService(
  manager: SimManager,
  service: Service,
  spec: ServiceSpec,
): Promise<void> {
  const args = {
    ref: service.id,
    version: service.version,
    spec,
    fallbackName: "",
    registryAuth: "",
    registryAuthFrom: "",
    rollback: "",
  };
  await manager.control.call("service.update", args, never());
}

export async function removeService(
  manager: SimManager,
  { id }: Pick<Service, "id">,
): Promise<void> {
  await manager.control.call("service.remove", { ref: id }, never());
}

export function never(): AbortSignal {
  return new AbortController().signal;
}
