import type { BackupView } from "../../../../model/answers/bucket-views.ts";
import type { SiteView } from "../../../../model/answers/edge-view.ts";
import { isOutage, type Problem } from "../../../../model/answers/problem.ts";
import { lacksOnlyDaemon } from "../../../../model/state/serving.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { homesOf } from "../../../../model/volumes/homes.ts";
import { usersOf } from "../../../../model/volumes/users.ts";
import {
  backupProblems,
  replacedProblems,
  unrestoredProblems,
  withRestore,
} from "../../../backups/core/problems.ts";
import { startProblems } from "../../../backups/core/start-checks.ts";
import type { TrafficBySite } from "../../../edge/core/site-traffic.ts";
import {
  releaseProblems,
  restoreProblems,
  withSuspectedRelease,
} from "../../../releases/core/problems.ts";
import { failoverProblems } from "../../../standby/core/problems/failovers.ts";
import { poolProblems } from "../../../standby/core/problems/pools.ts";
import { standbyProblems, withLiveStandby } from "../../../standby/core/problems/standbys.ts";
import {
  oldCopyProblems,
  olderDiskProblems,
  sharedDataProblems,
  unmountedDataProblems,
} from "../../../volumes/core/problems.ts";
import { pruneProblems } from "../../../volumes/core/prune-problems.ts";
import { strayProblems } from "../../../volumes/core/stray-problems.ts";
import { cloneProblems } from "./conditions.ts";
import { type CertificateSpan, expiryProblems } from "./expiry.ts";
import { forkProblems, isOfFork } from "./forks.ts";
import { hostProblems, type ManagerHealth } from "./hosts.ts";
import { http2Notes } from "./http2.ts";
import { subprojectProblems } from "./keys.ts";
import { encryptionProblems, linkProblems, networkProblems, setupProblems } from "./network.ts";
import { oldSwarmProblems } from "./old-swarm.ts";
import { receiverProblems } from "./receivers.ts";
import { serviceProblems } from "./services.ts";
import { siteProblems } from "./sites.ts";

/** The inputs of `problemsOf` that are not in the replicated state. */
export interface ProblemFacts {
  readonly nowMs: number;
  readonly managers: readonly ManagerHealth[];
  readonly sites: readonly SiteView[];
  /** Absent if it is not known. */
  readonly traffic?: TrafficBySite;
  readonly backups: readonly BackupView[];
  readonly certificates: readonly CertificateSpan[];
}

const LEVELS: readonly Problem["level"][] = ["urgent", "warning", "note"];

function rankOf(problem: Problem): number {
  return isOutage(problem) ? -1 : LEVELS.indexOf(problem.level);
}

/** All that needs attention in the cluster, the most urgent first (docs/reference/problems.md). */
export function problemsOf(view: StateView, facts: ProblemFacts): readonly Problem[] {
  const { nowMs, backups, certificates } = facts;
  // Suggests no restore for a volume whose standby is up, because the standby has newer data.
  const withStandby = withLiveStandby(view);
  // Suggests no restore if only the home's daemon is down: its containers may still write to the volume.
  const mayRun = (name: string): boolean =>
    homesOf(view, name).some(({ nodeId }) => lacksOnlyDaemon(view.table("nodes").get(nodeId)));
  const restorable = backups.filter(({ name }) => !withStandby.has(name) && !mayRun(name));
  const hasLeader = facts.managers.some(({ leader }) => leader);
  const isOutsideForks = ({ owner }: Problem): boolean => !isOfFork(view, owner);
  // Add advice to the problems of services: for a crash loop the release that may have caused it, and for
  // missing tasks the restore of their volumes.
  const ofServices = serviceProblems(view, nowMs)
    .filter(isOutsideForks)
    .map(problem => {
      if (problem.kind === "crash-loop") return withSuspectedRelease(view, problem);
      const isOwn = (volume: string): boolean =>
        usersOf(view, volume).some(({ service }) => service.spec.Name === problem.owner);
      return problem.kind === "tasks" ? withRestore(view, problem, restorable, isOwn) : problem;
    });
  const found = [
    ...replacedProblems(view),
    ...unrestoredProblems(view, restorable),
    ...hostProblems(view, { ...facts, backups: restorable }, ofServices),
    ...linkProblems(view),
    ...poolProblems(view),
    ...networkProblems(view, facts.managers),
    ...setupProblems(view, nowMs),
    ...encryptionProblems(view),
    ...cloneProblems(view, nowMs),
    ...oldCopyProblems(view),
    ...olderDiskProblems(view),
    ...sharedDataProblems(view),
    ...strayProblems(view),
    ...pruneProblems(view),
    ...unmountedDataProblems(view),
    ...standbyProblems(view, nowMs, hasLeader),
    ...failoverProblems(view, nowMs),
    ...restoreProblems(view),
    ...ofServices,
    ...releaseProblems(view, nowMs),
    ...siteProblems(view, facts, ofServices),
    ...backupProblems(
      view,
      backups.filter(({ name, isLost }) => !(isLost && withStandby.has(name))),
    ),
    ...startProblems(view, nowMs),
    ...http2Notes(view),
    ...subprojectProblems(view, nowMs),
    ...receiverProblems(view),
    ...oldSwarmProblems(view),
    ...expiryProblems(view, certificates, nowMs),
  ];
  return [...found.filter(isOutsideForks), ...forkProblems(view, nowMs)].sort(
    (a, b) => rankOf(a) - rankOf(b),
  );
}
