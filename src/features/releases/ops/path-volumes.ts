import { errorMessage } from "../../../base/errors.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import type { PathVolumeView } from "../../../model/answers/path-volumes.ts";
import { askNode } from "../../../model/node/ask.ts";
import {
  type InnerPath,
  innerPaths,
  type PathVolumeQuestion,
} from "../../../model/node/path-volumes.ts";
import { scoped } from "../../../model/state/stack-names.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import { homesOf, hostOfVolume } from "../../../model/volumes/homes.ts";

/**
 * A compose file can mount a path of the project, such as `./uploads`. swarmd keeps each such path in a
 * *path volume*. This operation asks the nodes what these volumes hold, so that the client can plan which
 * files a deployment replaces (docs/design/project-files.md).
 */

/** Matches the name of a path's volume, without the stack's prefix. */
const PATH_NAME = /^[a-z0-9-]+-[0-9a-f]{6}$/;
/** The timeout of a request without content, for which a node only reads the manifest. */
const FACTS_TIMEOUT_MS = 5_000;

export interface PathVolumesArgs {
  readonly name: string;
  /** The name of one volume, which is returned with its content. Empty: all volumes, without content. */
  readonly content: string;
}

/** The volumes that hold the paths of a compose project, including those that no service mounts any more. */
export async function pathVolumesOf(
  ctx: OperationContext,
  { name: stack, content }: PathVolumesArgs,
): Promise<readonly PathVolumeView[]> {
  const prefix = scoped(stack, "");
  const rows = ctx.view.table("volumes").unordered();
  const names = rows
    .map(({ name }) => name)
    .filter(name => name.startsWith(prefix) && PATH_NAME.test(name.slice(prefix.length)))
    .filter(name => content === "" || name === content);
  const homes = [...new Set(names)].sort().flatMap(name => homesOf(ctx.view, name).slice(0, 1));
  // A node returns the content only if the request has an `offset`. 0 starts at the beginning.
  const asked = content === "" ? {} : { offset: 0 };
  const first = await Promise.all(homes.map(home => viewOf(ctx, home, asked)));
  // Collect the paths whose volumes are empty or no longer mounted. Their data may be in the volume of an
  // enclosing path instead, such as `./app/uploads` in `./app`.
  const unused = first.flatMap((view): readonly InnerPath[] => {
    if (view === null) return [];
    const isEmpty = typeof view.facts === "object" && view.facts.holds === "nothing";
    if (!isEmpty && ctx.view.servicesMounting(view.name).length > 0) return [];
    const times = rows.filter(({ name }) => name === view.name).map(row => row.createdAtMs);
    return [{ path: pathOf(view), sinceMs: Math.min(...times) }];
  });
  // Ask the enclosing volumes whether they have files at those paths.
  const views = await Promise.all(
    homes.map((home, i) => {
      const view = first[i] ?? null;
      const inner = innerPaths(pathOf(view), unused);
      return inner.length === 0 ? view : viewOf(ctx, home, { inner });
    }),
  );
  ctx.signal.throwIfAborted();
  return views.filter(view => view !== null);
}

function pathOf(view: PathVolumeView | null): string {
  return typeof view?.facts === "object" ? view.facts.path : "";
}

/**
 * Asks the volume's node about it. Null if the volume is gone. If the node does not answer, `facts` is a
 * string with the reason.
 */
async function viewOf(
  ctx: OperationContext,
  home: SlotVolume,
  asked: Omit<PathVolumeQuestion, "name">,
): Promise<PathVolumeView | null> {
  const { name, nodeId } = home;
  const node = ctx.view.table("nodes").get(nodeId);
  const engine = node?.description?.engineVersion ?? "";
  const place = { name, host: hostOfVolume(ctx.view, home), engine };
  if (node?.status.state !== "ready") return { ...place, facts: "it is down" };
  const question = { kind: "path-volume", name, ...asked } as const;
  const withContent = asked.offset !== undefined;
  const timeoutMs = withContent || asked.inner ? undefined : FACTS_TIMEOUT_MS;
  try {
    const { facts, content, occupied } = await askNode(
      askerOf(ctx),
      nodeId,
      question,
      ctx.signal,
      timeoutMs,
    );
    return (
      facts && { ...place, facts, ...(withContent && { content }), ...(occupied && { occupied }) }
    );
  } catch (error) {
    return { ...place, facts: errorMessage(error) };
  }
}
