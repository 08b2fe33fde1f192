import { agrees } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { isMember, type SeenHost } from "./core/facts.ts";
import type { Fleet } from "./fleet.ts";
import { ENABLE_SECURITY_UPDATES } from "./steps.ts";

export interface SecurityUpdateOptions {
  /** `--security-updates`. */
  readonly wantsSecurityUpdates: boolean;
  /** `--yes`: nothing is asked, and no updates are turned on. */
  readonly isSure: boolean;
}

export const SECURITY_UPDATES = "automatic security updates, except for Docker Engine";
const STEP = "turn on security updates";

/** Returns the hosts that get them. The question is only about new hosts, so it comes once for each. */
export async function offerSecurityUpdates(
  context: CliContext,
  hosts: readonly SeenHost[],
  { wantsSecurityUpdates, isSure }: SecurityUpdateOptions,
): Promise<readonly SeenHost[]> {
  if (wantsSecurityUpdates) return hosts;
  const fresh = hosts.filter(({ facts }) => facts.hasApt && !isMember(facts));
  if (fresh.length === 0) return [];
  if (!isSure && (await agrees(context, `Also turn on ${SECURITY_UPDATES}?`))) return fresh;
  context.out("For automatic security updates, add --security-updates.\n");
  return [];
}

/** Returns whether all hosts have them now. One that fails can join the cluster all the same. */
export async function enableSecurityUpdates(
  context: CliContext,
  fleet: Fleet,
  hosts: readonly SeenHost[],
): Promise<boolean> {
  const enable = async ({ host }: SeenHost): Promise<boolean> => {
    fleet.tell(host, STEP);
    try {
      await fleet.during(host, STEP, fleet.host(host).run(ENABLE_SECURITY_UPDATES));
      return true;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      context.warn(`${host}: cannot ${STEP}: ${error.message}`);
      return false;
    }
  };
  return (await Promise.all(fleet.stillIn(hosts).map(enable))).every(Boolean);
}
