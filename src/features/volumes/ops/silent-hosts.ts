import type { OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { askAll } from "../../../model/node/ask.ts";
import { hostnameOf } from "../../../model/state/rows.ts";
import { readyNodes } from "./volume-reports.ts";

const CONNECT_MS = 1_000;
const ASKED_MAX = 3;

/**
 * Throws if another node can still connect to one of these hosts, whose daemons do not answer. If only the
 * daemon is down, the host's containers still accept writes, which a restore on another host would lose. A
 * user can make sure that the host is off, but a script needs this check.
 */
export async function checkHostsAreOff(
  ctx: OperationContext,
  hostnames: readonly string[],
): Promise<void> {
  const { view, asker, signal } = ctx;
  if (asker === null) return;
  const ready = readyNodes(ctx);
  const witnesses = ready.slice(0, ASKED_MAX).map(({ id }) => id);
  for (const node of view.table("nodes").unordered()) {
    const host = hostnameOf(node);
    const { addr } = node.status;
    if (!hostnames.includes(host)) continue;
    // Skip an address that a ready node has: a new server may have taken it over from the lost host.
    if (ready.some(({ status }) => status.addr === addr)) continue;
    const { answers } = await askAll(
      asker,
      witnesses,
      { kind: "reach", addr, timeoutMs: CONNECT_MS },
      signal,
    );
    if (![...answers.values()].some(({ reached }) => reached)) continue;
    refusePlainly(
      `swarmd on ${host} is silent, but the host is on, so its containers may still take writes. ` +
        "Start swarmd there, or switch the host off. To restore all the same, leave out --yes",
    );
  }
}
