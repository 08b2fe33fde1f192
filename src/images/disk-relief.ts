import { errorMessage } from "../base/errors.ts";
import { Turns } from "../base/turns.ts";
import { askAll, askNode, type QuestionCarrier } from "../model/node/ask.ts";
import { imagesOf } from "../model/service/images.ts";
import { isClusterImage } from "../model/service/options/cluster-image.ts";
import { readService } from "../model/service/read-service.ts";
import { lacksRoom } from "../model/state/disk.ts";
import { type StateView, specOfTask } from "../model/state/view.ts";
import { type Duty, type DutyDeps, onChanges } from "../state/on-changes.ts";
import { essentialNames, keyOf, MANAGER_COPIES_MIN, surplusOf } from "./core/ranks.ts";

/** Interval at which a node without room is asked again, because images become unneeded as tasks end. */
export const RELIEF_EVERY_MS = 10_000;
/** The Engine inspects each image, and is slow while it unpacks one. */
const LIST_TIMEOUT_MS = 60_000;

export interface ReliefDeps extends DutyDeps {
  readonly carrier: QuestionCarrier;
  /** The leader's own node id, if its disk is too full to write that fact to the state. */
  readonly fullNodeId?: string;
}

/**
 * Runs on the leader, and tells nodes that lack room which of their images they may remove. Without a
 * leader, nodes remove none.
 */
export async function relieveDisks(deps: ReliefDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  const busy = new Set<string>();
  const asked = new Map<string, { readonly report: string; readonly atMs: number }>();
  const turns = new Turns();
  let wake = (): void => undefined;

  const start = async (nodeId: string): Promise<void> => {
    busy.add(nodeId);
    await relieve(deps, nodeId, turns, signal).catch((error: unknown) => {
      if (signal.aborted) return;
      logger.info("cannot free disk space", { node: nodeId, error: errorMessage(error) });
    });
    busy.delete(nodeId);
    wake();
  };

  const step = async (): Promise<number | null> => {
    for (const [id, { atMs }] of asked)
      if (clock.monoMs() - atMs >= RELIEF_EVERY_MS) asked.delete(id);
    for (const { id, status, description } of store.view.table("nodes").unordered()) {
      const { disk, roomRequest } = description ?? {};
      // `roomRequest` is set while an image waits for space.
      const isShort = lacksRoom(disk) || roomRequest !== undefined;
      const needsRelief = id === deps.fullNodeId || (isShort && status.state === "ready");
      if (!needsRelief) continue;
      // Within the interval, a node is asked again only if its report has changed.
      const report = `${disk?.freeBytes} ${roomRequest}`;
      if (busy.has(id) || asked.get(id)?.report === report) continue;
      asked.set(id, { report, atMs: clock.monoMs() });
      void start(id);
    }
    return asked.size > 0 ? RELIEF_EVERY_MS : null;
  };
  const duty: Duty = {
    tables: ["nodes"],
    failure: "cannot free disk space",
    step,
    onWake: again => {
      wake = again;
    },
  };
  await onChanges(duty, deps, signal);
}

/**
 * Has one node remove images: first those that nothing names and those of older releases, and then, if it
 * needs more room, those that other nodes have too.
 */
async function relieve(
  deps: ReliefDeps,
  nodeId: string,
  turns: Turns,
  signal: AbortSignal,
): Promise<void> {
  const { store, carrier } = deps;
  const lists = await Promise.all([
    askNode(carrier, nodeId, { kind: "pulled-images" }, signal),
    askNode(carrier, nodeId, { kind: "images" }, signal, LIST_TIMEOUT_MS),
  ]);
  const names = lists.flatMap(({ images }) => images);
  const kind = "remove-images";
  const { unneeded, old, spare } = surplusOf(store.view, nodeId, names);
  const { needsMore } = await askNode(carrier, nodeId, { kind, unneeded, old }, signal);
  if (!needsMore) return;
  // A *spare* is an image that the cluster needs, but not on this node. Remove spares on one node at a
  // time, or two nodes could each rely on the other's copy.
  await turns.take("spares", async () => {
    const proven = await keptElsewhere(deps, nodeId, spare, signal);
    // Rank again, because the state may have changed meanwhile.
    const now = surplusOf(store.view, nodeId, names);
    const order = { ...now, spare: now.spare.filter(name => proven.has(keyOf(name))) };
    await askNode(carrier, nodeId, { kind, ...order }, signal);
  });
}

/** The keys (`keyOf`) of the node's essential images for which other nodes confirm enough copies. */
async function keptElsewhere(
  { store: { view }, carrier }: ReliefDeps,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const keys = new Set(names.map(keyOf));
  const images = essentialNames(view).filter(image => keys.has(keyOf(image)));
  if (images.length === 0) return new Set();
  const managers = [...view.table("members").all()].map(member => member.nodeId);
  const others = new Set([...managers, ...oneUserEach(view, images, nodeId)]);
  others.delete(nodeId);
  const { answers } = await askAll(carrier, [...others], { kind: "find-images", images }, signal);
  const architectureOf = (id: string): string | undefined =>
    view.table("nodes").get(id)?.description?.architecture;
  const isKept = (image: string): boolean => {
    const holders = [...answers].filter(([, answer]) => answer.images.includes(image));
    // For an image from a registry, one other copy is enough. It must be for the same architecture, because
    // one name stands for different images on different architectures.
    if (!isClusterImage(image))
      return holders.some(([id]) => architectureOf(id) === architectureOf(nodeId));
    // An image that no registry has can be downloaded only from managers, so only their copies count.
    const givers = holders.filter(([id]) => managers.includes(id));
    return givers.length >= (managers.includes(nodeId) ? MANAGER_COPIES_MIN : 1);
  };
  // Nodes keep the files of projects by name, so a copy under one name proves none under another.
  const lacking = new Set(images.filter(image => !isKept(image)).map(keyOf));
  return new Set(images.map(keyOf)).difference(lacking);
}

/** For each image, another node that has run it. */
function oneUserEach(view: StateView, images: readonly string[], exceptId: string): string[] {
  const users = new Map<string, string>();
  for (const task of view.table("tasks").unordered()) {
    const isReady = view.table("nodes").get(task.nodeId)?.status.state === "ready";
    if (task.nodeId === exceptId || task.runningSinceMs === 0 || !isReady) continue;
    for (const image of imagesOf(readService(specOfTask(view, task)?.spec)))
      users.set(image, task.nodeId);
  }
  return images.flatMap(image => users.get(image) ?? []);
}
