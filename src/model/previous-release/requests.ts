/** COMPAT(0.8): fields that daemons of 0.8 expect in requests. Without them, they use an older format. */

/** In a request for logs: send several lines in each message. Daemons of 0.8 ignore `isPacked`. */
export const IN_BATCHES = { inBatches: true, isPacked: true } as const;

/** Whether the sender of a request for logs reads `PackedLines`. Daemons of 0.8 know only `LogLine`. */
export function takesPackedLines(request: object): boolean {
  return "isPacked" in request;
}

/** In the jobs that send and receive a volume: a list of its files precedes the data. */
export const WITH_FILE_LIST = { hasList: true } as const;
