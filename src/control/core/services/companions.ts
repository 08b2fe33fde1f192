import type { NamedSpec, ServiceMode, ServiceSpec } from "../../../model/api/service-spec.ts";
import { fieldsOf } from "../../../model/api/untrusted.ts";
import { refusal } from "../../../model/api/validate-errors.ts";
import { withNetworks } from "../../../model/service/edit-spec.ts";
import { WITH_LABEL } from "../../../model/service/options/companion.ts";
import { readService } from "../../../model/service/read-service.ts";
import { runsContinuously } from "../../../model/service/role.ts";
import { apiSpecOf } from "../../../model/service/stopped-spec.ts";
import type { Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * A *companion* has one task beside each task of its main service, and shares that task's network. Returns
 * its spec in the form for storage: with the mode of its main service, and without the main service's
 * networks, which clients may send. Other specs stay unchanged. Throws invalid_argument if the service
 * cannot be a companion.
 *
 * @param given - the spec from the client. Only there, the number of replicas may be absent.
 */
export function withMainService(view: StateView, spec: NamedSpec, given: unknown): NamedSpec {
  const { main: name, networks, labels } = readService(spec);
  if (name === null) return spec;
  const main = view.serviceByName(name);
  if (main === undefined) {
    // The services of a stack come in any order.
    if (stackOf(labels) !== "") return withNetworks(spec, []);
    throw refusal(`service ${name} not found: label ${WITH_LABEL} needs the name of a service`);
  }
  checkMain(spec, main);
  const own = new Set(readService(main.spec).networks.map(({ Target }) => Target));
  const others = networks.filter(({ Target }) => !own.has(Target));
  const Mode = modeOfCompanion(spec, apiSpecOf(main), fieldsOf(fieldsOf(given)["Mode"]));
  return { ...withNetworks(spec, others), Mode };
}

function checkMain({ Name: name }: ServiceSpec, { spec: main }: Service): void {
  if (main.Name === name) throw refusal(`service ${name} cannot be its own companion`);
  const next = readService(main).main;
  if (next !== null) {
    throw refusal(
      `service ${main.Name} is a companion of service ${next}: use label ${WITH_LABEL}=${next} ` +
        `for service ${name}, too`,
    );
  }
  if (!runsContinuously(main)) {
    throw refusal(`service ${main.Name} runs as a job, and jobs cannot have companions`);
  }
}

/** The main service's mode. Refuses a request for another number of tasks. Jobs are refused later. */
function modeOfCompanion(
  spec: ServiceSpec,
  main: ServiceSpec,
  given: Readonly<Record<string, unknown>>,
): ServiceMode {
  if (readService(spec).isJob) return spec.Mode ?? {};
  const askedReplicas = fieldsOf(given["Replicated"])["Replicas"] ?? undefined;
  const isGlobal = given["Global"] !== undefined && given["Global"] !== null;
  // With autoscaling, accept any number: clients send back what they have read, which may be stale.
  const isAutoscaled = readService(main).scale !== null;
  const differsFromMain =
    (askedReplicas !== undefined &&
      askedReplicas !== main.Mode?.Replicated?.Replicas &&
      !isAutoscaled) ||
    (isGlobal && main.Mode?.Global === undefined);
  if (!differsFromMain) return main.Mode ?? {};
  throw refusal(
    `service ${spec.Name} has one task for each task of service ${main.Name}: ` +
      `scale service ${main.Name} instead`,
  );
}

/** Refuses an update of a main service after which it could not have companions. */
export function checkCompanions(
  view: StateView,
  { spec: { Name = "" } }: Service,
  next: ServiceSpec,
): void {
  const companions = view.companionsOf(Name).map(({ spec }) => spec.Name);
  const isCompanion = readService(next).main !== null;
  if (companions.length === 0 || (runsContinuously(next) && !isCompanion)) return;
  const what = isCompanion ? "be a companion itself" : "run on a schedule";
  throw refusal(
    `service ${Name} has companions (${companions.join(", ")}) and cannot ${what}: remove them first`,
  );
}
