/**
 * Decides which replicas of a site are *ejected*: taken out of the reverse proxy's rotation because they
 * fail their checks. An ejected replica keeps running, and gets traffic again when it answers.
 */

/**
 * The result of checking a replica. It is `fails` after two failed checks in a row, or after one if the
 * replica is already ejected.
 */
export type ReplicaResult =
  { readonly state: "answers" | "unknown" } | { readonly state: "fails"; readonly reason: string };

export interface Replica {
  readonly taskId: string;
  /** Why the replica currently gets no traffic. Null if it gets traffic. */
  readonly ejection: string | null;
  readonly result: ReplicaResult;
}

/**
 * The new `ejection` of each replica, by task id. A failing replica is ejected only while another answers,
 * and never more than half of them: the others must carry the load.
 */
export function ejectionsOf(replicas: readonly Replica[]): ReadonlyMap<string, string | null> {
  const hasCheckedActiveReplica = replicas.some(
    ({ result, ejection }) => result.state !== "unknown" && ejection === null,
  );
  // If no replica answers, all get traffic again. That needs a result from one that has traffic now.
  const allFail =
    hasCheckedActiveReplica && replicas.every(({ result }) => result.state !== "answers");
  // At the limit, the replicas that are already ejected come first.
  const ejected = new Set(
    replicas
      .filter(replica => !allFail && reasonToEject(replica) !== null)
      .sort((a, b) => Number(b.ejection !== null) - Number(a.ejection !== null))
      .slice(0, Math.floor(replicas.length / 2)),
  );
  return new Map(
    replicas.map(replica => [replica.taskId, ejected.has(replica) ? reasonToEject(replica) : null]),
  );
}

/** An ejected replica keeps its first reason until it answers again. */
function reasonToEject({ result, ejection }: Replica): string | null {
  if (result.state === "answers") return null;
  return ejection ?? (result.state === "fails" ? result.reason : null);
}
