import { withDeadline } from "../../src/base/deadline.ts";
import { isSwarmError } from "../../src/base/errors.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { realClock } from "../../src/system/real.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { withAuth } from "./prepare.ts";

const FETCH = "POST /swarmd/v1/images/fetch";
/** Enough for a few small layers. */
const HEAD_START_MS = 2_000;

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

/**
 * Has the other managers take the images that were just sent, so that no stopped service waits for them.
 * A slow manager goes on alone, and the tasks of one that fails try again.
 */
export async function spreadSentImages(
  context: CliContext,
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
): Promise<void> {
  const running = new Set(deployed.map(spec => readService(spec).image));
  const Services = wanted.filter(spec => {
    const { image, isClusterImage } = readService(spec);
    return isClusterImage && !running.has(image);
  });
  if (Services.length === 0) return;
  try {
    await withDeadline(realClock, "the managers", HEAD_START_MS, context.interrupt, signal =>
      context.client().own(FETCH, { body: { Services }, signal }),
    );
  } catch (error) {
    if (context.interrupt.aborted || isSwarmError(error, "deadline_exceeded")) return;
    context.warn(`The hosts fetch the images when they need them: ${faultText(error)}`);
  }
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
  const missing = await follow(
    context,
    { afterwards: "So far, no service was changed.", timeout },
    async () => {
      const found = await context.client().own(FETCH, { body });
      const coming = found.find(({ isComing }) => isComing);
      return coming === undefined
        ? found
        : new Pending(`${coming.host} is fetching ${coming.image}`);
    },
  );
  for (const { host, image, reason } of missing)
    context.warn(`warning: ${host} has no copy of ${image}: ${reason}`);
}
