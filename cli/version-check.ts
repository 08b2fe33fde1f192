import type { IncomingHttpHeaders } from "node:http";
import { CLUSTER_VERSION_HEADER } from "../src/model/api/answer-notes.ts";
import {
  compareVersions,
  type MinorVersion,
  minorOf,
  OWN_VERSION,
} from "../src/model/state/versions.ts";
import { CliError } from "./errors.ts";

/** The command works with a cluster of its own minor release. `ApiClient` applies this rule. */

/** What the answer of a daemon says about releases. */
export interface Versions {
  readonly daemon: MinorVersion;
  /** Only a working manager of 0.9 or later knows it. For other daemons, it is their own version. */
  readonly cluster: MinorVersion;
}

/**
 * The commands that work with every release. A user needs them to look at a cluster before an upgrade,
 * and to finish or repair an upgrade that has stopped half-way.
 */
const FOR_ALL_RELEASES = new Set([
  ...["upgrade", "version", "status", "backup", "info", "debug", "host ssh"],
  ...["init", "join", "join-token", "leave", "unlock", "unlock-key"],
  ...["node ls", "node inspect", "node update", "node promote", "node demote", "node rm"],
]);

/** `words` name a command without aliases, such as `["node", "ls"]`. */
export function worksWithAllReleases(words: readonly string[]): boolean {
  return FOR_ALL_RELEASES.has(words.join(" ").replace(/^swarm /, ""));
}

/** Null for an answer of an Engine, also if the daemon has passed it on. */
export function versionsIn(headers: IncomingHttpHeaders): Versions | null {
  const daemon = minorOf(/^swarmd\/(\S+)/.exec(String(headers["server"]))?.[1] ?? "");
  if (daemon === null) return null;
  return { daemon, cluster: minorOf(String(headers[CLUSTER_VERSION_HEADER])) ?? daemon };
}

/** The refusal that says what to install. Null if this command works with these versions. */
export function versionFault(versions: Versions | null): CliError | null {
  if (versions === null) return null;
  const { daemon, cluster } = versions;
  const refusal = (fact: string, cure: string): CliError =>
    new CliError(`this command is swarmd ${OWN_VERSION}, but ${fact}.\n${cure}`);
  const newest = compareVersions(daemon, cluster) > 0 ? daemon : cluster;
  if (compareVersions(newest, OWN_VERSION) > 0) {
    // The command keeps working until the cluster's version has risen.
    if (cluster === OWN_VERSION) return null;
    return refusal(`the cluster runs ${newest}`, `Install swarmd ${newest} on this machine`);
  }
  if (daemon !== OWN_VERSION) {
    const cure = `Upgrade the hosts with \`swarmd upgrade\`, or install swarmd ${daemon} on this machine`;
    return refusal(`the daemon runs ${daemon}`, cure);
  }
  if (cluster === OWN_VERSION) return null;
  return refusal(
    `the cluster's version is still ${cluster}`,
    "Finish the upgrade with `swarmd upgrade`, and remove lost managers (`swarmd node ls`). " +
      "Right after an upgrade or a restore, try again in a moment",
  );
}
