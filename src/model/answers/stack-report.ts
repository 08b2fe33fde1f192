import type { ServiceSpec } from "../api/service-spec.ts";

/** What a deployment does to a service. */
export interface ServiceStep {
  readonly name: string;
  /** Null if the service is new. */
  readonly before: ServiceSpec | null;
  /** Null if the service is removed. */
  readonly after: ServiceSpec | null;
}

/** What a deployment of a stack would change. */
export interface StackReport {
  readonly warnings: readonly string[];
  /** Networks, secrets and configs, as `secret shop_key`. */
  readonly created: readonly string[];
  readonly services: readonly ServiceStep[];
}
