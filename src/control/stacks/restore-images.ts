import type { NamedSpec } from "../../model/api/service-spec.ts";
import { askAll } from "../../model/node/ask.ts";
import { authOf } from "../../model/service/edit-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import { specOfTask } from "../../model/state/view.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import type { OperationContext } from "../context.ts";
import { refusePlainly } from "../core/errors.ts";
import { readyNodes } from "../ops/volumes/volume-reports.ts";
import { keptVolumesOf } from "./data-places.ts";

/** A service without data needs only one node with its image. */
const ASKED_MAX = 3;

/** Throws unless each service can start again. A restore stops them all, so it finds that out first. */
export async function fetchImages(
  ctx: OperationContext,
  specs: readonly NamedSpec[],
): Promise<void> {
  const fetches = specs.flatMap(spec => {
    const settings = readService(spec);
    if (settings.isJob || settings.schedule !== null) return [];
    // Managers keep the images that no registry has.
    return imagesOf(settings)
      .filter(image => !isClusterImage(image))
      .map(image => fetchImage(ctx, spec, image));
  });
  await Promise.all(fetches);
}

async function fetchImage(ctx: OperationContext, spec: NamedSpec, image: string): Promise<void> {
  const { view, asker, signal } = ctx;
  const running = view
    .tasksOfService(view.serviceByName(spec.Name)?.id ?? "")
    .filter(({ status }) => status.state === "running");
  const tasksOn = ({ id }: Node): readonly Task[] => running.filter(({ nodeId }) => nodeId === id);
  const lackOn = async (node: Node): Promise<string | null> => {
    if (
      tasksOn(node).some(task =>
        imagesOf(readService(specOfTask(view, task)?.spec)).includes(image),
      )
    )
      return null;
    const question = { kind: "get-image", image, registryAuth: authOf(spec) } as const;
    const asked = asker && (await askAll(asker, [node.id], question, signal));
    const { lack = "it does not answer" } = asked?.answers.get(node.id) ?? {};
    return lack === ""
      ? null
      : `${hostnameOf(node)} lacks the image ${image} of ${spec.Name}: ${lack}`;
  };
  const ready = readyNodes(ctx);
  const homeIds = keptVolumesOf(spec)
    .flatMap(name => homesOf(view, name))
    .map(({ nodeId }) => nodeId);
  const homes = ready.filter(({ id }) => homeIds.includes(id));
  const others = ready
    .filter(readService(spec).placement.meets)
    .sort((a, b) => tasksOn(b).length - tasksOn(a).length);
  let lack = (await Promise.all(homes.map(lackOn))).find(Boolean);
  for (const node of homes.length > 0 ? [] : others.slice(0, ASKED_MAX)) {
    lack = await lackOn(node);
    if (lack === null) break;
  }
  if (lack) refusePlainly(`nothing was changed, because ${lack}. Try again when the host has it`);
}
