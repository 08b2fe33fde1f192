import { platformsOf, withRawImage, withRawPlatforms } from "../../../src/model/api/raw-spec.ts";
import { noDigestText } from "../../../src/model/text/reference.ts";
import type { ApiObject } from "../../compose-file/core/api-object.ts";
import { dictOf } from "../../compose-file/core/dict.ts";
import { hasDigest, taggedImage } from "../../compose-file/core/names.ts";
import type { StackApi } from "./api.ts";

export function authHeader(auth: string | null): Readonly<Record<string, string>> {
  return auth === null ? {} : { "X-Registry-Auth": auth };
}

/** Adds the image's digest, if the registry should be asked and answers. */
export async function withDigest(
  api: Pick<StackApi, "find">,
  spec: ApiObject,
  image: string,
  asks: boolean,
  auth: string | null,
): Promise<{ readonly ready: ApiObject; readonly warning: string | null }> {
  const tagged = taggedImage(image);
  if (!asks) return { ready: withRawImage(spec, tagged), warning: null };
  let found: unknown = null;
  try {
    found = await api.find(`/distribution/${tagged}/json`, authHeader(auth));
  } catch (error) {
    // The registry does not answer or refuses. The nodes may still have the image.
    if (!(error instanceof Error)) throw error;
  }
  if (found === null) return { ready: withRawImage(spec, tagged), warning: noDigestText(tagged) };
  const digest = String(dictOf(dictOf(found)["Descriptor"])["digest"] ?? "");
  const pinned = hasDigest(tagged) || digest === "" ? tagged : `${tagged}@${digest}`;
  const platforms = platformsOf(dictOf(found)["Platforms"]);
  const ready = withRawImage(spec, pinned);
  return {
    ready: platforms.length === 0 ? ready : withRawPlatforms(ready, platforms),
    warning: null,
  };
}
