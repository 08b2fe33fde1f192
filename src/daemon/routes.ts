import { CORE_ROUTES } from "../api/routes/table.ts";
import { BACKUP_ARCHIVE_ROUTES } from "../features/backups/routes/backup-archives.ts";
import { BUCKET_ROUTES } from "../features/backups/routes/bucket.ts";
import { EDGE_ROUTES } from "../features/edge/routes.ts";
import { FORK_ROUTES } from "../features/forks/routes.ts";
import { STACK_ROUTES } from "../features/releases/routes.ts";
import { HISTORY_ROUTES } from "../features/status/routes/history.ts";
import { PROBLEM_ROUTES } from "../features/status/routes/problems.ts";
import { PROJECT_ROUTES } from "../features/status/routes/projects.ts";
import { RECEIVER_ROUTES } from "../features/status/routes/receivers.ts";
import { USAGE_ROUTES } from "../features/status/routes/usage.ts";
import { VOLUME_ARCHIVE_ROUTES } from "../features/volumes/routes/volume-archives.ts";
import { VOLUME_ROUTES } from "../features/volumes/routes/volumes.ts";

/** All routes that swarmd answers. The others go to the Engine. */
export const API_ROUTES = [
  ...CORE_ROUTES,
  ...VOLUME_ROUTES,
  ...VOLUME_ARCHIVE_ROUTES,
  ...BUCKET_ROUTES,
  ...BACKUP_ARCHIVE_ROUTES,
  ...EDGE_ROUTES,
  ...STACK_ROUTES,
  ...FORK_ROUTES,
  ...PROBLEM_ROUTES,
  ...PROJECT_ROUTES,
  ...HISTORY_ROUTES,
  ...RECEIVER_ROUTES,
  ...USAGE_ROUTES,
] as const;

type NameOf<R> = R extends {
  readonly method: infer M extends string;
  readonly pattern: infer P extends string;
}
  ? `${M} ${P}`
  : never;

/** A route's method and pattern, such as "GET /services/{ref}". */
export type RouteName = NameOf<(typeof API_ROUTES)[number]>;
