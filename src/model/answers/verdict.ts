/** Whether the present spec of a service works. */
export interface ServiceVerdict {
  /**
   * - `starting`: its tasks are starting, or have not run for the monitor period yet.
   * - `ready`: each replica serves or has completed.
   * - `done`: all replicas have completed.
   * - `short`: it has lacked tasks for longer than a start takes, or a task fails its checks.
   * - `looping`: a replica is in a crash loop.
   * - `failed`: it will not get its tasks unless a user intervenes.
   */
  readonly state: "starting" | "ready" | "done" | "short" | "looping" | "failed";
  readonly reason: string;
  /** The replicas that neither serve nor have done their work. 0 for jobs. */
  readonly missing: number;
}

export type NamedVerdict = ServiceVerdict & { readonly id: string; readonly name: string };

/** The reason of a job that is done without having run. */
export const NOT_RUN = "does not run";
