/** COMPAT(0.8): fields that daemons of 0.8 expect in requests. Without them, they use an older format. */

/** In a request for logs: send several lines in each message. */
export const IN_BATCHES = { inBatches: true } as const;

/** In the jobs that send and receive a volume: a list of its files precedes the data. */
export const WITH_FILE_LIST = { hasList: true } as const;
