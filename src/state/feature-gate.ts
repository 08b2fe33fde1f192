import { SwarmError } from "../base/errors.ts";
import type { StateView } from "../model/state/view.ts";
import { firstUnknown, managerWithout } from "../model/validation/state-features.ts";

/**
 * Keeps the log readable for all managers. On the leader, it refuses changes that a manager could not
 * read, and new managers that could not read the log. A feature names content of the state that older
 * releases cannot read.
 */
export class FeatureGate {
  readonly #view: StateView;
  /**
   * Features of changes that were proposed here. They may be in the log before they are in the
   * state.
   */
  readonly #proposed = new Set<string>();
  /** By node id, the features that each joining manager can read. */
  readonly #joining = new Map<string, readonly string[]>();

  constructor(view: StateView) {
    this.#view = view;
  }

  /**
   * Call this before a change is proposed. Throws failed_precondition if a manager cannot read it.
   */
  propose(features: readonly string[]): void {
    // The transaction that founds a cluster creates the first node, whose row lists what it can read.
    const isFounding = this.#view.table("nodes").size === 0;
    for (const feature of isFounding ? [] : features) {
      const manager = this.#joiningWithout(feature) ?? managerWithout(this.#view, feature);
      if (manager !== null) {
        throw new SwarmError(
          "failed_precondition",
          `manager ${manager} runs an older swarmd, which cannot read "${feature}" in the cluster's ` +
            "state: upgrade swarmd on that host, then try again",
          { manager, feature },
        );
      }
    }
    for (const feature of features) this.#proposed.add(feature);
  }

  /**
   * Call this before a manager becomes a member. `known` lists the features that it can read. Throws
   * failed_precondition if the log uses any other. Call the returned function when the join has ended.
   */
  admit(nodeId: string, known: readonly string[]): () => void {
    const [cluster] = this.#view.table("cluster").all();
    const held = [...(cluster?.stateFeatures ?? []), ...this.#proposed];
    const missing = firstUnknown(held, known);
    if (missing !== null) {
      throw new SwarmError(
        "failed_precondition",
        `this node's swarmd is too old for the cluster, whose state holds "${missing}": upgrade ` +
          "swarmd on this host, then let it join as a manager",
        { feature: missing },
      );
    }
    this.#joining.set(nodeId, known);
    return () => void this.#joining.delete(nodeId);
  }

  #joiningWithout(feature: string): string | null {
    for (const [nodeId, known] of this.#joining) if (!known.includes(feature)) return nodeId;
    return null;
  }
}
