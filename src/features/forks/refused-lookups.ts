import { forkOfNetwork } from "../../model/forks/allowed.ts";
import { askAll, type QuestionCarrier } from "../../model/node/ask.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { StateView } from "../../model/state/view.ts";

/**
 * The names outside that the fork's tasks have looked up in vain, the oldest first. They only help to explain
 * a failure, so the list is empty if the node does not answer.
 */
export async function refusedLookups(
  asker: QuestionCarrier,
  view: StateView,
  { id, nodeId }: Pick<Fork, "id" | "nodeId">,
  signal = new AbortController().signal,
): Promise<readonly string[]> {
  const own = [...view.table("networks").all()].filter(network => forkOfNetwork(network) === id);
  const networkIds = own.map(network => network.id);
  const { answers } = await askAll(
    asker,
    [nodeId],
    { kind: "refused-lookups", networkIds },
    signal,
  );
  return answers.get(nodeId)?.names ?? [];
}
