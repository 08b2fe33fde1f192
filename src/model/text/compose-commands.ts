import { MS_PER_S } from "../../base/units.ts";

/** The commands that messages about a project advise. The command line adds the user's other flags. */

export function composeCommand(stack: string, words: string): string {
  return `swarmd compose -p ${stack} ${words}`;
}

/** Gives the stack the services of this release, whether it is older or newer than the present one. */
export function rollbackCommand({
  stack,
  number,
}: {
  readonly stack: string;
  readonly number: number;
}): string {
  return `swarmd stack rollback ${stack} ${number}`;
}

/** Names exactly this data, so it means the same whenever it is run. Without a release, the code stays. */
export function undoCommand(stack: string, release: number | undefined, atMs: number): string {
  const verb = release ? `rollback --data ${release}` : "restore";
  return composeCommand(stack, `${verb} --at ${exactTime(atMs)}`);
}

/** For `--at`. */
export function exactTime(atMs: number): string {
  // Swedish dates are those of ISO 8601.
  const format = new Intl.DateTimeFormat("sv", {
    timeZone: "UTC",
    dateStyle: "short",
    timeStyle: "medium",
  });
  const fraction = String(Math.floor(atMs) % MS_PER_S).padStart(3, "0");
  return `${format.format(atMs).replace(" ", "T")}.${fraction}Z`;
}
