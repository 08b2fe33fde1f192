import { sleep } from "../../base/clock.ts";
import { assert, errorMessage } from "../../base/errors.ts";
import {
  brokenLinks,
  type Link,
  linkChanges,
  linkKey,
  planRound,
  probedLinks,
} from "../../control/core/networks/links.ts";
import { askAll, type QuestionCarrier } from "../../model/node/ask.ts";
import type { Question } from "../../model/node/questions.ts";
import type { DutyDeps } from "../../state/on-changes.ts";

const ROUND_MS = 20_000;
/** The shorter interval between rounds while a link is suspect. */
const RECHECK_MS = 3_000;
/**
 * A link (one direction between two hosts) counts as broken after this many failed rounds in a row. Until
 * then it is a "suspect". One or two failures are normal for a host that is busy or has just started.
 */
const ROUNDS_UNTIL_BROKEN = 3;

export interface NetworkWatchDeps extends DutyDeps {
  readonly carrier: QuestionCarrier;
}

/** Links that have failed in the last rounds, and are not recorded yet. */
type Suspects = ReadonlyMap<string, Link & { readonly rounds: number }>;

/**
 * Probes the overlay links between hosts, and records the broken ones. Runs on the leader. The nodes'
 * sessions would not reveal a network that drops only the containers' packets.
 */
export async function watchNetwork(deps: NetworkWatchDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger } = deps;
  let suspects: Suspects = new Map();
  for (let round = 1; ; round += 1) {
    await sleep(clock, suspects.size > 0 ? RECHECK_MS : ROUND_MS, signal, "routine");
    try {
      suspects = await probeRound(deps, round, suspects, signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.info("cannot probe the network between the hosts", { error: errorMessage(error) });
    }
  }
}

/**
 * Has nodes probe their links, and records the results, except for links that have not failed often enough
 * yet. Returns those suspects. `before` has the suspects of the previous round.
 */
async function probeRound(
  { store, carrier }: NetworkWatchDeps,
  round: number,
  before: Suspects,
  signal: AbortSignal,
): Promise<Suspects> {
  const plans = planRound(store.view, round, [...brokenLinks(store.view), ...before.values()]);
  const question = (id: string): Question<"probe-links"> => {
    const plan = plans.get(id);
    assert(plan !== undefined, `node ${id} has no plan of probes`);
    return { kind: "probe-links", ...plan };
  };
  const { answers } = await askAll(carrier, [...plans.keys()], question, signal);
  const probed = probedLinks(store.view, answers);
  // Read the broken links again: the doctor may have found one repaired since the probes were sent.
  const recorded = new Set(brokenLinks(store.view).map(linkKey));
  const suspects: Suspects = new Map(
    probed
      .filter(link => !link.works && !recorded.has(linkKey(link)))
      .map(link => ({ ...link, rounds: 1 + (before.get(linkKey(link))?.rounds ?? 0) }))
      .filter(({ rounds }) => rounds < ROUNDS_UNTIL_BROKEN)
      .map(link => [linkKey(link), link]),
  );
  const changes = linkChanges(
    store.view,
    probed.filter(link => !suspects.has(linkKey(link))),
  );
  if (changes.length > 0) await store.submit(changes, signal);
  return suspects;
}
