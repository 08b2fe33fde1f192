import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { perTaskVolume } from "../local-volumes.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, oneOf, type ServiceOption } from "./option.ts";
import { isStateful } from "./stateful.ts";

/** The label `swarmd.data`, which says what a service's tasks do when the node with their volumes is away. */

export const DATA_LABEL = "swarmd.data";
export const STANDBY_VALUE = "standby";

/** Whether the label makes the tasks wait for their data. `standby` implies `keep`. */
export function saysKeep(labels: Labels = {}): boolean {
  return labels[DATA_LABEL] === "keep" || labels[DATA_LABEL] === STANDBY_VALUE;
}

/**
 * What a task does if the node with its local volumes cannot run it:
 * - `keep`: it waits for that node.
 * - `prefer`: there is no label. It waits for the volumes that it keeps by default
 *   (src/model/volumes/default-keep.ts). Without such, it starts on another node with empty volumes.
 * - `disposable`: it runs on any node, because its data does not matter.
 */
export type DataRule = "keep" | "prefer" | "disposable";

function ruleIn(labels: Labels): DataRule {
  const value = labels[DATA_LABEL];
  if (saysKeep(labels) || isStateful(labels)) return "keep";
  return value === "disposable" ? value : "prefer";
}

export const DATA: ServiceOption<DataRule> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  // Conflicts come from the mounts instead, because any service may mount a volume that another one keeps.
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: DATA_LABEL,
      ...oneOf("keep", STANDBY_VALUE, "disposable"),
      effect:
        "Tasks run only on the node that has their local volumes, and wait for it (keep) or fail " +
        "over to a copy on another node (standby). Or they run anywhere (disposable). Default: keep " +
        "in a compose project, and for any service with one replica. Otherwise, replicas only prefer " +
        "their nodes.",
    },
  ],
  read: ruleIn,
  refuse: service => {
    const value = service.labels[DATA_LABEL];
    if (value === "disposable" && service.stateful) {
      throw refusal(`label ${DATA_LABEL}=disposable: a stateful service always keeps its data`);
    }
    const perTask = saysKeep(service.labels) ? perTaskVolume(service) : null;
    if (perTask === null) return;
    throw refusal(`label ${DATA_LABEL}=${value}: volume ${perTask} has another name in each task`);
  },
};
