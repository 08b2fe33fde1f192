import type { Labels } from "../model/api/service-spec.ts";

/** Marks the container that protects a node's kept volumes from prunes (docs/design/volumes.md#prunes). */
export const VOLUME_HOLD_LABEL = "swarmd.keeps-volumes";

/** The Engine lists that container as a user of the volumes, although it cannot reach their data. */
export function isVolumeHold({ Labels }: { readonly Labels?: Labels | null }): boolean {
  return Labels?.[VOLUME_HOLD_LABEL] !== undefined;
}
