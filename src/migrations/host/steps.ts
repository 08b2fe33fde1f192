import { meshKeys } from "./001-mesh-keys.ts";
import { taskRecords } from "./002-task-records.ts";
import { acceptRules } from "./003-accept-rules.ts";
import { proxyProtection } from "./004-proxy-protection.ts";
import type { HostStep } from "./step.ts";

/** A step's number is its place here, from 1. Data directories store that number, so only append. */
export const HOST_STEPS: readonly HostStep[] = [
  meshKeys,
  taskRecords,
  acceptRules,
  proxyProtection,
];
