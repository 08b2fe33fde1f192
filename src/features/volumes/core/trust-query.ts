import type { FoundVolume } from "../../../model/node/volume-work.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume, VolumeFields } from "../../../model/state/volume-rows.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import { hostOfNewer } from "../../../model/volumes/trust.ts";
import { answeringNodes } from "./search.ts";

/**
 * After an older cluster state was restored, a volume may have moved since the state was saved. So each
 * home starts with the *trust* `unverified`. `VolumeMarker` asks the nodes for their copies, and this file
 * decides whether the home is `verified` or `outdated`. The evidence is each copy's *mark*, a file that
 * says `home INDEX` or `left INDEX`. For example, a home with the mark `home 100` is outdated if another
 * node's copy has `home 250` (docs/design/volumes.md).
 */

/** The homes that the leader checks next, and the nodes that it asks about them. */
export interface TrustQuery {
  readonly homes: readonly SlotVolume[];
  /** The ids of the homes that are unverified, and whose nodes can answer now. */
  readonly due: ReadonlySet<string>;
  readonly nodeIds: readonly string[];
  /** Whether `nodeIds` are all nodes that can be reached. */
  readonly asksAll: boolean;
}

function canAnswer({ description }: Node): boolean {
  return description?.isEngineLost !== true;
}

/** Plans the next check. `heard` has the ids of the nodes that have answered since they connected. */
export function nextTrustQuery(view: StateView, heard: ReadonlySet<string>): TrustQuery {
  const homes = view
    .table("volumes")
    .unordered()
    .filter(row => readVolume(row).trust !== "certain");
  if (homes.length === 0) return { homes, due: new Set(), nodeIds: [], asksAll: false };
  const nodes = view.table("nodes");
  const isDue = (home: SlotVolume): boolean =>
    readVolume(home).trust === "unverified" && isUp(nodes.get(home.nodeId));
  const due = new Set(homes.filter(isDue).map(({ id }) => id));
  // Wait while a node's state is unknown: the node will soon connect or be marked as down.
  const asksAll =
    due.size > 0 && nodes.unordered().every(({ status }) => status.state !== "unknown");
  const asked = answeringNodes(view).filter(node => {
    return canAnswer(node) && (asksAll || !heard.has(node.id));
  });
  return { homes, due, nodeIds: asked.map(({ id }) => id), asksAll };
}

function isUp(node: Node | undefined): boolean {
  return node?.status.state === "ready" && canAnswer(node);
}

interface Copy extends FoundVolume {
  readonly nodeId: string;
}

/** Updates the trust of the query's homes. `answers` has the replies that have arrived, by node id. */
export function trustChanges(
  view: StateView,
  { homes, due, nodeIds, asksAll }: TrustQuery,
  answers: ReadonlyMap<string, { readonly volumes: readonly FoundVolume[] }>,
): readonly Change[] {
  const found = [...answers].flatMap(([nodeId, { volumes }]) => {
    return volumes.flatMap(volume =>
      volume.isGlobal || volume.isRemote ? [] : { ...volume, nodeId },
    );
  });
  const copies = Map.groupBy(found, ({ name }) => name);
  const isComplete = asksAll && nodeIds.every(id => answers.has(id));
  return [...Map.groupBy(homes, ({ name }) => name)].flatMap(([name, rows]) => {
    const byNode = new Map(copies.get(name)?.map(copy => [copy.nodeId, copy]));
    // With several homes, each replica has its own data, so no other copy is a newer state of it.
    const rivals = homesOf(view, name).length > 1 ? [] : [...byNode.values()];
    return rows.flatMap((home): readonly Change[] => {
      const { version, createdAtMs, updatedAtMs, ...fields } = home;
      const others = rivals.filter(({ nodeId }) => nodeId !== home.nodeId);
      if (due.has(home.id) && !isComplete) return [];
      const row = due.has(home.id)
        ? firstVerdict(fields, byNode.get(home.nodeId), others)
        : revisedVerdict(fields, others, hostOfNewer(view, home) !== null);
      return row === null ? [] : [{ op: "update", table: "volumes", row, ifVersion: version }];
    });
  });
}

/** The copy that most recently became the home after the index `since`, according to its mark. */
function laterHome(others: readonly Copy[], since: number): Copy | undefined {
  const indexOf = ({ mark }: Copy): number => (mark?.isLeft === false ? mark.index : 0);
  return others.filter(copy => indexOf(copy) > since).sort((a, b) => indexOf(b) - indexOf(a))[0];
}

/**
 * The most recently changed copy among those changed since `atMs`. Times come from different clocks, so
 * they count only where the marks are inconclusive, and can only ever make a task wait.
 */
function laterData(others: readonly Copy[], since: number, atMs: number): Copy | undefined {
  // A copy without a mark counts if it has data (`changedAtMs` is 0 for an empty one). A copy with a mark
  // counts if it was left after the index `since`.
  const isSuspect = ({ mark, changedAtMs }: Copy): boolean =>
    mark === undefined
      ? changedAtMs > 0 && changedAtMs >= atMs
      : mark.isLeft && mark.index > since && changedAtMs > atMs;
  return others.filter(isSuspect).sort((a, b) => b.changedAtMs - a.changedAtMs)[0];
}

/** The first verdict on a home, once all nodes have answered. `own` is the copy on the home's node. */
function firstVerdict(
  { mark: recorded, ...home }: VolumeFields,
  own: Copy | undefined,
  others: readonly Copy[],
): VolumeFields {
  const isLeft = own?.mark?.isLeft === true;
  // `since` is the index at which this copy became the home. A `left` mark does not tell that, so the mark
  // in the restored record is used instead.
  const mark = isLeft ? recorded : own?.mark;
  const since = Math.max(mark?.index ?? 0, recorded?.index ?? 0);
  const newer = laterHome(others, since) ?? laterData(others, since, own?.changedAtMs ?? 0);
  const trust = isLeft || newer !== undefined ? "outdated" : "verified";
  return { ...home, ...(mark && { mark }), trust, ...(newer && { newerOn: newer.nodeId }) };
}

/**
 * Checks a home again when further nodes answer, or while its own node is away. The times of its files are
 * not compared, because tasks may have written to it by now. Null if nothing changes.
 *
 * If a node with a newer copy is already known (`knowsNewer`), the verdict stays.
 */
function revisedVerdict(
  home: VolumeFields,
  others: readonly Copy[],
  knowsNewer: boolean,
): VolumeFields | null {
  if (knowsNewer) return null;
  const since = home.mark?.index ?? 0;
  const isOutdated = readVolume(home).trust === "outdated";
  // For a home that is already known to be outdated, a copy with data and no mark is a candidate too.
  const unmarked = isOutdated ? others.filter(({ mark }) => mark === undefined) : [];
  const newer = laterHome(others, since) ?? laterData(unmarked, since, 0);
  return newer === undefined ? null : { ...home, trust: "outdated", newerOn: newer.nodeId };
}
