import { HISTORY_OPERATIONS } from "./ops/history.ts";
import { PROBLEM_OPERATIONS } from "./ops/problems.ts";
import { PROJECT_OPERATIONS } from "./ops/projects.ts";
import { RECEIVER_OPERATIONS } from "./ops/receivers.ts";
import { USAGE_OPERATIONS } from "./ops/usage.ts";

export const ALL_STATUS_OPERATIONS = {
  ...PROBLEM_OPERATIONS,
  ...PROJECT_OPERATIONS,
  ...HISTORY_OPERATIONS,
  ...RECEIVER_OPERATIONS,
  ...USAGE_OPERATIONS,
};

export type StatusOperations = typeof ALL_STATUS_OPERATIONS;
