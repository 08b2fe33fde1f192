import { isSwarmError } from "../../base/errors.ts";
import type { InfoAnswer } from "./answers.ts";

/** `GET /volumes`, the fields that are read. */
interface VolumesAnswer {
  readonly Volumes: readonly { readonly Driver: string; readonly Scope?: string }[] | null;
}

/**
 * Volume drivers whose volumes every node reaches. The Engine knows the scope of a driver by its
 * volumes only. While it does not say, the last answer stays.
 */
export class VolumeDrivers {
  #global: readonly string[] = [];

  async read(
    { Plugins }: Pick<InfoAnswer, "Plugins">,
    list: () => Promise<VolumesAnswer>,
  ): Promise<readonly string[]> {
    const hasOthers = (Plugins["Volume"] ?? []).some(name => name !== "local");
    if (!hasOthers) return [];
    try {
      const volumes = (await list()).Volumes ?? [];
      const found = volumes.filter(({ Scope }) => Scope === "global").map(({ Driver }) => Driver);
      this.#global = [...new Set(found)].sort();
    } catch (error) {
      // A plugin that hangs must not keep the node from its manager.
      if (!isSwarmError(error)) throw error;
    }
    return this.#global;
  }
}
