import type { VolumeDetails, VolumeView } from "../../src/model/answers/slot-views.ts";
import type { ApiClient } from "../client.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** Only the list of all volumes has the details. */
export type Volume = VolumeView & Partial<VolumeDetails>;

export const refOf = ({ hostname, name }: Volume): string => `${hostname}/${name}`;

/** Who uses the volume: the replica of a stateful service, such as `db.1`, or the services. */
export function usersText({ service, slot, data = "stateful", users = [] }: Volume): string {
  return data === "stateful" ? `${service}.${slot}` : users.join(", ") || service;
}

/** Whether tasks wait for the volume's node instead of starting without it. */
export function tiesTasks({ state, data = "stateful" }: Volume): boolean {
  return state === "in use" && (data === "stateful" || data === "kept");
}

/** The volumes on a node. `node` is its name, its id or the beginning of its id. */
export async function volumesOn(client: ApiClient, node: string): Promise<readonly Volume[]> {
  const query = { all: true, quick: true };
  const volumes = await client.own("GET /swarmd/v1/volumes", { query });
  return volumes.filter(({ nodeId, hostname }) => hostname === node || nodeId.startsWith(node));
}

export interface VolumePlace {
  /** An id or a host name. */
  readonly node: string;
  readonly name: string;
}

/** Reads `NODE/NAME`; null for a name alone. Throws if a part is missing. */
export function placeIn(ref: string): VolumePlace | null {
  const [first = "", name, ...rest] = ref.split("/");
  if (first === "" || name === "" || rest.length > 0) {
    throw new CliError(`invalid volume '${ref}': use NAME or NODE/NAME`, EXIT_USAGE);
  }
  return name === undefined ? null : { node: first, name };
}

export function matches(volume: Volume, ref: string): boolean {
  return [volume.name, refOf(volume), `${volume.nodeId}/${volume.name}`].includes(ref);
}

/** The only one of the volumes. Throws if there are several, and returns undefined if there is none. */
export function onlyOne(volumes: readonly Volume[], ref: string): VolumePlace | undefined {
  const [volume, other] = volumes;
  if (other === undefined) return volume && { node: volume.nodeId, name: volume.name };
  throw new CliError(`several nodes have volume ${ref}: name ${volumes.map(refOf).join(" or ")}`);
}

/** Finds a volume as `NODE/NAME`, or by its name: then it is the copy that services get, or the only one. */
export async function findVolume(client: ApiClient, ref: string): Promise<VolumePlace | undefined> {
  const place = placeIn(ref);
  const name = place?.name ?? ref;
  const list = async (quick: boolean): Promise<readonly Volume[]> => {
    const all = await client.own("GET /swarmd/v1/volumes", { query: { all: true, quick, name } });
    return all.filter(volume => matches(volume, ref));
  };
  const recorded = await list(true);
  const inUse = recorded.filter(({ state }) => state === "in use");
  const used = inUse.length > 0 ? inUse : recorded.filter(({ isLatest }) => isLatest);
  if (used.length > 0 || place !== null)
    return onlyOne(used.length > 0 ? used : recorded, ref) ?? place ?? undefined;
  return onlyOne(await list(false), ref);
}

export function noSuchVolume(ref: string): never {
  throw new CliError(`no such volume: ${ref}. See: swarmd volume ls --all`);
}
