import { listed } from "../../base/text.ts";
import { hostnameOf, type Node, type Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeMove } from "../../model/state/volume-rows.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { type Hold, holdText } from "../../model/volumes/holds.ts";
import { homesOf, hostOfVolume, isHome, recordOn } from "../../model/volumes/homes.ts";
import type { DataNeed } from "./data-need.ts";

/**
 * The messages that tell users why a task waits for its volumes, or starts without their data. The "home"
 * of a volume is the node whose copy is in use. A copy on any other node is "old".
 */

/** The limit of volume names in a message, because each waiting task stores it. */
const NAMES_MAX = 10;

interface Home {
  readonly nodeId: string;
  readonly volumes: readonly string[];
}

/** Why a task waits for one node. `refusal` says why that node does not take it. */
export function homeWait(view: StateView, task: Task, home: Home, refusal: string): string {
  const { nodeId, volumes } = home;
  const node = view.table("nodes").get(nodeId);
  // A stateful replica is tied to its node even without volumes, so that it never runs twice.
  const reason =
    volumes.length === 0
      ? `it may still run ${task.serviceName}.${task.slot}`
      : `it has ${volumesText(volumes)}`;
  const state = (node && unavailableState(node)) ?? refusal;
  const wait = waitReason("home", { node: hostOf(view, home), state, reason });
  if (node === undefined || !mayHaveJoinedAgain(view, node)) return wait;
  return `${wait}. If the host has joined again, remove its old entry: swarmd node rm ${nodeId}`;
}

export function volumesText(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return `${names.length === 1 ? "volume" : "volumes"} ${names.slice(0, NAMES_MAX).join(", ")}${more}`;
}

function hostOf(view: StateView, { nodeId, volumes: [name = ""] }: Home): string {
  const node = view.table("nodes").get(nodeId);
  const volume = recordOn(view, nodeId, name);
  return (node && hostnameOf(node)) || (volume && hostOfVolume(view, volume)) || nodeId;
}

/** Whether another node has the same host name, and may be the same host. */
function mayHaveJoinedAgain(view: StateView, node: Node): boolean {
  if (node.status.state !== "down") return false;
  const namesakes = view.nodesByHostname(hostnameOf(node));
  return namesakes.some(({ id, status }) => id !== node.id && status.state === "ready");
}

/** The state that keeps the node from taking tasks, for users. Null if it takes them. */
function unavailableState({ status, spec, description }: Node): string | null {
  if (status.state !== "ready") return status.state;
  if (status.restarts) return "restarting";
  if (description?.isEngineLost) return "its Engine does not answer";
  if (spec.Availability === "active") return null;
  return spec.Availability === "drain" ? "drained" : "paused";
}

export function moveWait(view: StateView, { names, toId }: VolumeMove): string {
  const node = hostOf(view, { nodeId: toId, volumes: names });
  return waitReason("move", { volumes: volumesText(names), node });
}

export function holdWait(hold: Hold): string {
  return waitReason("hold", { reason: holdText(hold) });
}

/** Why a task waits whose volumes have their homes on several nodes, so that no node has them all. */
export function splitWait(view: StateView, homes: DataNeed["homes"]): string {
  const copies = [...homes].flatMap(([nodeId, volumes]) => {
    return volumes.map(name => `${hostOf(view, { nodeId, volumes })}/${name}`);
  });
  return waitReason("split", { volumes: listed(copies.sort()) });
}

export function oldCopyWait(view: StateView, copy: SlotVolume): string {
  return waitReason("oldCopy", { volume: `${hostOfVolume(view, copy)}/${copy.name}` });
}

/**
 * Tells users which data a task does not get on this node. Null if it gets all of it. For each volume:
 * - If the data stays behind on another node, the note names that node, and what the task gets instead.
 * - If there is no such node but the copy here is old, the note says that.
 *
 * Replicas with a copy each (`isSpread`) change nodes in order to spread. They get a note only if the node
 * of their last run has become unavailable.
 */
export function volumeNoteOn(
  view: StateView,
  node: Node,
  need: DataNeed,
  lastRun: Task | undefined,
): string | null {
  const notes = [...need.kept, ...need.plain].flatMap(name => {
    const here = recordOn(view, node.id, name);
    const isAtHome = here !== undefined && isHome(here);
    // `home` is the home whose data the task leaves behind, if any: preferably that of its last run.
    const otherHomes = homesOf(view, name).filter(({ nodeId }) => nodeId !== node.id);
    const ofLastRun = otherHomes.find(({ nodeId }) => nodeId === lastRun?.nodeId);
    const home = ofLastRun ?? (isAtHome || need.isSpread ? undefined : otherHomes[0]);
    const isOld = here !== undefined && !isAtHome;
    if (home === undefined)
      return isOld && !need.isSpread ? `starts with an old copy of volume ${name}` : [];
    const other = view.table("nodes").get(home.nodeId);
    const state = other === undefined ? "removed" : unavailableState(other);
    // Replicas change their nodes in order to spread.
    if (need.isSpread && state === null) return [];
    const copy = `${isOld ? "an old" : "another"} copy of its volume`;
    const start = here === undefined ? "a new, empty volume" : copy;
    return (
      `starts with ${start}: ` +
      `${name} stays behind on node ${hostOfVolume(view, home)} (${state ?? "cannot run it"})`
    );
  });
  return notes.length === 0 ? null : listed(notes);
}
