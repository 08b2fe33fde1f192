/** The HTTP headers in which swarmd sends what the JSON of Docker's API has no field for. */

/** What is missing in the result. The value is percent-encoded, and the header may be repeated. */
export const WARNING_HEADER = "swarmd-warning";
/** The id of an export of a volume, by which the client learns why its archive broke off. */
export const EXPORT_HEADER = "swarmd-export";
/** The time of the exported backup, in epoch milliseconds. */
export const BACKUP_TIME_HEADER = "swarmd-backup-time";
/** The cluster's version, such as `0.9`. Only managers send it. The daemon's own version is in `Server`. */
export const CLUSTER_VERSION_HEADER = "swarmd-cluster-version";
/** The kind of refusal, for clients that react to it. Servers set it from `details.refusal` of the error. */
export const REFUSAL_HEADER = "swarmd-refusal";

/** Refusals that the HTTP status does not tell apart. */
const REFUSALS = [
  "outdated",
  "no-leader",
  "worker",
  "node-not-down",
  "only-labels",
  "keeps-mode",
  "job-running",
  "backup-outdated",
  "backup-running",
  "image-coming",
] as const;

export type Refusal = (typeof REFUSALS)[number];

/** Parts of the messages of Docker's own swarm, which sends no header. A takeover talks to it. */
const DOCKER_TEXTS: readonly (readonly [Refusal, string])[] = [
  ["outdated", "update out of sequence"],
  ["no-leader", "The swarm does not have a leader"],
  ["worker", "Worker nodes can't be used"],
];

/** The kind of refusal in a response: from `REFUSAL_HEADER`, or from the message if that is absent. */
export function readRefusal(header: unknown, message: string): Refusal | null {
  if (header !== undefined) return REFUSALS.find(refusal => refusal === header) ?? null;
  return DOCKER_TEXTS.find(([, text]) => message.includes(text))?.[0] ?? null;
}

/** Whether the error of a client, or one of its causes, has this refusal. */
export function isRefusal(error: unknown, refusal: Refusal): boolean {
  if (!(error instanceof Error)) return false;
  return ("refusal" in error && error.refusal === refusal) || isRefusal(error.cause, refusal);
}
