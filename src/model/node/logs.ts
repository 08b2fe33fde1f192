/** Where a log line comes from. */
export interface LogOrigin {
  readonly taskId: string;
  readonly nodeId: string;
  /** Further attributes of the log driver ("details"). Lines with equal ones mostly share the object. */
  readonly attrs: Readonly<Record<string, string>>;
}

/** One log line (or part of one) of a task's container. */
export interface LogMessage extends LogOrigin {
  readonly stream: "stdout" | "stderr";
  /** Nanoseconds since 1970; 0 if unknown. */
  readonly timestampNs: bigint;
  readonly data: Uint8Array;
}

/** Lines that have arrived together. Logs travel in batches, because a promise costs more than a line. */
export type LogBatch = readonly LogMessage[];

/** Returns `compute` with a memory: it runs again for a task only when the task's attributes change. */
export function byOrigin<T>(compute: (origin: LogOrigin) => T): (origin: LogOrigin) => T {
  const known = new Map<string, { readonly attrs: LogOrigin["attrs"]; readonly value: T }>();
  return origin => {
    const last = known.get(origin.taskId);
    if (last?.attrs === origin.attrs) return last.value;
    const value = compute(origin);
    known.set(origin.taskId, { attrs: origin.attrs, value });
    return value;
  };
}
