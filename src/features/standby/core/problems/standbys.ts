import { MS_PER_MINUTE, MS_PER_S, NS_PER_S } from "../../../../base/units.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { conditionLabels, hasConditionWith } from "../../../../model/state/conditions.ts";
import { hostnameOf } from "../../../../model/state/rows.ts";
import type { Standby } from "../../../../model/state/standby-rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { timeOfDay } from "../../../../model/text/durations.ts";
import { formatDuration } from "../../../../model/text/quantities.ts";
import { moveOf } from "../../../../model/volumes/moves.ts";
import { currentStandbys, titleOf } from "../../../../model/volumes/standby-view.ts";
import {
  hasAllWrites,
  hostOf,
  LEASE_MS,
  whyUnreliable,
} from "../../../../model/volumes/standbys.ts";
import { elapsedMs } from "../../../../orchestrator/core/elapsed.ts";
import { isGone, nodeOf } from "../../../../orchestrator/core/nodes.ts";
import { RETRY_AFTER_MS } from "../evidence.ts";
import { LAPSE_WINDOW_MS } from "../lapses.ts";
import { Places } from "../places.ts";
import { purposeOf } from "../purpose.ts";

/** A standby's copy that is older than this is reported. */
const BEHIND_MS = MS_PER_MINUTE;
const COMMON = { kind: "standby", command: "swarmd volume ls", link: "#/storage" } as const;

type Finding = Pick<Problem, "level" | "text" | "detail"> & Partial<Problem>;

/**
 * What `swarmd status` says about each standby: whether it can fail over, and a failed verification.
 *
 * A standby is a copy of volumes on another node than their *home*. If it is *armed*, it takes over by
 * itself when the home is lost. The home's *gate* then blocks its containers' traffic unless the leader
 * keeps renewing it.
 */
export function standbyProblems(
  view: StateView,
  nowMs: number,
  hasLeader: boolean,
): readonly Problem[] {
  return currentStandbys(view).flatMap(row => {
    const common = { ...COMMON, owner: row.names[0] ?? "" };
    const isLost = isGone(nodeOf(view, row.homeId)) || (row.isHomeEmpty && row.copy !== null);
    const usual = isLost ? lostHomeFinding(view, row) : copyFinding(view, row, nowMs);
    const state = row.isArmed && !hasLeader ? closingGateFinding(view, row) : usual;
    const comparison = comparisonFinding(row, nowMs);
    return [
      ...(comparison ? [{ ...common, key: `comparison/${row.id}`, ...comparison }] : []),
      ...(state ? [{ ...common, key: `standby/${row.id}`, ...state }] : []),
    ];
  });
}

/** The volumes whose standby is up. No restore is advised for them, because the standby has newer data. */
export function withLiveStandby(view: StateView): ReadonlySet<string> {
  const rows = currentStandbys(view).filter(
    ({ copy }) => !isGone(nodeOf(view, copy?.nodeId ?? "")),
  );
  return new Set(rows.flatMap(({ names }) => names));
}

/** How the copy is doing, while its home is up. */
function copyFinding(view: StateView, row: Standby, nowMs: number): Finding | null {
  const { copy, reason, isArmed, hasLapsed } = row;
  const name = titleOf(row);
  if (copy === null && reason !== "")
    return { level: "warning", text: `${name} has no standby`, detail: reason };
  if (copy === null) {
    const level = hasLapsed ? "warning" : "note";
    return { level, text: `${name} has no standby yet`, detail: "the first copy is being made" };
  }
  const ageMs = Math.max(0, nowMs - copy.atMs);
  const age = formatDuration(Math.round(ageMs / MS_PER_S) * NS_PER_S);
  const where = `its standby on ${copy.hostname} is ${age} behind`;
  const home = nodeOf(view, row.homeId);
  // `skip` is the effect of conditions such as a hanging Engine, or a disk that takes no writes.
  const isHomeSick = home !== undefined && hasConditionWith(home, "skip");
  if (isHomeSick && ageMs > BEHIND_MS) {
    return {
      level: "urgent",
      text: `${name} does not fail over by itself, although its host is sick: ${conditionLabels(home)}`,
      detail:
        `if its services do not answer, switch ${hostnameOf(home)} off and promote the standby. ` +
        `That loses all writes since ${timeOfDay(copy.atMs)}`,
      command: `swarmd volume use --force ${copy.hostname}/${row.names[0]}`,
    };
  }
  // `hasLapsed`: the standby was unarmed for most of the recent time, although it may be armed now.
  if (hasLapsed) {
    const minutes = LAPSE_WINDOW_MS / MS_PER_MINUTE;
    return {
      level: "warning",
      text: `${name} could not fail over for most of the last ${minutes} minutes: ${where}`,
      detail: isArmed
        ? "it is armed again. This ends if it stays so for a minute"
        : reason || "its containers keep starting, or its copies are too slow (see swarmd ps)",
    };
  }
  if (isArmed) {
    const detail = `${where}, and at most ${LEASE_MS / MS_PER_S} s of writes are lost`;
    return { level: "note", text: `${name} fails over by itself`, detail };
  }
  const isSerious = ageMs > BEHIND_MS || copy.omitted !== undefined;
  // Its services were removed, so there is nothing to fail over.
  if (!isSerious && purposeOf(view, row).state === "unused") return null;
  // The text uses a colon only for an old copy. A fresh copy's age after a colon would read like the reason
  // why it cannot fail over, so it follows "although".
  const text = `${name} cannot fail over by itself${ageMs > BEHIND_MS ? ":" : ", although"} ${where}`;
  return { level: isSerious ? "warning" : "note", text, detail: copy.omitted ?? reason };
}

