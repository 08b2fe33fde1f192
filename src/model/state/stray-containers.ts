import * as json from "../api/decoders.ts";
import { boundedText } from "../api/untrusted.ts";

/** Containers that belong to no task, but get in the way of a service. Nodes report them for `status`. */

export const STRAYS_MAX = 100;

/** A running container that must not share a volume with a task (`src/worker/core/rivals.ts`). */
export interface Rival extends json.Decoded<typeof decodeRival> {}
const decodeRival = json.object({
  name: engineName,
  /** The service of the task. */
  service: engineName,
  volume: engineName,
  is: json.required(json.oneOf(["old container", "database server"])),
});

/** A container of docker compose that may be left from a move to swarmd. */
export interface OldContainer extends json.Decoded<typeof decodeOldContainer> {}
const decodeOldContainer = json.object({
  id: engineName,
  name: engineName,
  /** The name of the service that would replace it, such as `shop_db`. */
  service: engineName,
  harm: json.required(json.oneOf(["runs", "starts by itself", "has the name"])),
});

/** The fields of a node's description. Empty lists are absent. */
export interface StrayContainers extends json.ObjectOf<typeof STRAY_CONTAINERS> {}
export const STRAY_CONTAINERS = {
  rivals: json.nonEmpty(json.list(STRAYS_MAX, decodeRival)),
  oldContainers: json.nonEmpty(json.list(STRAYS_MAX, decodeOldContainer)),
  /** The volumes that were copied from directories of docker compose, which this host still has. */
  copiedVolumes: json.nonEmpty(json.list(STRAYS_MAX, engineName)),
};

const SUFFIX_CHARS = 6;

/** The name of a container that has given up its own. The id makes it unique, and a repetition harmless. */
export function retiredName({ id, name }: Pick<OldContainer, "id" | "name">): string {
  const suffix = `-old-${id.slice(0, SUFFIX_CHARS)}`;
  return name.endsWith(suffix) ? name : name + suffix;
}

/** A name of the Engine, or else an empty string. Names become parts of commands that users paste. */
export function engineName(value: unknown): string {
  const text = boundedText(value);
  return /^\w[\w.-]{0,299}$/.test(text) ? text : "";
}
