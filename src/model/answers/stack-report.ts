import type { ServiceStep } from "./stack-views.ts";

/** What a deployment of a stack would change. */
export interface StackReport {
  readonly warnings: readonly string[];
  /** New networks, and new or changed secrets and configs: `secret shop_key`. */
  readonly created: readonly string[];
  readonly services: readonly ServiceStep[];
}
