import { askerOf, type OperationContext } from "../../../control/context.ts";
import { findTask } from "../../../control/core/lookup.ts";
import { askNode } from "../../../model/node/ask.ts";
import { pathMountsOf } from "../../../model/project-files/path-mounts.ts";
import { specOfTask } from "../../../model/state/view.ts";

export interface TaskWrite {
  /** The target of the mount in the container. */
  readonly target: string;
  /** The written file, or the directory that contains all written files, relative to `target`. */
  readonly path: string;
}

/** What has been written lately to the paths of a compose project that a task mounts. */
export async function writesOfTask(
  ctx: OperationContext,
  { ref, withinMs }: { readonly ref: string; readonly withinMs: number },
): Promise<readonly TaskWrite[]> {
  const task = findTask(ctx.view, ref);
  const mounts = pathMountsOf(specOfTask(ctx.view, task)?.spec).filter(mount => mount.takesOutput);
  const writes = mounts.map(async ({ volume: name, subpath, target, followsProject }) => {
    const question = {
      kind: "recent-writes",
      name,
      subpath,
      withinMs,
      isData: !followsProject,
    } as const;
    const { paths } = await askNode(askerOf(ctx), task.nodeId, question, ctx.signal);
    return paths.map(path => ({ target, path }));
  });
  return (await Promise.all(writes)).flat();
}
