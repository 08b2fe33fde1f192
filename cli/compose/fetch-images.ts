import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { withAuth } from "./prepare.ts";

/** The services that get an image of a registry which the project does not run yet. */
export function withNewRegistryImage(
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
): readonly ServiceSpec[] {
  const running = new Set(deployed.map(spec => readService(spec).image));
  return wanted.filter(spec => {
    const { image, isClusterImage } = readService(spec);
    return !isClusterImage && image.includes("@") && !running.has(image);
  });
}

/** Waits until the managers have the images of these services. Warns if one cannot get an image. */
export async function fetchImages(
  context: CliContext,
  Services: readonly ServiceSpec[],
  { timeout }: WaitFlags,
): Promise<void> {
  if (Services.length === 0) return;
  context.out("Fetching the images on all managers\n");
  const body = await withAuth(context, { Services });
  const lacks = await follow(
    context,
    { afterwards: "So far, no service was changed.", timeout },
    async () => {
      // COMPAT(0.5): its managers have neither this route nor its operation.
      const found = await orNull(
        context.client().own("POST /swarmd/v1/images/fetch", { body }),
        [404, 501],
      );
      const coming = found?.find(({ isComing }) => isComing);
      return coming === undefined
        ? found
        : new Pending(`${coming.host} is fetching ${coming.image}`);
    },
  );
  for (const { host, image, reason } of lacks ?? [])
    context.warn(`warning: ${host} has no copy of ${image}: ${reason}`);
}
