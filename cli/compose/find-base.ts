import { countShared } from "../../src/images/archive-index.ts";
import { isImageReference, repositoryOf } from "../../src/model/text/reference.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import type { SendMeter } from "../format/send-meter.ts";
import type { Delta } from "../image-push.ts";
import { LocalDocker } from "../local-docker.ts";
import { authHeader } from "../stack/requests/service-image.ts";
import type { BuiltImage } from "./builds.ts";

/** The image that services run by a name, as the manager has it. */
export interface UsedImage {
  readonly Image: string;
  readonly Layers: readonly string[];
}

export interface BaseSearch extends BuiltImage {
  readonly inUse: UsedImage | undefined;
  /** The user's credentials for an image's registry. */
  readonly authOf: (image: string) => Promise<string | null> | string | null;
}

/**
 * Finds the first layers of an image that need not be sent: those of the image in use, of another image
 * of the manager, or of the base image, which the manager pulls. A routine release needs no request.
 */
export async function findBase(
  context: CliContext,
  { env, found, from, inUse, authOf }: BaseSearch,
  meter: SendMeter,
): Promise<Delta | undefined> {
  const Layers = found.RootFS.Layers ?? [];
  const baseLayers = Math.max(1, from ? Layers.length - from.addedLayers : 0);
  let best: Delta = { base: inUse?.Image ?? "", skip: countShared(Layers, inUse?.Layers ?? []) };
  const ask = async (Pull: string, auth: string | null): Promise<void> => {
    const input = { body: { Layers, Pull }, headers: authHeader(auth), signal: context.interrupt };
    const { Base } = await context.client().own("POST /swarmd/v1/images/base", input);
    if (Base && Base.Count > best.skip) best = { base: Base.Image, skip: Base.Count, auth };
  };
  try {
    if (best.skip < baseLayers) await ask("", null);
    if (best.skip < baseLayers && from) {
      const pinned = await withDigest(from.name, env, context.interrupt);
      if (pinned !== null) {
        meter.waitsFor(`the manager must pull ${repositoryOf(pinned)}`);
        await ask(pinned, await authOf(pinned));
      }
    }
  } catch (error) {
    context.interrupt.throwIfAborted();
    meter.warn(`cannot find the base image on the manager, so it is sent: ${faultText(error)}`);
  }
  return best.skip === 0 ? undefined : best;
}

/** The tag may have moved since this machine has pulled it. Null if the image is from no registry. */
async function withDigest(
  name: string,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<string | null> {
  if (name.includes("@")) return name;
  const local = await new LocalDocker(env, signal).inspect(name, env);
  const digests = typeof local === "string" ? [] : (local.found.RepoDigests ?? []);
  return (
    digests.find(
      digest => isImageReference(digest) && repositoryOf(digest) === repositoryOf(name),
    ) ?? null
  );
}
