import type { ServiceCheck } from "../control/context.ts";
import { CORE_OPERATIONS } from "../control/operations.ts";
import { ALL_BACKUP_OPERATIONS } from "../features/backups/operations.ts";
import { ALL_EDGE_OPERATIONS } from "../features/edge/operations.ts";
import { FORK_OPERATIONS } from "../features/forks/operations.ts";
import { ALL_RELEASE_OPERATIONS } from "../features/releases/operations.ts";
import { standbyNotes } from "../features/standby/core/plan-notes.ts";
import { ALL_STATUS_OPERATIONS } from "../features/status/operations.ts";
import { volumeWarnings } from "../features/volumes/core/warnings.ts";
import { ALL_VOLUME_OPERATIONS } from "../features/volumes/operations.ts";
import { checkCopies } from "../features/volumes/ops/volume-reports.ts";

/** All control operations by name. The names are the same for managers of every release. */
export const OPERATIONS = {
  ...CORE_OPERATIONS,
  ...ALL_VOLUME_OPERATIONS,
  ...ALL_BACKUP_OPERATIONS,
  ...ALL_EDGE_OPERATIONS,
  ...ALL_RELEASE_OPERATIONS,
  ...FORK_OPERATIONS,
  ...ALL_STATUS_OPERATIONS,
};

export type Operations = typeof OPERATIONS;

export const SERVICE_CHECKS: readonly ServiceCheck[] = [
  ({ view }, service, before) => volumeWarnings(view, service, before),
  ({ view, nowMs }, service) => standbyNotes(view, service, nowMs),
  checkCopies,
];
