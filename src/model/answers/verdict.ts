/** Whether the present spec of a service works. */
export interface ServiceVerdict {
  /**
   * - `starting`: its tasks are on their way, or have not run for the monitor period yet.
   * - `ready`: all replicas serve, or have done their work.
   * - `done`: all have done their work.
   * - `short`: it lacks tasks for longer than a start takes, or one fails its checks.
   * - `looping`: a replica crashes again and again.
   * - `failed`: it will not get its tasks without help.
   */
  readonly state: "starting" | "ready" | "done" | "short" | "looping" | "failed";
  readonly reason: string;
  /** The replicas that neither serve nor have done their work. 0 for jobs. */
  readonly missing: number;
}

export type NamedVerdict = ServiceVerdict & { readonly id: string; readonly name: string };
