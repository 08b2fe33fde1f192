import { isSwarmError } from "../../../src/base/errors.ts";
import { STACK_LABEL } from "../../../src/model/state/stack-names.ts";
import { parseImageReference } from "../../../src/model/text/reference.ts";
import { composeError } from "./errors.ts";

export const IMAGE_LABEL = "com.docker.stack.image";
export const DEFAULT_NETWORK = "default";

export function stackLabels(
  stack: string,
  own: Readonly<Record<string, string>> = {},
): Record<string, string> {
  return { ...own, [STACK_LABEL]: stack };
}

export function checkStackName(stack: string): void {
  if (stack.replace(/^[\s"']+/, "") === "") {
    throw composeError(`invalid stack name: ${JSON.stringify(stack)}`);
  }
}

/** These networks exist on every Engine, and do not support aliases. */
export function isBuiltInNetwork(name: string): boolean {
  return ["default", "bridge", "host", "none"].includes(name) || name.startsWith("container:");
}

export function checkImage(service: string, image: string): void {
  const where = `invalid image reference for service ${service}`;
  if (image === "") throw composeError(`${where}: no image specified`);
  // Docker accepts the id of an image here.
  if (/^[a-f0-9]{64}$/.test(image)) return;
  try {
    parseImageReference(image);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw composeError(`${where}: ${error.message}`);
  }
}

/**
 * Shortens the image's name and adds the tag `latest` if there is none. Returns an invalid
 * reference unchanged.
 */
export function taggedImage(image: string): string {
  try {
    const { domain, path, tag, digest } = parseImageReference(image);
    const hub = domain === "docker.io";
    const short = hub ? path.replace(/^library\/(?=[^/]+$)/, "") : `${domain}/${path}`;
    const withTag = tag === "" && digest === "" ? `${short}:latest` : short + suffix(":", tag);
    return withTag + suffix("@", digest);
  } catch (error) {
    if (isSwarmError(error)) return image;
    throw error;
  }
}

function suffix(mark: string, text: string): string {
  return text === "" ? "" : mark + text;
}

export function hasDigest(image: string): boolean {
  return image.includes("@");
}
