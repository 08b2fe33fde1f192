import { MS_PER_HOUR } from "../../../../base/units.ts";
import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { existingForks, forkOf, isFork } from "../../../../model/forks/fork.ts";
import { formatBytes } from "../../../../model/service/resources.ts";
import type { Fork } from "../../../../model/state/fork-rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { composeCommand } from "../../../../model/text/compose-commands.ts";
import { duration } from "../../../../model/text/durations.ts";
import { usersOf } from "../../../../model/volumes/users.ts";

/** Users break forks on purpose, so faults inside one are not reported. Only its existence is. */

/** A temporary fork that is still there so long after its end needs attention. */
const REMOVAL_MS = MS_PER_HOUR;

const PURPOSES: Readonly<Record<Fork["purpose"], string>> = {
  staging: "is a fork of",
  rehearsal: "rehearses a release of",
  check: "checks the backup of",
};

/**
 * Whether the service, project or volume with this name belongs to a fork. The prefix does not prove it,
 * because that of another project may begin with it.
 */
export function isOfFork(view: StateView, owner: string): boolean {
  if (owner === "" || view.table("forks").size === 0) return false;
  const named = view.serviceByName(owner);
  if (named === undefined && isFork(view, owner)) return true;
  const services = named ? [named] : usersOf(view, owner).map(({ service }) => service);
  return services.length > 0 && services.every(({ spec }) => forkOf(view, spec.Labels));
}

export function forkProblems(view: StateView, nowMs: number): readonly Problem[] {
  return existingForks(view).map(fork => {
    const { id, of, purpose, state, message, expiresAtMs } = fork;
    const host = nodeHostname(view, fork.nodeId);
    const size = formatBytes(fork.volumes.reduce((sum, { bytes }) => sum + bytes, 0));
    const common = { key: `fork/${id}`, kind: "fork", link: "#/" } as const;
    if (expiresAtMs > 0 && nowMs - expiresAtMs >= REMOVAL_MS) {
      return {
        ...common,
        level: "warning",
        text: `The temporary fork ${id} cannot be removed`,
        detail: [`it has ${size} of the data of ${of} on ${host}`, message]
          .filter(Boolean)
          .join(": "),
        command: `swarmd node inspect --pretty ${host}`,
        owner: of,
      };
    }
    const age = duration(nowMs - fork.createdAtMs);
    const progress = state === "started" ? [] : [message === "" ? state : `${state}: ${message}`];
    return {
      ...common,
      level: "note",
      text: `${id} ${PURPOSES[purpose]} ${of}`,
      detail: [`${age} old`, `${size} on ${host}`, ...progress].join(", "),
      command: composeCommand(id, "ps"),
      owner: id,
    };
  });
}
