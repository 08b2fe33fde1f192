import type { PlatformSpec } from "./service-spec.ts";
import { type Fields, fieldsOf } from "./untrusted.ts";

/** Reads and changes the image in a spec that is not validated yet. */

function taskOf(spec: Fields): Fields {
  return fieldsOf(spec["TaskTemplate"]);
}

/** Empty if there is none. */
export function rawImage(spec: Fields): string {
  const image = fieldsOf(taskOf(spec)["ContainerSpec"])["Image"];
  return typeof image === "string" ? image : "";
}

export function withRawTask(spec: Fields, fields: Fields): Fields {
  return { ...spec, TaskTemplate: { ...taskOf(spec), ...fields } };
}

export function withRawImage(spec: Fields, image: string): Fields {
  const container = fieldsOf(taskOf(spec)["ContainerSpec"]);
  return withRawTask(spec, { ContainerSpec: { ...container, Image: image } });
}

export function withRawPlatforms(spec: Fields, platforms: readonly PlatformSpec[]): Fields {
  const placement = fieldsOf(taskOf(spec)["Placement"]);
  return withRawTask(spec, { Placement: { ...placement, Platforms: platforms } });
}

/**
 * Converts the `Platforms` of `GET /distribution/NAME/json` to those of a placement. The architecture
 * "arm" is left out, because it stands for several kinds of processors.
 */
export function platformsOf(reported: unknown): PlatformSpec[] {
  const platforms = (Array.isArray(reported) ? reported : []).map(fieldsOf);
  return platforms.map(({ architecture = "", os }) => {
    const Architecture = String(architecture);
    const isSpecific = !["", "arm"].includes(Architecture.toLowerCase());
    return { ...(isSpecific && { Architecture }), ...(typeof os === "string" && { OS: os }) };
  });
}
