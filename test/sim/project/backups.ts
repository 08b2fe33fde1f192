import { errorMessage } from "../../../src/base/errors.ts";
import type { Backup, Store } from "../../chaos/project/core/history.ts";
import { trueTime } from "./faults.ts";
import type { Scene } from "./scene.ts";
import { GROUPS, volumeOf } from "./shop.ts";

/** The newest first, by the clocks of the daemons. */
export async function listedTimes(scene: Scene, store: Store): Promise<readonly number[]> {
  const params = { name: volumeOf(store) };
  const listed = await scene.eventually(() =>
    scene.client().own("GET /swarmd/v1/bucket/volumes/{name}", { params }),
  );
  return listed.map(({ atMs }) => atMs);
}

/** What a restore to this time would bring back. */
async function readBackup(scene: Scene, stores: readonly Store[], at: number): Promise<Backup> {
  try {
    const input = {
      params: { name: stores.map(volumeOf).join() },
      query: { at, plan: true, force: true },
    };
    const { volumes } = await scene
      .client()
      .own("POST /swarmd/v1/bucket/volumes/{name}/restore", input);
    const idOf = (store: Store): string =>
      volumes.find(({ name }) => name === volumeOf(store))?.id ?? "";
    const contents = Object.fromEntries(
      stores.map(store => [store, scene.bucket.recordsOf(idOf(store))]),
    );
    return { atMs: trueTime(scene, volumes[0]?.atMs ?? at), contents, error: "" };
  } catch (error) {
    return { atMs: trueTime(scene, at), contents: {}, error: errorMessage(error) };
  }
}

export async function listedBackups(scene: Scene): Promise<readonly Backup[]> {
  const groups = GROUPS.map(async stores => {
    const times = await Promise.all(stores.map(store => listedTimes(scene, store)));
    return Promise.all([...new Set(times.flat())].map(atMs => readBackup(scene, stores, atMs)));
  });
  return (await Promise.all(groups)).flat().sort((a, b) => a.atMs - b.atMs);
}
