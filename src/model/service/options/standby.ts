import { refusal } from "../../api/validate-errors.ts";
import { hasSlotVolumes } from "../local-volumes.ts";
import { DATA_LABEL, STANDBY_VALUE } from "./data.ts";
import { type CheckedService, NO_CLAIMS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const STANDBY_LABEL = `${DATA_LABEL}=${STANDBY_VALUE}`;

/** Why the service cannot have a standby. Null if it can. */
function reasonAgainst(service: CheckedService): string | null {
  if (service.stateful) return "a stateful service replicates its data itself";
  if (service.isGlobal) return "the tasks of a global service stay on their nodes";
  return hasSlotVolumes(service) ? "the names of its volumes must not contain templates" : null;
}

/** Whether the service has `swarmd.data=standby`. For all other purposes, that is `keep`. */
export const STANDBY: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: hasStandby => (hasStandby ? ["standbys"] : []),
  labels: [],
  read: labels => labels[DATA_LABEL] === STANDBY_VALUE,
  refuse: service => {
    const reason = service.labels[DATA_LABEL] === STANDBY_VALUE ? reasonAgainst(service) : null;
    if (reason !== null) throw refusal(`label ${STANDBY_LABEL}: ${reason}`);
  },
};
