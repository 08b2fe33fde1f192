import { MS_PER_MINUTE } from "../../../base/units.ts";
import { labelReader } from "../../../model/service/constraint.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isRebooting } from "../../../model/state/reboot.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import type { Standby, StandbyCopy } from "../../../model/state/standby-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { standbysOf, whyNoStandbySupport } from "../../../model/volumes/standbys.ts";
import { groupOf } from "../../../model/volumes/users.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { ClusterTracker } from "../../../scheduler/core/cluster-info.ts";
import { dataRefusal } from "../../../scheduler/core/data-placement.ts";
import type { Demand } from "../../../scheduler/core/demand.ts";
import { nodeUnsuitable } from "../../../scheduler/core/explain.ts";
import { isInterrupted } from "../../../scheduler/core/filters.ts";
import { comingTo, holdRoom } from "../../../scheduler/core/held-room.ts";
import { demandOfUsers } from "../../volumes/core/move-plan.ts";

/** How long to wait for a standby's host that is down. A reboot takes less. */
const AWAITED_MS = 3 * MS_PER_MINUTE;
/** The wait during `swarmd host reboot`, which first moves the host's tasks and lets its requests end. */
const PLANNED_REBOOT_MS = 10 * MS_PER_MINUTE;

/** Judges and ranks the nodes that could hold the standby of some volumes, and run their services. */
export class Places {
  readonly #view: StateView;
  readonly #demand: Demand;
  /** The labels over which the services are spread, such as a zone. */
  readonly #spread: readonly string[];
  readonly #cluster = new ClusterTracker();

  constructor(view: StateView, names: readonly string[]) {
    this.#view = view;
    // The *users* are the services that mount these volumes. `() => false` keeps their other volumes, and
    // the users of those, out of the group.
    const group = groupOf(view, names, () => false);
    this.#demand = demandOfUsers(group);
    this.#spread = group.users.flatMap(({ service }) =>
      readService(service.spec).placement.spread.slice(0, 1),
    );
    this.#cluster.reset();
    this.#cluster.read(view, Number.POSITIVE_INFINITY);
    const [own] = standbysOf(view, names);
    // If the home is lost, all its standbys fail over at once, and their services compete for CPU and
    // memory. So first reserve what the other armed standbys need. Only those with a lower id count, so
    // that two standbys do not push each other off a node.
    for (const row of view.table("standbys").unordered()) {
      if (row.isArmed && row.copy !== null && row.homeId === own?.homeId && row.id < own.id)
        holdRoom(this.#cluster, comingTo(view, row.copy.nodeId, row));
    }
  }

  /** Why the node could not take over now. Null if it could. */
  objection(nodeId: string): string | null {
    const info = this.#cluster.get(nodeId);
    if (info === undefined) return `node ${nodeId} was removed`;
    const host = hostnameOf(info.node) || nodeId;
    if (isGone(info.node)) return `node ${host} is down`;
    const why = dataRefusal({ serviceId: "", demand: this.#demand }, info);
    return (
      whyNoStandbySupport(info.node) ??
      (why ? `node ${host} cannot run the tasks (${nodeUnsuitable(why)})` : null)
    );
  }

  /**
   * All nodes but the home, best first: those that have the data already, because any other needs a full
   * copy; then those in another zone than the home; then those with more free space.
   */
  ranked({
    homeId,
    copy,
    failover,
  }: Pick<Standby, "homeId" | "copy" | "failover">): readonly Node[] {
    // The old home of a failover comes first, and then the node with the present copy.
    const rankOf = ({ id }: Node): number =>
      2 * Number(id === failover?.fromId) + Number(id === copy?.nodeId);
    const freeOf = ({ description }: Node): number => description?.disk?.freeBytes ?? 0;
    const others = [...this.#view.table("nodes").all()].filter(({ id }) => id !== homeId);
    const home = nodeOf(this.#view, homeId);
    const readers = this.#spread.flatMap(key => labelReader(key) ?? []);
    // The number of spread labels in which the node differs from the home.
    const distanceOf = (node: Node): number =>
      readers.filter(read => home && read(node) !== read(home)).length;
    return others.sort(
      (a, b) => rankOf(b) - rankOf(a) || distanceOf(b) - distanceOf(a) || freeOf(b) - freeOf(a),
    );
  }

  /**
   * Whether to wait for the host that has the copy, because it is down or rebooting and the copy is still
   * recent. Any other host would need a full copy.
   */
  isAwaited({ nodeId, atMs }: StandbyCopy, nowMs: number): boolean {
    const node = nodeOf(this.#view, nodeId);
    return (
      node !== undefined &&
      (isGone(node) || isRebooting(node)) &&
      elapsedMs(nowMs, atMs) < (isRebooting(node) ? PLANNED_REBOOT_MS : AWAITED_MS)
    );
  }

  /** Whether the node will probably be back in a moment. */
  isAwayBriefly(nodeId: string): boolean {
    const node = nodeOf(this.#view, nodeId);
    if (node === undefined || isGone(node) || node.spec.Availability !== "active") return false;
    return node.status.state !== "ready" || isInterrupted(node);
  }
}
