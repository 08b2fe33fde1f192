import { type Finding, hasAction, type PlayedRound, type ProjectHistory } from "./history.ts";
import type { Action } from "./plan.ts";

/** These may take the standby, the quorum or the service away, or give the volume another home. */
const INTERFERING: readonly Action[] = [
  "drain",
  "move",
  "down-up",
  "rename",
  "rollback",
  "restore",
  "replace-host",
];

function ofRound(round: PlayedRound): string {
  const { fault, faulty, hasFailedOver } = round;
  if (hasAction(round, ...INTERFERING)) return "";
  if (fault?.kind === "one-link")
    return hasFailedOver ? "one broken link has failed the database over" : "";
  const isBroken = faulty?.wasPromised === true && !hasFailedOver;
  return isBroken ? "status promised a failover, and none has followed the loss of the home" : "";
}

/** Whatever `status` says of a standby is true. */
export function checkPromise({ rounds, audits = [] }: ProjectHistory): readonly Finding[] {
  return [
    ...rounds.map(round => ({ atMs: round.endMs, text: ofRound(round) })),
    ...audits.map(({ atMs, isPromised, hasImage }) => ({
      atMs,
      text: isPromised && !hasImage ? "status promises a failover to a host without the image" : "",
    })),
    ...audits.map(({ atMs, original, copy }) => ({
      atMs,
      text: original === copy ? "" : "a verified copy differs from the same round of its home",
    })),
  ].filter(({ text }) => text !== "");
}
