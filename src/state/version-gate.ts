import { SwarmError } from "../base/errors.ts";
import { noveltiesOf } from "../model/service/options/all-options.ts";
import { readService } from "../model/service/read-service.ts";
import { type Change, fieldsFor } from "../model/state/change.ts";
import {
  clusterVersion,
  compareVersions,
  isNeighbour,
  type MinorVersion,
  nodesHoldingBack,
  OWN_VERSION,
  versionText,
  whyNotYet,
} from "../model/state/versions.ts";
import type { StateView } from "../model/state/view.ts";
import { requirementsOf } from "./core/requirements.ts";

/**
 * Keeps the log readable for all managers. On the leader, it refuses changes that must wait for the
 * cluster's version, and new managers that could not read the log.
 */
export class VersionGate {
  readonly #view: StateView;
  /** The last version that was proposed here. It may be in the log before it is in the state. */
  #proposed: MinorVersion | null = null;
  /** The managers that are about to become members. */
  readonly #joining = new Set<{ readonly version: MinorVersion }>();

  constructor(view: StateView) {
    this.#view = view;
  }

  /**
   * Call this before changes are proposed. Returns what their log entry must require of its readers. Throws
   * failed_precondition if a manager would misread them.
   */
  propose(changes: readonly Change[]): readonly string[] {
    for (const change of changes) this.#checkService(change);
    const version = changes
      .map(change => fieldsFor("cluster", change)?.clusterVersion)
      .findLast(written => written !== undefined);
    const [cluster] = this.#view.table("cluster").all();
    if (version === undefined || version === cluster?.clusterVersion) {
      // The log is read in order, so the entry that raised the version has stopped older managers.
      return cluster === undefined || cluster.clusterVersion ? [] : requirementsOf(cluster);
    }
    if (cluster !== undefined) this.#checkRise(version);
    this.#proposed = version;
    return requirementsOf({ clusterVersion: version });
  }

  /**
   * Call this before a manager becomes a member, and dispose of the result when the join has ended. Throws
   * failed_precondition if its release does not fit the cluster.
   */
  admit(version: MinorVersion): Disposable {
    const needed = this.#proposed ?? clusterVersion(this.#view);
    const isOlder = compareVersions(version, needed) < 0;
    if (isOlder || !isNeighbour(version)) {
      throw new SwarmError(
        "failed_precondition",
        `this node's swarmd (${versionText(version)}) is too ${isOlder ? "old" : "new"} for the cluster ` +
          `(${needed}): install swarmd ${OWN_VERSION} on this host, then let it join as a manager`,
      );
    }
    const manager = { version };
    this.#joining.add(manager);
    return { [Symbol.dispose]: () => void this.#joining.delete(manager) };
  }

  #checkService(change: Change): void {
    const spec = fieldsFor("services", change)?.spec;
    if (spec === undefined) return;
    for (const { name, version } of noveltiesOf(readService(spec))) {
      const reason = whyNotYet(this.#view, version);
      if (reason === null) continue;
      throw new SwarmError("failed_precondition", `${name} need swarmd ${version}, but ${reason}`);
    }
  }

  /** A manager may have joined since the planner has decided to raise the version. */
  #checkRise(version: MinorVersion): void {
    const isHeldBack =
      nodesHoldingBack(this.#view, version).length > 0 ||
      [...this.#joining].some(manager => compareVersions(manager.version, version) < 0);
    if (isHeldBack || compareVersions(version, clusterVersion(this.#view)) < 0)
      throw new SwarmError("failed_precondition", `the cluster's version cannot become ${version}`);
  }
}
