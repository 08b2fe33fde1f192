import { boundedText, fieldsOf, itemsOf } from "../api/untrusted.ts";

/** Containers that belong to no task, but get in the way of a service. Nodes report them for `status`. */

/** A running container that must not share a volume with a task (`src/worker/core/rivals.ts`). */
export interface Rival {
  readonly name: string;
  /** The service of the task. */
  readonly service: string;
  readonly volume: string;
  readonly is: (typeof RIVAL_KINDS)[number];
}

const RIVAL_KINDS = ["old container", "database server"] as const;

/** A container of docker compose that may be left from a move to swarmd. */
export interface OldContainer {
  readonly id: string;
  readonly name: string;
  /** The name of the service that would replace it, such as `shop_db`. */
  readonly service: string;
  readonly harm: (typeof HARMS)[number];
}

const HARMS = ["runs", "starts by itself", "has the name"] as const;

/** The fields of a node's description. Empty lists are absent. */
export interface StrayContainers {
  readonly rivals?: readonly Rival[];
  readonly oldContainers?: readonly OldContainer[];
  /** The volumes that were copied from directories of docker compose, which this host still has. */
  readonly copiedVolumes?: readonly string[];
}

export const STRAYS_MAX = 100;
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

function decodeRival(value: unknown): Rival | null {
  const { name, service, volume, is } = fieldsOf(value);
  const kind = RIVAL_KINDS.find(known => known === is);
  if (kind === undefined) return null;
  return {
    name: engineName(name),
    service: engineName(service),
    volume: engineName(volume),
    is: kind,
  };
}

function decodeOldContainer(value: unknown): OldContainer | null {
  const fields = fieldsOf(value);
  const harm = HARMS.find(known => known === fields["harm"]);
  if (harm === undefined) return null;
  const { id, name, service } = fields;
  return { id: engineName(id), name: engineName(name), service: engineName(service), harm };
}

export function decodeStrayContainers(value: unknown): StrayContainers {
  const fields = fieldsOf(value);
  const rivals = itemsOf(fields["rivals"], STRAYS_MAX, decodeRival);
  const oldContainers = itemsOf(fields["oldContainers"], STRAYS_MAX, decodeOldContainer);
  const copiedVolumes = itemsOf(fields["copiedVolumes"], STRAYS_MAX, engineName);
  return {
    ...(rivals.length > 0 && { rivals }),
    ...(oldContainers.length > 0 && { oldContainers }),
    ...(copiedVolumes.length > 0 && { copiedVolumes }),
  };
}
