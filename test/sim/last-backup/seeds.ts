import { setMaxListeners } from "node:events";
import { play } from "../project/play.ts";
import { Shop } from "./shop.ts";
import { STORIES } from "./stories.ts";

/** Plays each story after a `down`. An argument chooses the stories whose names contain it. */

setMaxListeners(0);
const chosen = Object.entries(STORIES).filter(([name]) => name.includes(process.argv[2] ?? ""));
for (const [name, story] of chosen) {
  const shop = new Shop();
  await play(name, shop.scene, () => shop.goDown().then(() => story(shop)));
}
