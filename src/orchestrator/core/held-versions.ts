import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import { predefinedName } from "../../model/state/predefined-networks.ts";
import type { Service, ServiceSpecVersion, Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { nodeOf } from "./nodes.ts";

/**
 * Chooses the spec for new tasks while the current spec is unproven (canary.ts). A slot keeps its version
 * until the update reaches it, and a new slot gets the version that worked. An updated slot never goes
 * back by itself, because the new version may have changed its data.
 */
export class HeldVersions {
  readonly #view: StateView;
  /** By version: the earlier specs whose containers differ from the current spec, and that can still run. */
  readonly #usable: ReadonlyMap<number, ServiceSpecVersion>;
  readonly #proven: ServiceSpecVersion | undefined;

  constructor(view: StateView, service: Service) {
    this.#view = view;
    const usable = view
      .specsOfService(service.id)
      .filter(({ specVersion }) => specVersion < service.specVersion)
      .filter(({ spec }) => !sameTasks(spec, service.spec) && canRun(view, spec, service.spec))
      .sort((a, b) => a.specVersion - b.specVersion);
    this.#usable = new Map(usable.map(row => [row.specVersion, row]));
    // While a later update waits for other services, the service has no previous spec.
    this.#proven =
      service.previousSpec === null ? usable.at(-1) : this.#usable.get(service.previousSpecVersion);
  }

  /** The spec for the successor of a task, or for a new slot. Undefined for the present spec. */
  after(task: Task | undefined, nodeId: string | null): ServiceSpecVersion | undefined {
    const held = task === undefined ? this.#proven : this.#usable.get(task.specVersion);
    const node = nodeOf(this.#view, nodeId);
    const fits = node === undefined || readService(held?.spec).placement.meets(node);
    return fits ? held : undefined;
  }
}

function canRun(view: StateView, spec: ServiceSpec, present: ServiceSpec): boolean {
  return (
    readService(spec).stateful === readService(present).stateful &&
    removedParts(view, spec).length === 0
  );
}

/** Names the secrets, configs and networks of an earlier spec that were removed since. */
export function removedParts(view: StateView, spec: ServiceSpec): readonly string[] {
  const { secrets, configs, networks } = readService(spec);
  return [
    ...secrets
      .filter(({ SecretID = "" }) => view.table("secrets").get(SecretID) === undefined)
      .map(ref => `secret ${ref.SecretName}`),
    ...configs
      .filter(({ ConfigID = "" }) => view.table("configs").get(ConfigID) === undefined)
      .map(ref => `config ${ref.ConfigName}`),
    ...networks
      .filter(
        ({ Target }) =>
          predefinedName(Target) === null && view.table("networks").get(Target) === undefined,
      )
      .map(ref => `network ${ref.Target}`),
  ];
}