/** Reports a failed comparison. It stays for a while after the repair, so that somebody sees it. */
function comparisonFinding(row: Standby, nowMs: number): Finding | null {
  const { copy, failedComparison } = row;
  if (failedComparison === undefined) return null;
  const { atMs, failure, chainId } = failedComparison;
  const { verifiedAtMs = 0, id, differs } = copy?.chain ?? {};
  // Either the same chain of rounds has passed a later comparison, or a new chain has passed one.
  const isRepaired = id === chainId ? verifiedAtMs > atMs : verifiedAtMs > 0;
  if (isRepaired && elapsedMs(nowMs, atMs) >= RETRY_AFTER_MS) return null;
  const next = differs || id !== chainId ? "A new full copy replaces it" : "The copy is kept";
  const outcome = isRepaired ? "The present copy is verified" : next;
  return {
    level: "warning",
    text: `The standby of ${titleOf(row)} failed its verification at ${timeOfDay(atMs)}`,
    detail: `${failure}. ${outcome}. Check the kernel log of that host for disk errors`,
  };
}

/** Warns that the gate closes without a leader. It may be only this manager that has lost the leader. */
function closingGateFinding(view: StateView, row: Standby): Finding {
  const home = hostOf(view, row.homeId);
  return {
    level: "urgent",
    text: `The services of ${titleOf(row)} stop answering after ${LEASE_MS / MS_PER_S} s without a leader`,
    detail:
      "they answer again with a quorum. If you are sure that they have not failed over, " +
      `run "swarmd volume lift-gate" on ${home}`,
    command: "swarmd info",
  };
}

/** What the user can do about a home that is down or has lost its data. */
function lostHomeFinding(view: StateView, row: Standby): Finding | null {
  const { copy, names, isArmed } = row;
  if (copy === null || nodeOf(view, copy.nodeId) === undefined) return null;
  const name = titleOf(row);
  const host = hostOf(view, copy.nodeId);
  const home = hostOf(view, row.homeId);
  const objection = new Places(view, names).objection(copy.nodeId);
  const caveat = whyUnreliable(copy);
  const content = hasAllWrites(row) ? "all writes" : `the data of ${timeOfDay(copy.atMs)}`;
  const data = `the standby on ${host} has ${content}${caveat ? `, but ${caveat}` : ""}`;
  // Use the id if the name is ambiguous: a host that has joined again shares it with its former node.
  const ref = view.nodesByHostname(host).length > 1 ? copy.nodeId : host;
  const isAway = isGone(nodeOf(view, copy.nodeId));
  const command = isAway ? "swarmd node ls" : `swarmd volume use --force ${ref}/${names[0]}`;
  if (row.isHomeEmpty) {
    const text = `Node ${home} has lost the data of ${name}`;
    return { level: "urgent", text, detail: `${row.reason}; ${data}`, command };
  }
  if (names.some(volume => moveOf(view, volume)) || (isArmed && objection === null))
    return { level: "note", text: `${name} is about to fail over`, detail: data };
  const why = objection || row.reason || "its standby was not armed";
  return {
    level: "urgent",
    text: `${name} waits for node ${home}, and does not fail over by itself`,
    detail: `${why}; ${data}. Make sure first that ${home} is off`,
    command,
  };
}
