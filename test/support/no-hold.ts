import type { VolumeHold } from "../../src/engine/volume-hold.ts";

/** For nodes whose Engine has no prunes, and so no container that holds its volumes. */
export const NO_HOLD: Pick<VolumeHold, "without" | "renew"> = {
  without: (_, remove) => remove(),
  renew: async () => undefined,
};
