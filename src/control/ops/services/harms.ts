import { type Harm, harmsText } from "../../../model/answers/harm.ts";
import { hasProjectFiles, type Move, movesOf, type Place } from "../../../model/harms/left-data.ts";
import type { Specs } from "../../../model/harms/specs.ts";
import { harmsOfServices } from "../../../model/harms/table.ts";
import { askAll } from "../../../model/node/ask.ts";
import { isSameContent } from "../../../model/project-files/fill-plan.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { askerOf, type OperationContext } from "../../context.ts";
import { refusePlainly } from "../../core/errors.ts";

/** Gathers from the hosts what the table of harmful changes needs to know about the data of services. */

/** Whether the place has data. A volume whose host does not answer counts as having some. */
async function hasData(ctx: OperationContext, place: Place): Promise<boolean> {
  const { view, signal } = ctx;
  const { source: name, mount } = place;
  const nodes = view.table("nodes").unordered();
  const ready = nodes.filter(({ status }) => status.state === "ready").map(({ id }) => id);
  if (mount.Type === "bind") {
    const question = { kind: "host-paths", paths: [name], creates: false } as const;
    const { answers } = await askAll(askerOf(ctx), ready, question, signal);
    return answers.values().some(({ filled }) => filled.length > 0);
  }
  const homes = homesOf(view, name).map(({ nodeId }) => nodeId);
  // Without a home, docker compose or the user may have made the volume on any host.
  const asked = homes.length > 0 ? ready.filter(id => homes.includes(id)) : ready;
  if (hasProjectFiles(place)) {
    const question = { kind: "path-volume", name, offset: 0 } as const;
    const { answers } = await askAll(askerOf(ctx), asked, question, signal);
    // Of a volume with data, a host lists the content only if the project has given it its first files.
    const isWritten = answers
      .values()
      .some(({ facts, content }) =>
        content.length === 0
          ? facts?.holds === "data"
          : content.some(({ sent, now }) => now !== undefined && !isSameContent(sent, now)),
      );
    return isWritten || answers.size < homes.length;
  }
  const question = { kind: "measure-volumes", names: [name], waitMs: 0 } as const;
  const { answers } = await askAll(askerOf(ctx), asked, question, signal);
  const isFilled = answers.values().some(({ volumes }) => volumes.some(({ isEmpty }) => !isEmpty));
  return isFilled || answers.size < homes.length;
}

/** @param copied - the volumes that get their data just before the deployment. */
export async function serviceHarms(
  ctx: OperationContext,
  specs: Specs,
  copied: readonly string[] = [],
): Promise<readonly Harm[]> {
  const emptyMoves: Move[] = [];
  for (const move of movesOf(specs)) {
    const { from, to } = move;
    if (copied.includes(to.source) || !(await hasData(ctx, from))) continue;
    if (from.source === to.source || !(await hasData(ctx, to))) emptyMoves.push(move);
  }
  return harmsOfServices({ ...specs, emptyMoves });
}

export function refuseHarms(harms: readonly Harm[]): void {
  if (harms.length > 0) refusePlainly(harmsText(harms));
}
